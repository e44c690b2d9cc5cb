package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file changes where a sender's source comes from, when its publisher has moved to another node. While the former media still flows, the
// sender stays with it until the new one can take its place: audio with its first packet, video with a keyframe.

const (
	inputStopped  = 200 * time.Millisecond // without a packet for this long, the former media has ended
	inputPatience = 700 * time.Millisecond // then the sender changes in any case

	// Audio that comes a shorter way after a move is ahead of what was sent. The packets between are sent, too, up to this age.
	maxCatchUp = 120 * time.Millisecond
)

// input is the media that a sender forwards.
type input struct {
	media *rtpstream.Source
	sub   *rtpstream.Subscription
}

// nextInput is media that is about to replace the present one.
type nextInput struct {
	input
	since time.Duration
	asked bool // for a keyframe; owned by the worker
}

// UseMedia continues with the same source as it arrives from elsewhere. The client sees one stream. The media must have the format of the
// earlier one.
func (s *Sender) UseMedia(media *rtpstream.Source, now time.Duration) {
	s.demand.Lock()
	s.mu.Lock()
	var next *nextInput
	if !s.closed && s.input.Load().media != media {
		next = &nextInput{input: input{media, media.Subscribe(s)}, since: now}
	}
	overtaken := s.next.Swap(next)
	s.mu.Unlock()
	if next != nil {
		next.sub.SetDemand(s.demand.latest)
	}
	s.demand.Unlock()
	if overtaken != nil {
		overtaken.sub.Close()
	}
	s.changeInputIfDue(now)
	s.down.wake()
}

// changeInputIfDue changes to the next input if there is no reason to wait for it. It reports whether the sender still waits.
func (s *Sender) changeInputIfDue(now time.Duration) (waits bool) {
	next := s.next.Load()
	if next == nil {
		return false
	}
	s.mu.Lock()
	flows := s.rewriter.Current() != layers.NoEncoding && now-s.sentAt < inputStopped
	s.mu.Unlock()
	if flows && now-next.since < inputPatience {
		return true
	}
	s.changeInput(next, now)
	return false
}

// changeInputAt changes to the next input if p is a packet of it with which the stream can go on. Only the worker calls it.
func (s *Sender) changeInputAt(next *nextInput, p *rtpstream.Packet, now time.Duration, buf *scratch) {
	if p.Stream.Source() != next.media || p.Past {
		return
	}
	s.mu.Lock()
	current := s.rewriter.Current()
	s.mu.Unlock()
	switch {
	case int(p.Stream.Encoding) != current:
	case s.kind == mesh.Audio:
		s.changeInput(next, now)
		for _, earlier := range p.Stream.Recent(now - maxCatchUp) { // the rewriter leaves out what came the former way
			if earlier.ExtSeq < p.ExtSeq && !earlier.Skippable {
				s.forward(earlier, now, buf)
			}
			earlier.Release()
		}
	case p.Keyframe:
		s.changeInput(next, now)
	case !next.asked:
		next.asked = true
		next.sub.RequestKeyframe(p.Stream.Encoding, rtpstream.KeyframeForRepair)
	}
}

func (s *Sender) changeInput(next *nextInput, now time.Duration) {
	s.demand.Lock()
	s.mu.Lock()
	if !s.next.CompareAndSwap(next, nil) { // it was closed or replaced
		s.mu.Unlock()
		s.demand.Unlock()
		return
	}
	before := s.input.Swap(&next.input)
	s.media = next.media
	s.rewriter.Restart()
	s.choice.askedAt = 0
	s.replays.pictureDropped = true
	s.choice.RestartPatience(now)
	s.mu.Unlock()
	next.sub.SetDemand(s.demand.latest)
	s.demand.Unlock()
	before.sub.Close()
	s.retarget(now)
}
