package sfu

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// demandTracker delays falling demand but reports rising demand at once, so that resizing a window does not stop and
// start encoders. It is a pure state machine.
type demandTracker struct {
	delay    time.Duration
	reported rtpstream.Demand
	lowerAt  time.Duration // when to report a lower demand; 0 if none is pending
}

// update takes the current demand, and returns what to tell the publisher if that has changed.
func (t *demandTracker) update(d rtpstream.Demand, now time.Duration) (tell rtpstream.Demand, changed bool) {
	if d == t.reported {
		t.lowerAt = 0
		return t.reported, false
	}
	if more := t.reported.Union(d); more != t.reported {
		t.reported, changed = more, true
		t.lowerAt = 0
	}
	if t.reported == d {
		return t.reported, changed
	}
	switch {
	case t.lowerAt == 0:
		t.lowerAt = now + t.delay
	case now >= t.lowerAt:
		t.reported, t.lowerAt, changed = d, 0, true
	}
	return t.reported, changed
}
