package cascade

import (
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// outFlow sends a source to one peer. It is a sink of the source. The peer has one flow per source, whatever its number
// of subscribers.
type outFlow struct {
	sender.Flow
	room   mesh.RoomName
	source mesh.SourceID
	link   *link

	sub       *rtpstream.Subscription
	encodings atomic.Uint32 // encodings that the peer wants
	flowLimit
	sentLimit rtpstream.EncodingSet // encodings that the peer knows to be available; ticker only

	clocks   [rtpstream.MaxEncodings]atomic.Pointer[rtpstream.SenderClock] // latest sender report sent
	requests [rtpstream.MaxEncodings]keyframeRequests
	demands  demandPacer
	replay   flowReplay

	path []mesh.NodeID // guarded by Cascade.mu; written by readControl only
	hops uint32        // likewise
}

var (
	_ rtpstream.Sink    = (*outFlow)(nil)
	_ rtpstream.Ender   = (*outFlow)(nil)
	_ rtpstream.Limited = (*outFlow)(nil)
)

// WritePacket queues a packet for the peer. It never blocks.
func (f *outFlow) WritePacket(p *rtpstream.Packet) {
	if !f.Passes(p.Stream.Encoding) {
		return
	}
	if floor := &f.replay.floor[p.Stream.Encoding%rtpstream.MaxEncodings]; p.ExtSeq <= floor.Load() {
		f.replay.mu.Lock() // wait until the replay is queued
		sent := p.ExtSeq <= floor.Load()
		f.replay.mu.Unlock()
		if sent {
			return
		}
	}
	now := f.link.c.now()
	if p.Keyframe {
		f.Keyframes[p.Stream.Encoding%rtpstream.MaxEncodings].SentAt.Store(int64(now))
	}
	f.link.tx.Write(&f.Flow, p, now)
}

// standby reports whether the peer has no demand yet.
func (f *outFlow) standby() bool { return f.encodings.Load() == 0 }

// setDemand applies the demand of the peer.
func (f *outFlow) setDemand(m *cascadepb.Demand) {
	d := wire.ParseDemand(m)
	waited := f.encodings.Swap(uint32(d.Encodings)) == 0
	had := wire.ParseResumePoints(m)
	f.replay.resumeFrom.Store(&had)
	f.demand(d, rtpstream.EncodingSet(m.GetReplay()))
	if waited != (d.Encodings == 0) {
		f.link.c.reachChanged(f.sub.Source())
	}
}

// AvailableChanged implements rtpstream.Limited: the ticker plans the layers again and tells the peer.
func (f *outFlow) AvailableChanged() { f.link.replan.Store(true); f.link.tx.Wake() }

// SourceEnded implements rtpstream.Ender: the ticker tells the peer.
func (f *outFlow) SourceEnded() { f.link.sourceChanged() }

// ended reports whether the source is closed.
func (f *outFlow) ended() bool {
	select {
	case <-f.sub.Source().Done():
		return true
	default:
		return false
	}
}
