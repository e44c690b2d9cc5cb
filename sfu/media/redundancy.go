package media

import (
	"cmp"
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// This file handles redundant audio (RED, RFC 2198): each packet repeats the previous one, so a single loss is
// inaudible. Packets are forwarded as the publisher sent them, also to other nodes. Clients that did not negotiate RED
// get only the primary block, and so do those that have lost nothing for a while. For a client that loses packets, the node adds more redundancy, up to the third packet
// before, because losses come in bursts.

// Redundancy says how RED packets are forwarded to a client.
type Redundancy struct {
	From   uint8 // RED payload type of the publisher; 0 without
	To     uint8 // RED payload type of the client; 0 if it gets the primary block only
	spared bool  // the path has no room for the publisher's, or no need
	added  bool  // the node adds redundancy
}

// When a client gets redundancy.
const (
	redundantFor   = 30 * time.Second // after the latest loss that the client reported
	redundantFirst = 8 * time.Second  // the publisher's redundancy passes at first, until the client has reported on its path
	redundantPace  = 800_000          // bits per second below which a bursty path gets no redundancy, because it loses packets only when it is full
	redundantRoom  = 110              // estimate of a bursty path, in percent of audio with redundancy and the lowest steps of video
	redundantShare = 10               // only while the source takes less than this fraction of the bandwidth; otherwise the source itself may cause the losses
)

// updateRedundancy sets the redundancy of all audio. The worker calls it before a division, so that no video is paused for redundancy that
// is about to end.
func (g *Downlink) updateRedundancy(now time.Duration) {
	list := g.senders.Load()
	if list == nil {
		return
	}
	room, published := g.audioRoom(*list, now)
	if g.bandwidth.withheld = 0; room < 1 {
		g.bandwidth.withheld = published - primaryRate(published)
	}
	for _, s := range *list {
		if s.kind == mesh.Audio && s.active.Load() {
			s.updateRedundancy(room, now)
		}
	}
}

// audioRoom returns the multiple of its published rate that all audio may take beside the lowest step of each video, and that rate. Only the
// client's own ceiling and a bursty path have such a limit: that path's losses come from stalls, which redundancy does not bridge.
func (g *Downlink) audioRoom(senders []*Sender, now time.Duration) (room float64, published bwe.Bitrate) {
	limit := g.ceiling.own.Load()
	if g.bandwidth.bursty.Load() && g.division.leastVideo != 0 {
		estimate, _ := g.bandwidth.estimate(now)
		limit = lowerRate(limit, max(int64(estimate), 1))
	}
	if limit == 0 {
		return math.Inf(1), 0
	}
	for _, s := range senders {
		if s.kind == mesh.Audio {
			s.mu.Lock()
			published += s.publishedRateLocked(now)
			s.mu.Unlock()
		}
	}
	return float64(bwe.Bitrate(limit)*100/redundantRoom-g.division.leastVideo) / float64(max(published, minAudioRate)), published
}

// primaryRate returns what remains of a publisher's RED without the redundancy: one of two blocks, and the header.
func primaryRate(published bwe.Bitrate) bwe.Bitrate { return published * 11 / 20 }

// addedFactor returns the multiple of its published rate that a source takes with the node's redundancy.
func (r Redundancy) addedFactor() bwe.Bitrate {
	if r.From != 0 {
		return 2
	}
	return 4
}

// updateRedundancy adds redundancy while the client loses packets, and removes it from a path without losses or room. See Downlink.audioRoom.
func (s *Sender) updateRedundancy(room float64, now time.Duration) {
	b := s.bound.Load()
	if b == nil || b.RED.To == 0 {
		return
	}
	s.mu.Lock()
	lost := max(s.lossAt, time.Duration(s.nackedAt.Load()))
	made := lost != 0 && now-lost < redundantFor
	s.audibleSince = cmp.Or(s.audibleSince, now)
	clean := !made && now-s.audibleSince > redundantFirst && !s.down.bandwidth.bursty.Load()
	s.mu.Unlock()
	made = made && int(s.input.Load().media.Stream(0).Rate(0, 0)) <= 8*s.down.bandwidth.replayLimit(time.Second)/redundantShare
	full := s.down.bandwidth.window() != bwe.Wide || s.down.bandwidth.slowAndBursty() || room < 1
	made, spared := made && !full && room >= float64(b.RED.addedFactor()), (full || clean) && b.RED.From != 0
	if made != b.RED.added || spared != b.RED.spared {
		next := *b
		next.RED.added, next.RED.spared = made, spared
		s.bound.CompareAndSwap(b, &next) // fails if the stream was renegotiated; the next tick repeats it
	}
}

// slowAndBursty reports whether the path has no room for redundancy. A low estimate alone does not show that: it never grows beyond what the
// client wants, and a busy client looks bursty on any path.
func (w *bandwidth) slowAndBursty() bool {
	return w.bursty.Load() && !w.suffices.Load() && 8*w.replayLimit(time.Second) < redundantPace
}

// typeOf returns the outgoing payload type of a packet.
func (b *Binding) typeOf(p *rtpstream.Packet) uint8 {
	if b.RED.added || b.RED.To != 0 && p.PayloadType == b.RED.From {
		return b.RED.To
	}
	return b.PayloadType
}

// stripsRED reports whether the client gets only the primary block of a packet.
func (b *Binding) stripsRED(p *rtpstream.Packet) bool {
	return b.RED.From != 0 && b.RED.To == 0 && p.PayloadType == b.RED.From
}

// unreadable reports whether a RED packet is malformed, so that its primary block cannot be forwarded.
func (b *Binding) unreadable(p *rtpstream.Packet) bool {
	if !b.stripsRED(p) {
		return false
	}
	_, _, ok := rtpstream.ParseRED(p.Payload())
	return !ok
}

// appendPayload appends the outgoing payload of a packet.
func (b *Binding) appendPayload(dst []byte, p *rtpstream.Packet, w rtpstream.Rewritten) []byte {
	if b.stripsRED(p) {
		if primary, _, ok := rtpstream.ParseRED(p.Payload()); ok {
			return append(dst, primary...)
		}
	}
	if b.RED.spared && p.PayloadType == b.RED.From {
		if primary, codec, ok := rtpstream.ParseRED(p.Payload()); ok && codec == b.PayloadType {
			return append(append(dst, codec), primary...)
		}
	}
	if b.RED.added {
		return rtpstream.AppendRED(dst, p, b.PayloadType)
	}
	return w.AppendPayload(dst, p)
}
