package compose

import (
	"encoding/binary"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A sample clock that is off by 0.1 % would be 1.8 s off after 30 minutes.
func TestSoundStaysAtItsTimestamps(t *testing.T) {
	for _, rate := range []float64{0.999, 0.9999, 1, 1.0001, 1.001} {
		var p placer
		var worst, leaps int64
		last := 0
		for i := range 30 * 60 * 50 {
			if i%3000 >= 2500 || i%500 >= 300 && i%20 != 0 || i%97 == 96 { // a mute, DTX, a loss
				continue
			}
			at := time.Duration(float64(i) * float64(20*ms) * rate).Truncate(ms)
			for range p.missing(at) {
				p.conceal()
			}
			end := p.cursor
			placed, ok := p.place(at, 960)
			if !ok || placed.position != end && i-last <= 20 {
				leaps++
			}
			last = i
			worst = max(worst, placed.position-toSamples(at), toSamples(at)-placed.position)
		}
		require.LessOrEqual(t, fromSamples(worst), 20*ms, rate)
		require.Zero(t, leaps, "losses and DTX leave no seam")
	}
}

func TestPacketsOfTheSameTimeDoNotPileUp(t *testing.T) {
	var p placer
	for range 1000 {
		p.place(time.Second, 960)
	}
	require.LessOrEqual(t, fromSamples(p.cursor), 1050*ms)
}

// mixTones returns the level and the peak of the last block of two seconds of voices.
func mixTones(levels ...float64) (level, peak float64) {
	var m mixer
	var pcm []byte
	block := make([]float32, 2*blockSamples)
	for range 100 {
		for who, level := range levels {
			for i := range block[:96] {
				block[i] = float32(level * math.Sqrt2 * fullScale * math.Sin(2*math.Pi*float64(i/2)/48))
			}
			for n := 96; n < len(block); n += copy(block[n:], block[:n]) {
				continue
			}
			m.level(string(rune('a'+who)), block)
			m.add(block, "")
		}
		pcm = m.take(pcm[:0])
	}
	for i := 0; i < len(pcm); i += 2 {
		x := float64(int16(binary.LittleEndian.Uint16(pcm[i:]))) / fullScale
		level, peak = level+x*x/(2*blockSamples), max(peak, x)
	}
	return math.Sqrt(level), peak
}

func TestVoicesAreLevelledAndNeverClip(t *testing.T) {
	for in, want := range map[float64]float64{0.02: targetLevel, 0.35: targetLevel, 0.003: 0.003} {
		level, _ := mixTones(in)
		require.InEpsilon(t, want, level, 0.02, in)
	}
	_, peak := mixTones(0.7, 0.7, 0.7, 0.7, 0.7, 0.7)
	require.InDelta(t, ceiling, peak, 0.01)
}
