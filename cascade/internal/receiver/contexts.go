package receiver

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// Limits of how often header contexts are proposed.
const (
	contextGap   = time.Second // minimum time between two proposals for an encoding: packets on their way use the old one
	contextRound = 64          // maximum number of proposals in a round of the ticker
)

// flowContexts holds the header contexts that this node has proposed for a flow. Goroutines that parse frames read the
// rings. Everything else is guarded by Receiver.deliverMu.
type flowContexts struct {
	rings [rtpstream.MaxEncodings][wire.Contexts]atomic.Pointer[wire.Context]
	state [rtpstream.MaxEncodings]contextState
}

type contextState struct {
	latest *wire.Context
	at     time.Duration // when it was proposed
	due    bool          // a proposal waits for the ticker
	header [wire.RTPHeaderBytes]byte
}

// proposal is a context that the peer has to learn of.
type proposal struct {
	flow     uint32
	encoding uint8
	contexts *flowContexts
}

// contextTable holds the contexts by flow ID. They outlive their flow: packets on their way need them, and parity that
// covers these packets.
type contextTable struct {
	flows atomic.Pointer[[]*flowContexts] // replaced as a whole by the peer's goroutine
	due   []proposal                      // guarded by Receiver.deliverMu
}

// begin replaces the contexts of a flow ID for a new flow. Called by the peer's goroutine only.
func (t *contextTable) begin(flow uint32) {
	var old []*flowContexts
	if p := t.flows.Load(); p != nil {
		old = *p
	}
	fresh := make([]*flowContexts, max(len(old), int(flow)+1))
	copy(fresh, old)
	fresh[flow] = &flowContexts{}
	t.flows.Store(&fresh)
}

func (t *contextTable) flow(id uint32) *flowContexts {
	if p := t.flows.Load(); p != nil && uint64(id) < uint64(len(*p)) {
		return (*p)[id]
	}
	return nil
}

// find returns the context that a frame refers to, or nil.
func (t *contextTable) find(h *wire.Header, cut wire.CompressedHeader) *wire.Context {
	f := t.flow(h.Flow)
	if f == nil {
		return nil
	}
	return f.rings[h.Encoding%rtpstream.MaxEncodings][cut.Context%wire.Contexts].Load()
}

// note checks whether a packet of a flow calls for another context. deliverMu is held.
func (t *contextTable) note(flow uint32, encoding uint8, rtp []byte, now time.Duration) {
	f := t.flow(flow)
	if f == nil {
		return
	}
	s := &f.state[encoding%rtpstream.MaxEncodings]
	if s.latest != nil {
		if offset, ok := s.latest.Serves(rtp); ok && offset < wire.ContextRenew || now-s.at < contextGap {
			return
		}
	}
	if s.due || len(t.due) == contextRound || len(rtp) < wire.RTPHeaderBytes {
		return
	}
	s.due = true
	copy(s.header[:], rtp)
	t.due = append(t.due, proposal{flow, encoding % rtpstream.MaxEncodings, f})
}

// ProposeContexts makes the contexts that are due and returns them as messages to the peer.
func (r *Receiver) ProposeContexts(now time.Duration) (out []*cascadepb.HeaderContext) {
	r.deliverMu.Lock()
	defer r.deliverMu.Unlock()
	for _, p := range r.contexts.due {
		s := &p.contexts.state[p.encoding]
		s.due = false
		if r.contexts.flow(p.flow) != p.contexts || r.Flow(p.flow) == nil { // the flow has ended
			continue
		}
		id := uint8(0)
		if s.latest != nil {
			id = s.latest.ID + 1
		}
		c := wire.NewContext(id, s.header[:])
		s.latest, s.at = c, now
		p.contexts.rings[p.encoding][c.ID].Store(c) // before the peer can refer to it
		out = append(out, &cascadepb.HeaderContext{
			FlowId: p.flow, Encoding: uint32(p.encoding), Context: uint32(c.ID),
			Octets: uint32(c.Octets), Ssrc: c.SSRC, Timestamp: c.Timestamp,
		})
	}
	r.contexts.due = r.contexts.due[:0]
	return out
}

// parseInboundCut makes a packet from a media frame with a compressed RTP header.
func (r *Receiver) parseInboundCut(f wire.Frame, now time.Duration) (wire.Inbound, error) {
	in := wire.Inbound{At: now}
	var cut wire.CompressedHeader
	rtp, err := wire.ParseMedia(f, &in.Header)
	if err == nil {
		rtp, err = wire.ParseContext(rtp, &cut)
	}
	if err != nil {
		return wire.Inbound{}, err
	}
	c := r.contexts.find(&in.Header, cut)
	if c == nil {
		return wire.Inbound{}, wire.ErrContext
	}
	in.Packet = r.pool.GetFor(wire.RTPHeaderBytes + len(rtp))
	in.Size = c.Restore(in.Packet.Buffer(), cut, in.Header.Marker, rtp)
	if err := in.Packet.Parse(in.Size); err != nil {
		in.Packet.Release()
		return wire.Inbound{}, err
	}
	return in, nil
}
