package rtpframe

import "time"

const (
	// MaxReorder is how far the time of a picture may lie before that of a picture that is decoded earlier.
	MaxReorder = 2 * time.Second
	// maxBFrames is the longest run of such pictures: a decoder keeps no more (H.264 §A.3.1).
	maxBFrames = 16
	// maxSqueeze is how much closer than their timestamps two pictures may be written, so that B-frames fit between them.
	maxSqueeze = 16
)

// anchor is a picture that is shown after all that were decoded before it.
type anchor struct {
	timestamp uint64        // ExtTimestamp; 0 if there is no picture
	at        time.Duration // as written
}

// order gives B-frames their times. They arrive after the two anchors between which they are shown, and their timestamps go back
// (RFC 6184 §5.1). Only anchors pass through timing, so that no correction of the clock can change the order of display. It is pure.
//
//	arrival    I0  P4  B2  B1  B3  P8  B6 …
//	anchors    I0  P4              P8
type order struct {
	earlier, later anchor
	run            int // B-frames since later
}

// videoTicks converts a time to the clock of video, which has 90 kHz.
func videoTicks(d time.Duration) uint64 { return uint64(d / time.Millisecond * 90) }

// between returns the time of a picture if it is a B-frame.
func (o *order) between(timestamp uint64) (at time.Duration, ok bool) {
	from, to := o.earlier, o.later
	if from.timestamp == 0 || timestamp <= from.timestamp || timestamp >= to.timestamp || o.run == maxBFrames {
		return 0, false
	}
	if to.timestamp-timestamp > videoTicks(MaxReorder) {
		return 0, false
	}
	share := float64(to.timestamp-timestamp) / float64(to.timestamp-from.timestamp)
	return to.at - min(time.Duration(share*float64(to.at-from.at)), MaxReorder), true
}

// earliest returns the earliest time for the next anchor.
func (o *order) earliest(timestamp uint64) time.Duration {
	if o.later.timestamp == 0 || timestamp <= o.later.timestamp {
		return -forever
	}
	return o.later.at + time.Duration(min(timestamp-o.later.timestamp, videoTicks(MaxReorder)))*time.Millisecond/(90*maxSqueeze)
}

// addAnchor notes an anchor that was written.
func (o *order) addAnchor(a anchor) { *o = order{earlier: o.later, later: a} }
