package compose

import (
	"encoding/binary"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
)

const (
	samplesPerMilli = ffmpeg.SampleRate / 1000

	toleratedDrift = 3 * samplesPerMilli   // timestamps are whole milliseconds, and jitter a little
	maxOverlap     = 30 * samplesPerMilli  // a packet that begins this long before the end of the last is left out
	minGap         = 15 * samplesPerMilli  // a packet that begins this long after the end of the last follows a gap
	maxConcealed   = 500 * samplesPerMilli // exceeds the 400 ms between the packets of DTX
	concealSamples = 20 * samplesPerMilli  // of each packet that conceals
	fadeSamples    = 2 * samplesPerMilli
)

func toSamples(t time.Duration) int64 { return t.Microseconds() * samplesPerMilli / 1000 }
func fromSamples(n int64) time.Duration {
	return time.Duration(n/samplesPerMilli)*time.Millisecond + time.Duration(n%samplesPerMilli)*time.Millisecond/samplesPerMilli
}

// placement says where the samples of a packet go.
type placement struct {
	position        int64
	decoded, length int  // the samples are stretched from one number to the other
	fadeIn          bool // silence precedes them
}

// placer lays the packets of a source end to end, and keeps them at their timestamps: it follows a drifting sample clock by stretching
// packets by up to 0.5 %, and leaps over gaps. It is pure.
type placer struct {
	cursor int64 // the end of the latest packet
	began  bool
}

// missing returns how many packets of concealSamples fill the gap before a packet, or 0 if there is no gap or a long one.
func (p *placer) missing(at time.Duration) int {
	if gap := toSamples(at) - p.cursor; p.began && gap >= minGap && gap <= maxConcealed {
		return int((gap + concealSamples/2) / concealSamples)
	}
	return 0
}

// conceal places a packet that stands for a missing one.
func (p *placer) conceal() placement {
	p.cursor += concealSamples
	return placement{position: p.cursor - concealSamples, decoded: concealSamples, length: concealSamples}
}

// place reports false for a packet that is left out.
func (p *placer) place(at time.Duration, samples int) (placement, bool) {
	out := placement{position: p.cursor, decoded: samples, length: samples}
	switch drift, most := toSamples(at)-p.cursor, int64(samples/200); {
	case !p.began || drift >= minGap:
		out.position, out.fadeIn = toSamples(at), true
	case drift < -maxOverlap:
		return out, false
	case drift > toleratedDrift || drift < -toleratedDrift:
		out.length += int(min(max(drift/100, -most), most))
	}
	p.cursor, p.began = out.position+int64(out.length), true
	return out, true
}

// shape returns the decoded samples of a packet as they are heard, two values for each.
func (p placement) shape(pcm []byte) []float32 {
	value := func(sample, channel int) float32 {
		return float32(int16(binary.LittleEndian.Uint16(pcm[min(sample, p.decoded-1)*ffmpeg.SampleBytes+2*channel:])))
	}
	out := make([]float32, 2*p.length)
	if p.length == p.decoded {
		for i := range out {
			out[i] = float32(int16(binary.LittleEndian.Uint16(pcm[2*i:])))
		}
	} else {
		for i := range out {
			x := float32(i/2) * float32(p.decoded) / float32(p.length)
			a, b := value(int(x), i%2), value(int(x)+1, i%2)
			out[i] = a + (b-a)*(x-float32(int(x)))
		}
	}
	if p.fadeIn {
		for i := range min(len(out), 2*fadeSamples) {
			out[i] *= float32(i/2) / fadeSamples
		}
	}
	return out
}
