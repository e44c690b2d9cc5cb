package sfu

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/sfu/description"
)

// Bounds on connectivity checks. Each candidate of a client causes several packets to its address, so without bounds a
// client could direct a flood at somebody else.
const (
	maxCandidates     = 64 // per ICE session; a browser with many interfaces has some dozens
	maxCandidateBytes = 2048

	// Addresses per client over all ICE sessions, including those its own checks come from: 256 at once, then one more
	// per candidateCost.
	candidateCost = time.Second
	maxChecked    = 4 * maxCandidates
)

// addressChecks limits how many addresses of a client are checked.
type addressChecks struct {
	limit  *ratelimit.Limiter
	warned sync.Once // logs once that the client has too many
}

// candidates are the addresses that a client named in one ICE session.
type candidates struct {
	pending []string // arrived before the remote description
	ufrag   string   // of the client
	known   map[netip.AddrPort]struct{}
}

// addCandidate adds a candidate to its connection, or keeps it until there is a remote description.
func (e *Endpoint) addCandidate(t Target, text string) {
	var init webrtc.ICECandidateInit
	if len(text) > maxCandidateBytes {
		e.h.NegotiationFailed(t, fmt.Errorf("%w of %d bytes", ErrCandidate, len(text)))
		return
	}
	if err := json.Unmarshal([]byte(text), &init); err != nil {
		e.h.NegotiationFailed(t, fmt.Errorf("%w: %w", ErrCandidate, err))
		return
	}
	c, err := e.connectionFor(t)
	if err != nil {
		e.h.NegotiationFailed(t, err)
		return
	}
	switch {
	case c.pc.RemoteDescription() != nil:
		e.check(c, init.Candidate)
	case len(c.remoteCandidates.pending) < maxCandidates:
		c.remoteCandidates.pending = append(c.remoteCandidates.pending, init.Candidate)
	default:
		e.refuseCandidate()
	}
}

// checkPending adds the candidates that arrived before the remote description.
func (e *Endpoint) checkPending(c *connection) {
	pending := c.remoteCandidates.pending
	c.remoteCandidates.pending = nil
	e.check(c, pending...)
}

// checkDescribed adds the candidates of a remote description that was set. A new user name fragment means a new ICE
// session.
func (e *Endpoint) checkDescribed(c *connection, d description.Remote) {
	if ufrag := sdpValue(d.Text, "ice-ufrag"); ufrag != c.remoteCandidates.ufrag {
		c.remoteCandidates.ufrag, c.remoteCandidates.known = ufrag, nil
	}
	e.check(c, d.Candidates...)
}

// check adds candidates to the connection, each address once per ICE session. It reports the first malformed one to the
// Handler.
func (e *Endpoint) check(c *connection, list ...string) {
	var failed error
	for _, text := range list {
		address, ok, err := parseCandidate(text)
		if _, known := c.remoteCandidates.known[address]; ok && !known {
			if len(c.remoteCandidates.known) >= maxCandidates {
				e.refuseCandidate()
				continue
			}
			if c.remoteCandidates.known == nil {
				c.remoteCandidates.known = map[netip.AddrPort]struct{}{}
			}
			c.remoteCandidates.known[address] = struct{}{}
			err = c.pc.AddICECandidate(webrtc.ICECandidateInit{Candidate: text})
		}
		if failed == nil {
			failed = err
		}
	}
	if failed != nil {
		e.h.NegotiationFailed(c.target, fmt.Errorf("%w: %w", ErrCandidate, failed))
	}
}

// parseCandidate returns the address in a candidate (RFC 8839 §5.1). ok is false if there is nothing to check: clients
// connect to the node over TCP, names of the client's local network (mDNS) cannot be resolved here, and some addresses
// are invalid.
func parseCandidate(text string) (address netip.AddrPort, ok bool, err error) {
	if text == "" || text == "candidate:" { // end of candidates
		return address, false, nil
	}
	c, err := ice.UnmarshalCandidate(text)
	if errors.Is(err, ice.ErrUnknownCandidateTyp) || errors.Is(err, ice.ErrDetermineNetworkType) {
		return address, false, nil // unknown types are ignored
	}
	if err != nil {
		return address, false, err
	}
	a, err := netip.ParseAddr(c.Address())
	if err != nil || !c.NetworkType().IsUDP() {
		return address, false, nil //nolint:nilerr // a host name
	}
	a = a.Unmap()
	nobody := a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255})
	return netip.AddrPortFrom(a, uint16(c.Port())), c.Port() != 0 && !nobody, nil
}

// mayCheck reports whether Pion may check another address of the client, whether from a candidate or learned from the
// client's own checks (RFC 8445 §7.3.1.3). Pion's ICE agents call it.
func (e *Endpoint) mayCheck(net.IP) bool {
	ok := e.checks.limit.Allow(1, ratelimit.At(e.sfu.now()))
	if !ok {
		e.refuseCandidate()
	}
	return ok
}

// refuseCandidate counts a candidate that exceeds a bound.
func (e *Endpoint) refuseCandidate() {
	e.sfu.metrics.drops[dropCandidate].Inc()
	e.checks.warned.Do(func() { e.log.Warn("a client names more addresses than are checked") })
}
