package plan

// This file models calls of two on a direct path. Their participants stay connected, and go on sending audio and the smallest encoding to the node.

const (
	// directAfter is the number of seconds that such a call spends on the mesh first.
	directAfter = 5
	// directBytes is what a node still sends each participant in a second: feedback, pings and signalling.
	directBytes = 1700
)

// directTime returns the share of a kind of call's time that is direct. A recorded call never is.
func (in Input) directTime(c Call) float64 {
	if people := sum(c.Watchers); people < 1.5 || people > 2.5 {
		return 0
	}
	return in.Direct * (1 - in.Recording.Share) * max(0, 1-directAfter/(60*in.Minutes))
}

// loads is Media.Loads for an average call of a kind, of which some are direct.
func (in Input) loads(c Call, overhead float64) (loads []Load, between [][]float64) {
	loads, between = in.Media.Loads(c, overhead)
	direct := in.directTime(c)
	if direct == 0 {
		return loads, between
	}
	voice, camera := in.Media.voice(sum(c.Microphones)), in.Media.sent().camera(0)
	for i, people := range c.Watchers {
		audio, video := voice.times(c.Microphones[i]), camera.times(c.Cameras[i])
		rest := Load{Clients: people, AudioIn: audio.packets, VideoIn: video.packets, BytesIn: audio.bytes + video.bytes, BytesOut: people * directBytes}
		loads[i] = loads[i].Times(1 - direct).Plus(rest.Times(direct))
		for j := range between[i] {
			between[i][j] *= 1 - direct
		}
	}
	return loads, between
}
