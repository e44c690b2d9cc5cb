package input

import (
	"time"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// ticks converts a time in units of 1/rate seconds.
func ticks(n, rate int64) time.Duration {
	return time.Duration(n/rate)*time.Second + time.Duration(n%rate)*time.Second/time.Duration(rate)
}

// unwrapper extends a counter that wraps, by taking the value that is nearest to the one before.
type unwrapper struct {
	last  int64
	began bool
}

func (u *unwrapper) unwrap(value int64, bits int) int64 {
	if u.began {
		value = u.last + (value-u.last)<<(64-bits)>>(64-bits)
	}
	u.last, u.began = value, true
	return value
}

const (
	// A step in the times of a file beyond these is a jump, which is not waited for.
	maxPause    = 5 * time.Second
	maxBackstep = 500 * time.Millisecond // within a track
	// maxLate is how much a file catches up after a stall. After a longer one it goes on from where it is.
	maxLate = time.Second
)

// pacer gives the frames of a file their time.
type pacer struct {
	origin             time.Time     // when DTS 0 is due
	video, audio       time.Duration // the highest DTS of each track since the latest jump
	hasVideo, hasAudio bool
}

// until returns how long a frame has to wait.
func (p *pacer) until(f frame.Frame, now time.Time) time.Duration {
	latest, has := &p.video, &p.hasVideo
	if f.Audio {
		latest, has = &p.audio, &p.hasAudio
	}
	ahead := max(p.video, p.audio)
	switch {
	case p.origin.IsZero(), (f.DTS - ahead).Abs() > maxPause, *has && f.DTS < *latest-maxBackstep:
		*p = pacer{origin: now.Add(-f.DTS), video: f.DTS, audio: f.DTS}
	case f.DTS > ahead && now.Sub(p.origin.Add(f.DTS)) > maxLate:
		p.origin = now.Add(-f.DTS)
	}
	if !*has || f.DTS > *latest {
		*latest, *has = f.DTS, true
	}
	return min(p.origin.Add(f.DTS).Sub(now), maxPause)
}
