package pipeline

import "time"

const (
	slipTolerance = 30 * time.Millisecond
	slipRate      = 500 // the audio moves by at most one part in this many, which nobody hears
)

// slip keeps audio with video when each has a clock of its own, as in cameras, and the two drift apart. The difference of their least
// transits then changes, and the audio's times follow it. A sender that interleaves its tracks by their timestamps has no slip. It is pure.
type slip struct {
	value, target time.Duration // added to the audio's times
	movedAt       time.Duration

	since              time.Duration // of the window
	video, audio       time.Duration // their least transits in it
	hasVideo, hasAudio bool

	based    bool
	baseline time.Duration // the difference at which the target is 0
	off      time.Duration // by how much the previous window missed the target
}

// restart keeps the value, and measures anew, because an offset has changed.
func (s *slip) restart(now time.Duration) {
	*s = slip{value: s.value, target: s.target, movedAt: now, since: now}
}

func (s *slip) add(audio bool, transit, now time.Duration) {
	if now-s.since >= driftWindow {
		s.judge()
		s.since, s.hasVideo, s.hasAudio = now, false, false
	}
	least, has := &s.video, &s.hasVideo
	if audio {
		least, has = &s.audio, &s.hasAudio
	}
	if !*has || transit < *least {
		*least, *has = transit, true
	}
	most := (now - s.movedAt) / slipRate
	s.value, s.movedAt = s.value+min(max(s.target-s.value, -most), most), now
}

// judge moves the target by what two windows in a row agree on.
func (s *slip) judge() {
	if !s.hasVideo || !s.hasAudio {
		return
	}
	if !s.based {
		s.based, s.baseline = true, s.audio-s.video-s.target
	}
	off := s.audio - s.video - s.baseline - s.target
	if agreed := max(min(off, s.off), 0) + min(max(off, s.off), 0); agreed != 0 && off.Abs() > slipTolerance {
		s.target, off = s.target+agreed, off-agreed
	}
	s.off = off
}
