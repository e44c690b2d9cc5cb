package pipeline

import "time"

const (
	// maxStep is the largest step of a track's timestamps, either way, that is never taken for a jump. B-frames go back by less.
	maxStep = time.Second
	// maxSkew is how far apart the tracks may be on the sender's clock. Beyond it they are taken to have different clocks.
	maxSkew = 5 * time.Second
	// settleTime is how long one track may take to follow the other's jump. A track that is absent for longer begins anew.
	settleTime = 2 * time.Second

	driftWindow = 20 * time.Second
	maxDrift    = 0.01
)

// timeline maps the sender's timestamps to times that begin at their arrival, and continue across jumps. As long as the tracks share a
// clock they get the same offset, so that a jump does not cost their synchronization. It is pure.
type timeline struct {
	tracks   [2]trackTime
	jumpedAt time.Duration
	slip     slip
}

type trackTime struct {
	begun        bool
	offset       time.Duration
	dts, arrival time.Duration // of the latest frame
	transit      leastTransit
}

// place returns what to add to the timestamps of a frame, and by how much they have jumped, if they did.
func (l *timeline) place(audio bool, dts, now time.Duration) (offset, jump time.Duration) {
	t, other := &l.tracks[0], &l.tracks[1]
	if audio {
		t, other = other, t
	}
	step, elapsed, before := dts-t.dts, now-t.arrival, t.offset
	accompanied := other.begun && now-other.arrival <= settleTime
	switch {
	case !t.begun && !other.begun:
		t.offset = now - dts
	case !t.begun || elapsed > settleTime && accompanied && other.arrival-t.arrival > settleTime:
		present := other.dts + other.offset + now - other.arrival
		if t.offset = other.offset; (dts + t.offset - present).Abs() > maxSkew {
			t.offset = present - dts
		}
	// Frames that were held up on the network arrive at once, but not earlier than others did.
	case step < -maxStep, step > maxStep && now-dts-t.offset < t.transit.least()-maxStep:
		jump = step - elapsed
		t.offset, l.jumpedAt = t.offset-step+max(elapsed, time.Millisecond), now
	case accompanied && now-l.jumpedAt > settleTime && other.offset > t.offset && other.offset-t.offset <= maxSkew:
		t.offset = other.offset // The one that is behind moves, so that no time goes back.
	}
	t.transit.add(now-dts-t.offset, now, !t.begun)
	if !t.begun || t.offset != before {
		l.slip.restart(now)
	}
	t.begun, t.dts, t.arrival = true, dts, now
	if l.slip.add(audio, now-dts-t.offset, now); audio {
		return t.offset + l.slip.value, jump
	}
	return t.offset, jump
}

// drift returns by which fraction the timestamps run faster than their arrival, or 0 if that is within maxDrift.
func (l *timeline) drift() float64 {
	for _, t := range l.tracks {
		// A pause of the encoder changes the transit once, drift in every window.
		w := t.transit.windows
		earlier, later := float64(w[3]-w[2])/float64(driftWindow), float64(w[2]-w[1])/float64(driftWindow)
		if min(earlier, later) > maxDrift || max(earlier, later) < -maxDrift {
			return later
		}
	}
	return 0
}

// leastTransit keeps the least difference between arrival and timestamp in each of the latest windows, the current one first.
type leastTransit struct {
	windows [4]time.Duration
	since   time.Duration
}

func (m *leastTransit) add(transit, now time.Duration, first bool) {
	switch w := &m.windows; {
	case first:
		*w, m.since = [4]time.Duration{transit, transit, transit, transit}, now
	case now-m.since >= driftWindow:
		*w, m.since = [4]time.Duration{transit, w[0], w[1], w[2]}, now
	default:
		w[0] = min(w[0], transit)
	}
}

func (m *leastTransit) least() time.Duration { return min(m.windows[0], m.windows[1]) }
