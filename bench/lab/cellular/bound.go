package cellular

import (
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

const (
	// StaleAfter is the age from which the frame on a screen is stale.
	StaleAfter = time.Second
	// LateAfter is the mouth-to-ear delay from which speech is late (ITU-T G.114).
	LateAfter = 400 * time.Millisecond
	// Devices is the delay of capturing, coding and playing.
	Devices = 75 * time.Millisecond
)

// Frame is a frame of video on a screen.
type Frame struct {
	Captured, Shown time.Time
	Width           int
}

// Stale returns the share of a period in which the screen had no frame or a stale one, and the mean width in the rest. frames are in the
// order in which they were shown.
func Stale(frames []Frame, from, to time.Time) (share, width float64) {
	var fresh time.Duration
	for i, f := range frames {
		until := min(f.Captured.Sub(from)+StaleAfter, to.Sub(from))
		if i+1 < len(frames) {
			until = min(until, frames[i+1].Shown.Sub(from))
		}
		d := max(until-max(f.Shown.Sub(from), 0), 0)
		fresh, width = fresh+d, width+float64(f.Width)*float64(d)
	}
	return 1 - float64(fresh)/float64(to.Sub(from)), width / float64(max(fresh, 1))
}

// Bound has the shares of stale video, and of late or lost speech, that remain for a sender which knows the trace.
type Bound struct {
	Stale float64 `json:"stale"`
	Late  float64 `json:"late"`
}

// The IP packets of a browser with the SDK's defaults: Opus at 48 kbit/s, and the base temporal layer of 320×180.
const (
	audioEvery, audioBytes = 20 * time.Millisecond, 180
	frameEvery, frameBytes = 200 * time.Millisecond, 1700
)

// BoundOf returns the Bound of a link with a trace. The sender leaves out audio that would be late, and frames that would be stale or make
// audio late. It needs no keyframes.
func BoundOf(l testnet.Link, from, to time.Time) Bound {
	voice, video := l, l
	voice.Queue, video.Queue = max(min(l.Queue, LateAfter-Devices-l.Delay), 1), min(l.Queue, StaleAfter)
	lateFrom := func(s testnet.Shaper, at, until time.Time) (late int) {
		for s.Set(voice); at.Before(until); at = at.Add(audioEvery) {
			if _, v := s.Packet(at, audioBytes); v != testnet.Pass {
				late++
			}
		}
		return late
	}
	s := *testnet.NewShaper(voice, 0, 0)
	b := Bound{Late: float64(lateFrom(s, from, to)) / float64(to.Sub(from)/audioEvery)}
	frames := []Frame{{Captured: from.Add(-Devices - l.Delay), Shown: from}}
	for at := from; at.Before(to); at = at.Add(audioEvery) {
		if with, until := s, at.Add(2*StaleAfter); at.Sub(from)%frameEvery == 0 {
			with.Set(video)
			if due, v := with.Packet(at, frameBytes); v == testnet.Pass && lateFrom(with, at, until) <= lateFrom(s, at, until) {
				s, frames = with, append(frames, Frame{Captured: at, Shown: due.Add(Devices)})
			}
		}
		s.Set(voice)
		s.Packet(at, audioBytes)
	}
	b.Stale, _ = Stale(frames, from, to)
	return b
}

// Stall is a time in which nothing passes.
type Stall struct{ From, To time.Time }

// Stalls returns those of a period that last at least StaleAfter.
func Stalls(t *testnet.Trace, from, to time.Time) (all []Stall) {
	for i := t.Before(from); t.At(i + 1).Before(to); i++ {
		if s := (Stall{t.At(i), t.At(i + 1)}); s.To.Sub(s.From) >= StaleAfter {
			all = append(all, s)
		}
	}
	return all
}
