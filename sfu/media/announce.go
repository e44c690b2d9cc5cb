package media

import "time"

// This file announces streams without media, such as those of muted sources. Clients based on Pion (LiveKit's Go SDK) learn of a track
// only when its first packet arrives, so they get packets that consist of padding only (RFC 3550 §5.1). Decoders ignore these.

// The first announcement leaves announceAfter after the stream is ready, if no media has left by then. The client may not know the stream
// yet, and packets can be lost, so there are announcements of them, each after twice the previous wait: the last after 6 s.
const (
	announceAfter = quickTick
	announcements = 6
)

type announcement struct {
	sent int
	next time.Duration // when the next one is due
}

func (a *announcement) begin(now time.Duration) { a.next = now + announceAfter }

// announceStream sends an announcement if one is due, and reports whether another will be.
func (s *Sender) announceStream(b *Binding, now time.Duration, to *outBatch) (soon bool) {
	out := s.writer.Load()
	if out == nil {
		return false
	}
	s.mu.Lock()
	if s.closed || s.total.Packets > 0 || s.announce.sent == announcements || b.SSRC != s.sealed.ssrc {
		s.mu.Unlock()
		return false
	}
	if now < s.announce.next || len(s.backlog.packets) > 0 { // a replay that waits has the next sequence number already
		s.mu.Unlock()
		return true
	}
	w, ok := s.rewriter.Announce(now)
	ok = ok && s.sealed.Take(sealIndex(w))
	s.announce.next = now + announceAfter<<(s.announce.sent+1)
	s.announce.sent++
	s.pictureEnd = w.ExtSeq
	s.mu.Unlock()
	if ok {
		to.open(out)
		to.pad(b.TWCCID, paddingPacket{ssrc: b.SSRC, payloadType: b.PayloadType, bytes: 1, index: sealIndex(w), ts: w.Timestamp})
	}
	return true
}
