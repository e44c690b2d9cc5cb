package media

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/loss"
)

// This file has the NACKs for audio, to publishers and from subscribers. They recover what redundancy (redundancy.go) does
// not: encrypted or stereo audio, browsers without RED, and bursts of losses. Audio has no RTX stream; a retransmission
// is the same packet again. Browsers send NACKs for all missing audio packets, including those that redundancy
// recovers, and adapt their jitter buffer to retransmissions that arrive late (libwebrtc,
// modules/audio_coding/neteq/reorder_optimizer.cc: 20 ms of delay for each percent of packets that would be missing).

// maxAudioNACKRoundTrip is the longest round-trip time for which audio is retransmitted to a client. Later
// retransmissions miss their playout, and make the client increase its playout delay.
const maxAudioNACKRoundTrip = 80 * time.Millisecond

// Packets behind a missing one wait for its retransmission (reorderedPacket), so a publisher has to answer quickly. One
// that answers too late twice in a row, or does not answer three NACKs, gets no NACKs for audio for a while: unless it
// has just answered in time, since one long burst of losses has the same effect.
const (
	audioNACKPause   = 10 * time.Second
	maxLateResponses = 2
	maxUnanswered    = 3
	responsiveFor    = 5 * time.Second
)

// maxAudioGap is the longest silence after which missing audio is still requested. After a longer one it would be too
// late.
const maxAudioGap = 120 * time.Millisecond

// minAudioNACKInterval is the least time between two NACKs that are sent at once, outside of the regular interval.
const minAudioNACKInterval = 10 * time.Millisecond

// takeAudio records an audio packet, and has a NACK sent at once if packets before it are missing. It reports whether
// the packet is a retransmission, and whether that is too late to be played.
func (in *Uplink) takeAudio(s *inStream, p *rtpstream.Packet, now time.Duration) (again, late bool) {
	l := &s.losses
	silent := now - l.NewestAt
	asked := l.Received(s.index, now, 0) // ago
	if asked == 0 {
		if asked = s.answersEarly(s.index, false, now); asked > 0 {
			l.NoteResponse(asked, 1)
		}
	}
	switch {
	case asked > 0 && asked <= loss.AudioResponseTimeout:
		s.lateResponses, s.responsiveUntil = 0, now+responsiveFor
	case now < s.responsiveUntil:
		l.Unanswered = 0
	case asked > 0:
		if s.lateResponses++; s.lateResponses >= maxLateResponses {
			s.audioNACKsPausedUntil = now + audioNACKPause
		}
	case l.Unanswered >= maxUnanswered:
		l.Unanswered, s.audioNACKsPausedUntil = 0, now+audioNACKPause
	}
	n := len(l.Missing)
	switch {
	case n == 0:
	case silent > maxAudioGap || now < s.audioNACKsPausedUntil:
		l.Missing = l.Missing[:0]
	case l.Missing[n-1].Index+1 == s.index && s.receiver.Source.RED != 0 && p.PayloadType == s.receiver.Source.RED:
		l.Missing = l.Missing[:n-1] // this packet has it as redundancy
	}
	if n = len(l.Missing); n > 0 && l.Missing[n-1].Nacks == 0 && now-in.audioNACKAt >= minAudioNACKInterval {
		in.audioNACKAt = now
		in.down.worker.nackNow(in)
	}
	return asked > 0, asked > loss.AudioResponseTimeout
}

// minStallGap is the number of packets, lost in a stall, from which a keyframe replaces them. They are old, and would fill the path when it is back.
const minStallGap = 8

// takeVideo records a video packet, and reports whether it is a retransmission.
func (s *inStream) takeVideo(now time.Duration) (again bool) {
	l := &s.losses
	stalled := l.Begun && s.index > l.Newest+minStallGap && now-l.NewestAt > oldRepair
	again = l.Received(s.index, now, loss.NACKDelay) > 0
	if s.answersEarly(s.index, false, now); stalled {
		l.Missing = l.Missing[:0]
		s.receiver.RequestKeyframe(s.encoding, rtpstream.KeyframeForRepair)
	}
	return again
}

// losingNACKInterval is the most time between NACKs to a client that keeps losing packets, on a short path. NACKs and their responses get lost there,
// which also makes the response time seem longer than it is.
const losingNACKInterval = 35 * time.Millisecond

// nackPolicy returns how NACKs are sent for the stream. For audio there is no time for more than a few.
func (s *inStream) nackPolicy(losing bool) loss.NACKPolicy {
	if s.receiver != nil && s.receiver.Source.Kind == mesh.Audio {
		return loss.NACKPolicy{Attempts: loss.AudioNACKAttempts, Interval: loss.NACKRepeatDelay}
	}
	interval := s.losses.RetryInterval()
	if losing {
		if response := s.losses.ResponseTime; response > 0 && response < loss.MaxNACKInterval {
			interval = min(interval, losingNACKInterval)
		}
		return loss.NACKPolicy{Attempts: 2 * uint8(loss.NACKTimeout/interval), Interval: interval, Repeated: true}
	}
	return loss.NACKPolicy{Attempts: uint8(loss.NACKTimeout / interval), Interval: interval}
}

// This file keeps audio in order: packets behind a missing one wait for its retransmission. Browsers adapt their
// playout delay to packets that arrive late but in order. For reordered packets they hardly do (libwebrtc,
// modules/audio_coding/neteq/delay_manager.cc), and would have to conceal about half of them.

// reorderedPacket is an audio packet behind a missing one. It holds a reference to the packet.
type reorderedPacket struct {
	packet *rtpstream.Packet
	index  uint64
}

// deliverInOrder passes an audio packet to its receiver, now or after the missing ones.
func (s *inStream) deliverInOrder(p *rtpstream.Packet, now time.Duration) {
	if len(s.reordered) == 0 && !s.losses.GapBefore(s.index, now) {
		s.receiver.take(p, s.stream, now)
		return
	}
	i, _ := slices.BinarySearchFunc(s.reordered, s.index, func(x reorderedPacket, index uint64) int { return cmp.Compare(x.index, index) })
	s.reordered = slices.Insert(s.reordered, i, reorderedPacket{p.Retain(), s.index})
	s.deliverReady(now)
}

// deliverReady passes on the packets that no longer need to wait.
func (s *inStream) deliverReady(now time.Duration) {
	n := 0
	for ; n < len(s.reordered) && !s.losses.GapBefore(s.reordered[n].index, now); n++ {
		s.receiver.take(s.reordered[n].packet, s.stream, now)
		s.reordered[n].packet.Release()
	}
	s.reordered = slices.Delete(s.reordered, 0, n)
}

// releaseReordered drops the waiting packets.
func (s *inStream) releaseReordered() {
	for _, x := range s.reordered {
		x.packet.Release()
	}
	s.reordered = nil
}

// This file sends early NACKs. They ask a client that loses packets for those that are overdue, before a later packet
// shows that they are missing. A lost end of a picture, or a lost small picture, would otherwise be noticed only with
// the next picture, 50 ms later at 20 a second, and the first of two lost audio packets after 40 ms. A retransmission
// takes another round trip, and two if it is lost as well, which is enough to freeze the picture.
//
// A NACK may name sequence numbers that the client has not used yet: libwebrtc ignores them, and answers a NACK for the
// same packet only once within a round trip (modules/rtp_rtcp/source/rtp_packet_history.cc).

// nackEarly appends the sequence numbers that are overdue. It appends the same ones once more after NACKRepeatDelay, as
// a NACK may be lost.
func (s *inStream) nackEarly(now time.Duration, audio bool, out []uint16) []uint16 {
	t, n, newest := &s.timing, &s.losses.Early, s.losses.Newest
	due := t.Overdue()
	if due == 0 || now < due || now-t.At > loss.OverdueFor || t.Index != newest {
		return out
	}
	if now < s.earlyNACKsPausedUntil && (audio || now < due+time.Duration(s.uselessEarlyNACKs)*loss.EarlyPatience) {
		return out
	}
	count, step := uint64(loss.MaxEarlyNACKs), time.Duration(0)
	if audio {
		if now < s.audioNACKsPausedUntil {
			return out
		}
		count, step = min(1+uint64((now-due)/t.Every), loss.MaxEarlyNACKs), t.Every
	}
	if n.Sent == 0 || n.From != newest+1 {
		*n = loss.EarlyNACK{From: newest + 1, First: now, Step: step}
	}
	if n.To == newest+count && (n.Sent >= 2 || now-n.Latest < loss.NACKRepeatDelay) {
		return out
	}
	n.To, n.Latest = newest+count, now
	n.Sent++
	for i := n.From; i <= n.To; i++ {
		out = append(out, uint16(i))
	}
	return out
}

// answersEarly returns how long ago an early NACK asked for a packet, or 0 if the packet is not the response to one.
// Audio has no RTX stream; an audio packet that arrives sooner than a response can was only late.
func (s *inStream) answersEarly(index uint64, retransmitted bool, now time.Duration) time.Duration {
	l := &s.losses
	at := l.Early.At(index, now)
	if at == 0 {
		return 0
	}
	if ago := now - at; retransmitted || ago >= max(l.ResponseTime*3/4, loss.NACKRepeatDelay) {
		if retransmitted || l.Early.Step != 0 {
			s.uselessEarlyNACKs = 0
		}
		return max(ago, 1)
	}
	if index == l.Early.From {
		s.earlyNACKsPausedUntil = now + loss.EarlyPause<<s.uselessEarlyNACKs
		s.uselessEarlyNACKs = min(s.uselessEarlyNACKs+1, loss.EarlyPauses)
	}
	return 0
}

// noteGap records a gap in a stream. From then on the worker checks a client that keeps losing packets every
// WatchEvery.
func (in *Uplink) noteGap(now time.Duration) {
	in.gaps.Note(now)
	in.expectFeedback()
	if !in.watched && in.gaps.Losing(now) {
		in.watched = true
		in.down.worker.watch(in)
	}
}

// unwatch ends these checks once the client has stopped losing packets.
func (in *Uplink) unwatch(now time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed || !in.gaps.Losing(now) {
		in.watched = false
		in.down.worker.unwatch(in)
	}
}
