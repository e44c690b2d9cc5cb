package meshnet

import (
	"crypto/rand"
	"crypto/subtle"
	"net/netip"
	"time"
)

// A peer's address changes when a NAT drops its mapping. Packets still reach the session by its ID. But an authentic packet from a
// new address proves little: somebody on the path may have forwarded a copy to direct our media at a third party. Media therefore
// moves to the new address only after that address has returned a token sent to it (RFC 9000 §8.2, §9.3).
const (
	pathToken = 8
	// pathPause is the minimum interval between two challenges of a session, whatever addresses appear.
	pathPause = 50 * time.Millisecond
)

// pathCheck is the pending challenge. It is guarded by opener.mu.
type pathCheck struct {
	to    netip.AddrPort // invalid if no challenge is pending
	token [pathToken]byte
	sent  time.Time
}

// challenge sends a token to the address that an authentic packet came from.
func (d *Direct) challenge(from netip.AddrPort) {
	c := &d.in.path
	now := time.Now()
	if !c.sent.IsZero() && now.Sub(c.sent) < pathPause {
		return
	}
	if c.to != from {
		_, _ = rand.Read(c.token[:]) // never fails
	}
	c.to, c.sent = from, now
	d.sendAlone(kindChallenge, c.token[:], from)
}

// answer returns a challenge to its source address. The challenge was authentic and not a replay, so each one is answered once.
func (d *Direct) answer(token []byte, from netip.AddrPort) {
	if len(token) >= pathToken { // padding may follow, see direct_size.go
		d.sendAlone(kindResponse, token[:pathToken], from)
	}
}

// proven moves media to the address that answered the challenge.
func (d *Direct) proven(token []byte, from netip.AddrPort) {
	c := &d.in.path
	if !c.to.IsValid() || from != c.to || subtle.ConstantTimeCompare(token, c.token[:]) != 1 {
		return
	}
	d.in.from = from
	*c = pathCheck{}
	d.stats.moved.Add(1)
	d.mu.Lock()
	d.to = from
	d.mu.Unlock()
}

// sendAlone sends a single packet to an address that has not been verified for media.
func (d *Direct) sendAlone(k kind, payload []byte, to netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.flushLocked() // losses are counted; the batch goes to the verified address
	if d.sealLocked(k, payload) == nil {
		_ = d.write(&d.batch, to) // losses are counted
	}
}
