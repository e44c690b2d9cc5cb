package sender

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/layers"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// keyframeTime is how long the packets of one keyframe may take to leave.
const keyframeTime = 10 * time.Millisecond

// Flow is what a link knows of a flow whose packets it sends.
type Flow struct {
	ID        uint32
	Audio     bool
	Relayed   atomic.Bool   // the source comes from another node
	Duplicate atomic.Bool   // the peer gets the same packets from another node as well
	pass      atomic.Uint32 // EncodingSet that is sent; encodingState.gate decides on layers

	Contexts  [rtpstream.MaxEncodings]atomic.Pointer[wire.Context] // parts of RTP headers that the peer knows
	Keyframes [rtpstream.MaxEncodings]Keyframes

	encodings  [rtpstream.MaxEncodings]encodingState // guarded by Sender.mu
	layerBytes layers.Count                          // guarded by Sender.mu; bytes per layer that the source brought
	closed     bool                                  // guarded by Sender.mu
}

// Keyframes is what a link knows of the keyframes of one encoding.
type Keyframes struct {
	SentAt  atomic.Int64 // when one was last sent, a time.Duration
	Broken  atomic.Bool  // this node dropped a packet that later frames need
	Frozen  atomic.Bool  // repair failed: the peer's picture is frozen until the next keyframe
	Awaited atomic.Bool  // a wanted spatial layer can only start with a keyframe
}

// Passes reports whether an encoding is sent.
func (f *Flow) Passes(encoding uint8) bool {
	return rtpstream.EncodingSet(f.pass.Load()).Has(encoding)
}

// skips reports whether the peer does not need a packet: its layer is above the demand, or it is audio without
// speech. Sender.mu is held.
func (f *Flow) skips(p *rtpstream.Packet) bool {
	pass, waits := f.encoding(p).gate.Pass(p)
	if waits {
		f.Keyframes[p.Stream.Encoding%rtpstream.MaxEncodings].Awaited.Store(true)
	}
	return p.Quiet || !pass
}

func (f *Flow) encoding(p *rtpstream.Packet) *encodingState {
	return &f.encodings[p.Stream.Encoding%rtpstream.MaxEncodings]
}

// markFrozen notes that the peer will not get a packet, sent at a given time, that its picture needs. A later keyframe
// makes up for it. It reports whether a keyframe has to be requested now.
func (f *Flow) markFrozen(e uint8, sent time.Duration) (fresh bool) {
	e %= rtpstream.MaxEncodings
	return time.Duration(f.Keyframes[e].SentAt.Load()) <= sent+keyframeTime && !f.Duplicate.Load() && !f.Keyframes[e].Frozen.Swap(true)
}

// SetLayers lets pass what was asked of the source, from the next packet on. If shed is set, only
// base layers pass.
func (s *Sender) SetLayers(f *Flow, asked rtpstream.Demand, shed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e, l := range asked.Layers {
		if shed {
			l.Temporal = 0
		}
		switch gate := &f.encodings[e].gate; {
		case f.Passes(uint8(e)):
			gate.Want(l)
		default:
			gate.Open(l)
		}
	}
	f.pass.Store(uint32(asked.Encodings))
}

// LayersOf returns how many bytes a flow brought, and which of its layers are sent.
func (s *Sender) LayersOf(f *Flow) (bytes layers.Count, through layers.Passing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	through.Set = rtpstream.EncodingSet(f.pass.Load())
	for e := range f.encodings {
		through.Layers[e] = f.encodings[e].gate.Now()
	}
	return f.layerBytes, through
}
