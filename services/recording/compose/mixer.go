package compose

import (
	"encoding/binary"
	"math"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// Levels are relative to full scale.
const (
	fullScale = 32768

	blockSamples = 20 * samplesPerMilli

	targetLevel = 0.1    // −20 dBFS, of speech
	gateLevel   = 0.0056 // −45 dBFS: what is softer is no speech, and does not count
	minGain     = 0.25   // −12 dB
	maxGain     = 5.6    // +15 dB
	gainStep    = 1.03   // at most, in a block: 13 dB a second
	levelBlocks = 250    // the level is the mean of about so many blocks of speech

	ceiling      = 0.89   // −1 dBFS
	limitRelease = 0.0002 // for each sample: about 100 ms
)

// voice is what the mixer has learned of a participant's microphone.
type voice struct {
	Power  float64 `json:"power"` // the mean square of speech
	Blocks int     `json:"blocks"`
	Gain   float64 `json:"gain"`
}

// mixer adds sounds. It brings each voice to the same loudness, and keeps the sum from clipping. It is pure, and its exported fields
// are all that lasts from one block to the next.
type mixer struct {
	Voices    map[string]*voice `json:"voices"`    // by identity
	Reduction float32           `json:"reduction"` // by the limiter: 0 is none

	sum [2 * blockSamples]float32
}

// add adds a block as it is, or the mean of its channels to one channel.
func (m *mixer) add(block []float32, channel timeline.Channel) {
	for i, v := range block {
		switch channel {
		case timeline.LeftChannel:
			m.sum[i&^1] += v / 2
		case timeline.RightChannel:
			m.sum[i|1] += v / 2
		default:
			m.sum[i] += v
		}
	}
}

// level changes the loudness of a block of a participant's microphone.
func (m *mixer) level(identity string, block []float32) {
	if m.Voices == nil {
		m.Voices = map[string]*voice{}
	}
	v := m.Voices[identity]
	if v == nil {
		v = &voice{Gain: 1}
		m.Voices[identity] = v
	}
	var squares float32
	for _, x := range block {
		squares += x * x
	}
	// What is 20 dB below a voice is its background.
	if power := float64(squares) / float64(len(block)) / (fullScale * fullScale); power > max(gateLevel*gateLevel, v.Power/100) {
		v.Blocks = min(v.Blocks+1, levelBlocks)
		v.Power += (power - v.Power) / float64(v.Blocks)
	}
	gain := float32(v.Gain)
	if v.Blocks > 0 {
		wanted := min(max(targetLevel/math.Sqrt(v.Power), minGain), maxGain)
		v.Gain = min(max(wanted, v.Gain/gainStep), v.Gain*gainStep)
	}
	step := (float32(v.Gain) - gain) / float32(len(block))
	for i, x := range block {
		block[i] = x * (gain + step*float32(i))
	}
}

// take appends the sum to pcm, and begins the next block.
func (m *mixer) take(pcm []byte) []byte {
	for i := 0; i < len(m.sum); i += 2 {
		left, right := m.sum[i], m.sum[i+1]
		if m.Reduction -= m.Reduction * limitRelease; m.Reduction < 1e-4 {
			m.Reduction = 0
		}
		if peak := max(left, -left, right, -right); peak*(1-m.Reduction) > ceiling*fullScale {
			m.Reduction = 1 - ceiling*fullScale/peak
		}
		pcm = binary.LittleEndian.AppendUint16(pcm, uint16(int16(left*(1-m.Reduction))))
		pcm = binary.LittleEndian.AppendUint16(pcm, uint16(int16(right*(1-m.Reduction))))
	}
	clear(m.sum[:])
	return pcm
}
