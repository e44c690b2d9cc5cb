package sfu

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/sfu/transport"
)

// doubtTimeout is how long a doubted path may be silent. Clients report on video about once a second.
const doubtTimeout = time.Second

// lostPathSilence is the silence after which the path of a client that resumes its session counts as lost. Browsers
// check the path at least every 2.5 s, and report on the media they receive ten times a second. It is slightly shorter
// than the shortest reconnect delay of the SDKs (package signal).
const lostPathSilence = 1400 * time.Millisecond

// pathDoubt says since when a subscriber connection may have lost its path.
type pathDoubt struct {
	since    time.Duration // 0 if there is no doubt
	received uint64        // receivedCount at that time
}

// checkPath restarts ICE if the subscriber connection has been silent. Otherwise checkDoubtedPath watches it for
// doubtTimeout. An offer that the client may have missed is sent again.
func (e *Endpoint) checkPath() {
	if e.cfg.SinglePC || e.sub == nil {
		return
	}
	if e.sub.pc.ConnectionState() != webrtc.PeerConnectionStateConnected || e.isSilent() {
		e.restartICE()
		return
	}
	e.doubtedPath = pathDoubt{max(e.sfu.now(), 1), e.receivedCount()}
	if e.offers.inFlight {
		e.h.SendDescription(Subscriber, e.offers.latest)
	}
}

// checkDoubtedPath restarts ICE if a doubted path has remained silent.
func (e *Endpoint) checkDoubtedPath() {
	switch {
	case e.doubtedPath.since == 0 || e.sub == nil:
	case e.receivedCount() != e.doubtedPath.received:
		e.doubtedPath = pathDoubt{}
	case e.sfu.now()-e.doubtedPath.since >= doubtTimeout:
		e.restartICE()
	}
}

// isSilent reports whether nothing has arrived on the subscriber connection for lostPathSilence.
func (e *Endpoint) isSilent() bool {
	last := time.Duration(e.sub.transport.LastUDPAt.Load())
	return last > 0 && e.sfu.now()-last >= lostPathSilence
}

// receivedCount returns a number that grows with everything that arrives on the subscriber connection: Pion's bytes and
// the RTCP packets that its Uplink takes.
func (e *Endpoint) receivedCount() uint64 {
	return e.sub.ice.Stats().BytesReceived + e.sub.up.ReportCount()
}

// currentPath returns the UDP path in use. ok is false without one, and for TCP, whose connections end with the ICE
// session.
func (e *Endpoint) currentPath(c *connection) (p transport.Path, ok bool) {
	pair, err := c.ice.GetSelectedCandidatePair()
	if err != nil || pair == nil || pair.Local.Protocol != webrtc.ICEProtocolUDP {
		return transport.Path{}, false
	}
	ours, err := c.ice.GetLocalParameters()
	if err != nil {
		return transport.Path{}, false
	}
	remote, err := netip.ParseAddr(pair.Remote.Address)
	if err != nil {
		return transport.Path{}, false
	}
	offered, err := netip.ParseAddr(pair.Local.Address)
	if err != nil {
		return transport.Path{}, false
	}
	return e.sfu.sockets.Path(ours.UsernameFragment, offered.Unmap(), netip.AddrPortFrom(remote.Unmap(), pair.Remote.Port))
}

// holdPath keeps the current path in use if the client's offer restarts ICE. It must be called before Pion gets the
// offer, and the returned function afterwards.
func (e *Endpoint) holdPath(c *connection, offer string) (keep func()) {
	ufrag, password := sdpValue(offer, "ice-ufrag"), sdpValue(offer, "ice-pwd")
	known, err := c.ice.GetRemoteParameters()
	if err != nil || known.UsernameFragment == "" || known.UsernameFragment == ufrag || c.ice.Role() != webrtc.ICERoleControlled {
		return func() {}
	}
	p, ok := e.currentPath(c)
	if !ok {
		return c.transport.AwaitCheck
	}
	e.releasePath(c)
	p.Hold(ufrag, password)
	c.held = p
	to := p.Destination().To
	return func() {
		c.transport.AwaitCheck()
		candidate := "candidate:0 1 udp 1 " + to.Addr().String() + " " + strconv.Itoa(int(to.Port())) + " typ host"
		if err := c.pc.AddICECandidate(webrtc.ICECandidateInit{Candidate: candidate}); err != nil {
			e.log.Debug("path not held", "err", err)
			e.releasePath(c)
		}
	}
}

// sdpValue returns the first value of an attribute. All m-lines of a bundle share one transport, and so one set of ICE
// credentials.
func sdpValue(text, attribute string) string {
	_, rest, _ := strings.Cut(text, "a="+attribute+":")
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSuffix(line, "\r")
}

// releasePath ends the holding of a path.
func (e *Endpoint) releasePath(c *connection) {
	c.transport.ReleasePaths()
	c.held.Release()
	c.held = transport.Path{}
}
