package srtp

import (
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// Errors for packets that must be dropped.
var (
	ErrMalformed = errors.New("srtp: not RTCP, or too short")
	ErrReplayed  = errors.New("srtp: received before, or too old to tell")
	ErrForged    = errors.New("srtp: authentication failed")
)

// Opener authenticates and decrypts RTP. It is safe for concurrent use.
type Opener struct{ Sealer }

// NewOpener returns the Opener for a key.
func NewOpener(k Key) *Opener { return &Opener{NewSealer(k)} }

// Open decrypts a packet with the given index into to, which must have room for it, and returns its size. ok is false if
// the packet was not sealed with this index. head is the length of the header.
func (o *Opener) Open(to, sealed []byte, head int, x *Scratch, index uint64) (size int, ok bool) {
	o.setNonce(x, binary.BigEndian.Uint32(sealed[8:]), index)
	copy(to, sealed[:head])
	payload, err := o.aead.Open(to[head:head], x.nonce[:], sealed[head:], sealed[:head])
	return head + len(payload), err == nil
}

// HeaderBytes returns the length of an RTP header (RFC 3550 §5.1), which SRTP does not encrypt. ok is false if the
// packet is too short for header and tag.
func (o *Opener) HeaderBytes(b []byte) (n int, ok bool) {
	if len(b) < 12 {
		return 0, false
	}
	n = 12 + 4*int(b[0]&0x0f)
	if b[0]&0x10 != 0 {
		if len(b) < n+4 {
			return 0, false
		}
		n += 4 + 4*int(binary.BigEndian.Uint16(b[n+2:]))
	}
	return n, len(b) >= n+o.TagBytes
}

// RTCPOpener authenticates and decrypts the RTCP of one client, each packet once. It is safe for concurrent use.
type RTCPOpener struct {
	opener     Opener
	maxSenders int

	mu      sync.Mutex // a client may change sockets, which several goroutines read
	scratch Scratch    // guarded by mu
	senders []*sender  // guarded by mu
	latest  *sender    // guarded by mu
}

// sender is an SSRC from which the client sends RTCP. Each has its own SRTCP index (RFC 3711 §3.2.1).
type sender struct {
	ssrc   uint32
	window Window
	lastAt time.Duration // when it spoke
}

// NewRTCPOpener returns the RTCPOpener for a key. It remembers up to maxSenders SSRCs.
func NewRTCPOpener(k Key, maxSenders int) *RTCPOpener {
	return &RTCPOpener{opener: Opener{NewSealer(k)}, maxSenders: maxSenders}
}

// Open decrypts a packet in place. It returns ErrMalformed, ErrReplayed or ErrForged if the packet must be dropped.
//
//	| V=2, count | type | length | SSRC | sealed: the rest of the packet, and more | tag |E| index |  AES-GCM
//	                                                                       |E| index | tag |        AES-CM
//	 ◀──────── in plain ──────────────▶                                     ◀─ 4 B ─▶
func (r *RTCPOpener) Open(b []byte, now time.Duration) (plain []byte, err error) {
	o := &r.opener
	if len(b) < rtcpPlainBytes+rtcpIndexBytes+o.TagBytes {
		return nil, ErrMalformed
	}
	end := len(b) // of what aead opens
	at := end - rtcpIndexBytes
	if o.indexLast {
		end = at
	} else {
		at -= o.TagBytes
	}
	if b[at]&0x80 == 0 { // E: WebRTC requires encryption (RFC 8827 §6.5)
		return nil, ErrMalformed
	}
	ssrc, index := binary.BigEndian.Uint32(b[4:]), uint64(binary.BigEndian.Uint32(b[at:])&^(1<<31))
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.sender(ssrc)
	if s != nil && s.window.Has(index) {
		return nil, ErrReplayed
	}
	x := &r.scratch
	o.setNonce(x, ssrc, index) // as for RTP, with the SRTCP index (RFC 7714 §9.1)
	copy(x.header[copy(x.header[:], b[:rtcpPlainBytes]):], b[at:at+rtcpIndexBytes])
	opened, err := o.aead.Open(b[rtcpPlainBytes:rtcpPlainBytes], x.nonce[:], b[rtcpPlainBytes:end], x.header[:])
	if err != nil {
		return nil, ErrForged
	}
	if s == nil {
		s = r.addSender(ssrc)
	}
	s.window.Take(index)
	s.lastAt = now
	return b[:rtcpPlainBytes+len(opened)], nil
}

// AppendWorkingSet appends the memory that Open touches for another packet of the latest sender.
func (r *RTCPOpener) AppendWorkingSet(l prefetch.List) prefetch.List {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append(l, prefetch.Of(r), r.opener.Keys(), prefetch.Of(r.latest))
}

func (r *RTCPOpener) sender(ssrc uint32) *sender {
	if r.latest != nil && r.latest.ssrc == ssrc {
		return r.latest
	}
	for _, s := range r.senders {
		if s.ssrc == ssrc {
			r.latest = s
			return s
		}
	}
	return nil
}

// addSender adds an SSRC. If there are too many, it replaces the one that has been silent longest. Replayed packets of
// that SSRC would be accepted, but only have outdated reports.
func (r *RTCPOpener) addSender(ssrc uint32) *sender {
	s := &sender{ssrc: ssrc}
	if len(r.senders) < r.maxSenders {
		r.senders = append(r.senders, s)
		return s
	}
	oldest := 0
	for i, o := range r.senders {
		if o.lastAt < r.senders[oldest].lastAt {
			oldest = i
		}
	}
	r.senders[oldest], r.latest = s, nil
	return s
}
