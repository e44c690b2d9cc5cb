package cascade

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// LinkStatus describes the link to one node. Its counters continue when the link is opened again.
type LinkStatus struct {
	Peer      mesh.NodeID
	Up        bool
	Doubtful  bool          // an expected datagram is missing, or was a moment ago
	RTT       time.Duration // smoothed, of the fastest lane; 0 if not measured
	Jitter    time.Duration // mean deviation of the round trip
	Age       time.Duration // since the last round trip was measured
	Lanes     int           // connected
	WantLanes int           // number that rate, round trip and loss call for; 0 if the peer decides

	Offered Bitrate // RTP that flows bring for this link
	Drained Bitrate // datagrams that the lanes take, repair included
	Room    Bitrate // what the congestion windows of the lanes allow; 0 if unknown

	Rate     RateStatus
	Withheld int // outgoing flows that are not sent in full

	LossIn       float64 // share of incoming packets lost before repair, 0 to 1
	LossRepaired float64 // share of incoming packets lost after repair, 0 to 1
	LossOut      float64 // share of outgoing packets the peer says were lost before repair, 0 to 1

	In, Out         Traffic
	Drops           map[string]uint64 // by reason, only what is not 0
	NacksSent       uint64            // packets requested
	NacksReceived   uint64            // packets that the peer requested
	Retransmissions uint64            // packets sent again
	Parity          uint64            // parity symbols sent
	AudioCopies     uint64            // audio packets sent a second time in advance
	RepairBytes     uint64            // bytes of retransmissions, parity and copies sent
	PaddingBytes    uint64            // bytes sent to probe for a higher rate
	Repaired        uint64            // lost packets that arrived after all, by retransmission, copy or parity
	Restored        uint64            // of these, packets recovered from parity
	Lost            uint64            // lost packets that never arrived
	Flows           []FlowStatus

	keyframesIn, keyframesOut, replays     uint64
	linksOpened, linksFailed, flowsRefused uint64
}

// RateStatus is the estimated capacity of the link's outgoing path.
type RateStatus struct {
	State    string        // "unlimited" before any congestion, "limited", or "shared" with flows that keep the path's queue full
	Estimate Bitrate       // 0 while unlimited
	Budget   Bitrate       // for media and its repair; 0 while unlimited
	Queue    time.Duration // standing queue on the path, by one-way delay
}

func (r RateStatus) String() string {
	return fmt.Sprintf("%s, estimate %.2f Mbit/s, queue %v", r.State, float64(r.Estimate)/1e6, r.Queue.Round(time.Millisecond))
}

// Bitrate is in bits per second.
type Bitrate uint64

// Traffic counts the RTP packets of one direction, without retransmissions when sent.
type Traffic struct{ AudioPackets, AudioBytes, VideoPackets, VideoBytes uint64 }

// FlowStatus describes one source that a link carries.
type FlowStatus struct {
	ID        uint32
	Room      mesh.RoomName
	Source    mesh.SourceID
	Direction string // "in" or "out"
	Kind      mesh.MediaKind
	Encodings rtpstream.EncodingSet // wanted by the receiving side
}

// Links returns the status of every link, sorted by peer. A node without a link is listed while it is kept or pulled
// from.
func (c *Cascade) Links() []LinkStatus {
	c.mu.Lock()
	peers := make([]*peer, 0, len(c.peers))
	links := make([]*link, 0, len(c.peers))
	born := make([]time.Duration, len(c.peers))
	for _, p := range c.peers {
		peers, links = append(peers, p), append(links, p.link)
		if p.link != nil {
			born[len(links)-1] = p.link.born // the end of the handshake sets it again
		}
	}
	c.mu.Unlock()
	out := make([]LinkStatus, 0, len(peers))
	for i, p := range peers {
		s := countedStatus(&p.stats)
		s.Peer = p.id
		if l := links[i]; l != nil {
			l.status(&s, born[i])
		}
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b LinkStatus) int { return cmp.Compare(a.Peer, b.Peer) })
	return out
}

func (l *link) status(s *LinkStatus, born time.Duration) {
	s.Up, s.Doubtful = l.up.Load(), l.doubtful.Load()
	s.RTT, s.Jitter = l.nearest()
	s.Age = l.c.now() - max(l.lastAnswer(), born)
	lanes, want, room := l.laneStatus()
	s.Lanes, s.WantLanes, s.Room = lanes, want, Bitrate(room)
	r := l.tx.RateState()
	s.Rate = RateStatus{State: r.Phase.String(), Estimate: Bitrate(r.Estimate), Budget: Bitrate(r.Budget), Queue: max(r.Queue, 0)}
	s.Withheld = int(l.withheld.Load())
	s.Offered, s.Drained = Bitrate(l.offered.Load()), Bitrate(l.drained.Load())
	s.LossIn, s.LossRepaired = share(&l.lossIn), share(&l.lossRepaired)
	s.LossOut = float64(l.lossOut.Load()) / 65535
	for _, f := range l.served() {
		s.Flows = append(s.Flows, FlowStatus{
			ID: f.ID, Room: f.room, Source: f.source, Direction: "out", Kind: wire.KindOf(f.Audio),
			Encodings: rtpstream.EncodingSet(f.encodings.Load()),
		})
	}
	for id, received := range l.rx.Flows() {
		f, ok := received.(*inFlow)
		if !ok {
			continue
		}
		s.Flows = append(s.Flows, FlowStatus{
			ID: uint32(id), Room: f.key.room, Source: f.key.source, Direction: "in", Kind: wire.KindOf(f.audio),
			Encodings: rtpstream.EncodingSet(f.wanted.Load()),
		})
	}
	slices.SortFunc(s.Flows, func(a, b FlowStatus) int {
		return cmp.Or(cmp.Compare(a.Direction, b.Direction), cmp.Compare(a.ID, b.ID))
	})
}

// countedStatus returns the part of a LinkStatus that counters know.
func countedStatus(c *stats.Counters) LinkStatus {
	s := LinkStatus{
		In: trafficStatus(&c.In), Out: trafficStatus(&c.Out), Drops: make(map[string]uint64),
		NacksSent: c.NacksOut.Load(), NacksReceived: c.NacksIn.Load(),
		Retransmissions: c.Retransmissions.Load(), Parity: c.Parity.Load(), AudioCopies: c.Copies.Load(),
		RepairBytes: c.Overhead.Load(), PaddingBytes: c.Padding.Load(), Restored: c.Restored.Load(), Repaired: c.Repaired.Load(), Lost: c.Lost.Load(),
		keyframesIn: c.KeyframesIn.Load(), keyframesOut: c.KeyframesOut.Load(),
		replays:     c.Replays.Load(),
		linksOpened: c.LinksOpened.Load(), linksFailed: c.Failed.Load(), flowsRefused: c.FlowsRefused.Load(),
	}
	for r := range stats.NumDropReasons {
		if n := c.Drops[r].Load(); n > 0 {
			s.Drops[r.String()] = n
		}
	}
	return s
}

func trafficStatus(t *stats.Traffic) Traffic {
	return Traffic{
		AudioPackets: t.Packets[0].Load(), AudioBytes: t.Bytes[0].Load(),
		VideoPackets: t.Packets[1].Load(), VideoBytes: t.Bytes[1].Load(),
	}
}
