package media

import (
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// maxUsedSSRCs bounds the SSRCs that one connection ever uses for sending.
const maxUsedSSRCs = 1 << 17

// Writer is the SRTP context and the destination of the RTP and RTCP sent on one connection. There is one for each,
// because two encryptors with the same key would eventually reuse a nonce.
type Writer struct {
	// These fields are read for each batch of packets, and are adjacent for the cache.
	rtpSealer        srtp.Sealer
	Destination      atomic.Pointer[transport.Destination] // nil: packets are dropped
	bandwidth        *bandwidth                            // assigns transport-wide sequence numbers; nil: none are assigned
	sentBytes        *atomic.Uint64                        // of the client's Downlink; nil: nothing is counted
	firstDestination transport.Destination                 // memory for the first destination, which most clients keep; written once

	rtcpSealer     srtp.Sealer
	rtcpIndex      atomic.Uint32       // of the latest SRTCP packet; all SSRCs share it, so that none uses an index twice (RFC 3711 §3.2.1)
	hasDestination bool                // firstDestination is in use; owned by the endpoint's loop, like usedSSRCs
	usedSSRCs      map[uint32]struct{} // SSRCs ever used, by any sender
}

// Stop drops all packets until the next SetDestination.
func (o *Writer) Stop() { o.Destination.Store(nil) }

// SetDestination sends packets to p from now on.
func (o *Writer) SetDestination(p transport.Destination) {
	if o.hasDestination {
		o.Destination.Store(&p)
		return
	}
	o.hasDestination, o.firstDestination = true, p
	o.Destination.Store(&o.firstDestination)
}

func newWriter(media, reports srtp.Key) *Writer {
	return &Writer{rtpSealer: srtp.NewSealer(media), rtcpSealer: srtp.NewSealer(reports), usedSSRCs: map[uint32]struct{}{}}
}

// claimSSRC reserves an SSRC for one sender. It returns false if the SSRC was ever used on this connection.
func (o *Writer) claimSSRC(ssrc uint32) bool {
	if _, used := o.usedSSRCs[ssrc]; used || ssrc == 0 || len(o.usedSSRCs) >= maxUsedSSRCs {
		return false
	}
	o.usedSSRCs[ssrc] = struct{}{}
	return true
}

// UseWriter sends the feedback to the client through w.
func (in *Uplink) UseWriter(w *Writer) { in.out.Store(w) }

// NewWriter returns the SRTP context for what is sent on the connection. With media it also sends the client's
// subscriptions.
func (in *Uplink) NewWriter(rtp, rtcp srtp.Key, media bool) *Writer {
	w := newWriter(rtp, rtcp)
	w.claimSSRC(in.feedback.ssrc)
	w.sentBytes = &in.down.sentBytes
	if media {
		w.bandwidth = &in.down.bandwidth
		in.forwarder.metrics.sealed.Inc()
	}
	return w
}

// sealedStream is the encryption state of an outgoing SSRC. An SSRC belongs to one sender for the life of the
// connection (Writer.claimSSRC). Guarded by the sender's mutex.
type sealedStream struct {
	ssrc        uint32   // 0 before the connection is up
	rtxSSRC     uint32   // 0 without RTX; its indices only increase
	srtp.Window          // indices that were sealed
	log         *sealLog // nil until the client sends a NACK and has no RTX
}

// sealIndex returns the SRTP index (RFC 3711 §3.3.1) of a packet. A rewriter starts in the second cycle of sequence
// numbers, while a receiver takes the first cycle it sees for cycle 0.
func sealIndex(w rtpstream.Rewritten) uint64 { return w.ExtSeq - 1<<16 }

// sealLog remembers the latest sealed packets of a stream without RTX. A retransmission there reuses the nonce, so it
// must be bit for bit the packet that was sent. It is safe for concurrent use.
type sealLog struct {
	mu   sync.Mutex
	list [srtp.WindowSize]sealLogEntry // by index mod srtp.WindowSize
}

// sealLogEntry identifies one sealed packet.
type sealLogEntry struct {
	index      uint64
	tag        uint64 // beginning of the authentication tag
	twccNumber uint16 // transport-wide sequence number
	padding    uint8
}

func (r *sealLog) note(x sealLogEntry) {
	r.mu.Lock()
	r.list[x.index%srtp.WindowSize] = x
	r.mu.Unlock()
}

func (r *sealLog) find(index uint64) (sealLogEntry, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.list[index%srtp.WindowSize]
	return x, x.index == index && x.tag != 0
}
