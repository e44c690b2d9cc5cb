package sfu

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// connection is one peer connection of a client. Owned by the endpoint's loop.
type connection struct {
	target           Target
	pc               *webrtc.PeerConnection
	dtls             *webrtc.DTLSTransport // kept here because pc holds its lock while it closes, which may hang
	ice              *webrtc.ICETransport
	pair             *webrtc.ICECandidatePair // the latest that ICE has selected, or nil; asking Pion for it parses both candidates
	api              *webrtc.API
	remoteCandidates candidates
	held             transport.Path // the path in use before an ICE restart; zero without one
	transport        *transport.Conn
	keys             *srtpKeyExporter
	up               *media.Uplink   // receives the client's RTP and RTCP
	writer           *media.Writer   // sends to the client; nil until the connection is up
	arrival          *arrival        // nil unless another node has handed it over; set before the first packet
	departed         <-chan struct{} // nil until another node gets its keys; closed at the release, or the end of that handover
	emulated         bool            // its network is in memory, and its clock may be virtual
}

// connect creates a peer connection that posts its events to the loop.
func (e *Endpoint) connect(t Target, from api) (*connection, error) {
	c := &connection{target: t, up: e.down.NewUplink()}
	c.keys = &srtpKeyExporter{receive: c.up.SetKeys}
	c.transport = transport.NewConn(c, func() { e.post(func() { e.updateDestination(c) }) })
	c.transport.Heard = func() { e.hearing.hear(time.Now(), e.sfu.Stalled()) }
	c.up.ListWorkingSets(&c.transport.WorkingSets)
	c.up.RenewConsent(c.transport)
	from.settings.SetRemoteIPFilter(e.mayCheck)
	from.onlyTCP = e.cfg.OnlyTCP
	if e.cfg.Resumed != nil && t == Publisher { // on the subscriber connection the node is the controlling agent
		c.transport.AwaitCheck()
	}
	if a := e.arrivals[t]; a != nil {
		c.arrive(a, &from.settings)
	} else {
		c.keys.attach(&from.settings)
	}
	c.emulated = e.sfu.cfg.UDPConn != nil
	from.settings.DisableCloseByDTLS(c.emulated)
	api := from.newAPI(e.sfu.sockets, c)
	certificate := e.sfu.certificate
	if e.cfg.Resumed != nil {
		// A client repeats its handshake only for another fingerprint, and it may know the shared one: handovers keep that of its first node.
		certificate = newCertificate
	}
	pc, err := newPeerConnection(api, certificate)
	if err != nil {
		return nil, err
	}
	c.pc, c.dtls, c.ice, c.api = pc, pc.SCTP().Transport(), pc.SCTP().Transport().ICETransport(), api
	if c.emulated {
		// When the client closes, Pion closes too, and holds a mutex for 200 ms that the reader of data channels still
		// needs. A virtual clock stands still while a goroutine waits for a mutex, so here the reader ends first.
		pc.SCTP().OnClose(func(error) { _ = pc.Close() })
	}
	c.ice.OnSelectedCandidatePairChange(func(pair *webrtc.ICECandidatePair) {
		e.post(func() { c.pair = pair; e.updateDestination(c) })
	})
	var own gathered
	pc.OnICECandidate(func(candidate *webrtc.ICECandidate) {
		if candidate != nil {
			own.add(candidate.ToJSON())
			return
		}
		list := own.take() // the end of candidates
		sortCandidates(list, e.cfg.Addr)
		e.post(func() { e.sendCandidates(t, list) })
	})
	pc.OnConnectionStateChange(func(webrtc.PeerConnectionState) {
		e.post(func() { e.connectionChanged(c) })
	})
	if e.cfg.Resumed != nil {
		var once sync.Once
		pc.OnICEConnectionStateChange(func(state webrtc.ICEConnectionState) {
			if state == webrtc.ICEConnectionStateConnected {
				once.Do(func() { e.post(func() { e.pathResumed(c) }) })
			}
		})
	}
	pc.OnTrack(func(*webrtc.TrackRemote, *webrtc.RTPReceiver) {}) // otherwise Pion warns that nobody reads them
	pc.OnDataChannel(func(dc *webrtc.DataChannel) {
		e.receiveData(dc)
		if e.cfg.SinglePC {
			e.useChannel(dc)
		}
	})
	return c, nil
}

// Receive implements transport.Receiver. It takes the media, and leaves all other packets to Pion.
func (c *connection) Receive(packet []byte, now time.Duration) bool {
	if c.arrival != nil {
		return c.arrival.receive(c.up, packet, now)
	}
	if c.up.Receive(packet, now) {
		return true
	}
	c.keys.received(packet)
	return false
}

// closePatience is how long Pion may take to close a connection. It normally takes up to 200 ms.
const closePatience = 2 * time.Second

// close closes the connection. Pion's Close can hang: it waits for the SCTP association's reader, which blocks forever
// if the client's COOKIE ECHO arrives at that moment. After closePatience, close stops DTLS and ICE directly, and only
// the association remains.
func (c *connection) close(log *slog.Logger) {
	if c.emulated { // If the client closes at this very instant, the reader of data channels ends first; connect has the reason.
		time.Sleep(time.Nanosecond)
	}
	if !within(closePatience, func() { _ = c.pc.Close() }) { // an error has no consequence
		log.Warn("peer connection did not close in time, stopped its transports", "publishing", c.target == Publisher)
	}
	if c.dtls.State() != webrtc.DTLSTransportStateClosed {
		_, _ = c.dtls.Stop(), c.ice.Stop()
	}
	c.up.Close()
	c.transport.Close()
}

// within reports whether f returns in time. If not, f continues in the background.
func within(patience time.Duration, f func()) bool {
	done := make(chan struct{})
	go func() { f(); close(done) }()
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-done:
		return true
	case <-late.C:
		return false
	}
}

// connectionFor returns the connection for a target. It creates the publisher connection on first use, as many clients
// only subscribe.
func (e *Endpoint) connectionFor(t Target) (*connection, error) {
	if t == Subscriber && !e.cfg.SinglePC {
		if e.sub == nil {
			return nil, fmt.Errorf("sfu: there is no subscriber connection")
		}
		return e.sub, nil
	}
	if e.pub != nil {
		return e.pub, nil
	}
	return e.openPublisher(webrtc.DTLSRoleServer)
}

// connectionToAnswer returns the connection for an offer. Pion fixes the DTLS role when it creates a connection, so the first offer
// of a passive client replaces one that its early candidates have created.
func (e *Endpoint) connectionToAnswer(offer description.Remote) (*connection, error) {
	early := e.pub
	handedOver := e.arrivals[Publisher] != nil // only a server's session is handed over
	if !offer.Passive || handedOver || early != nil && early.pc.RemoteDescription() != nil {
		return e.connectionFor(Publisher)
	}
	c, err := e.openPublisher(webrtc.DTLSRoleClient)
	if err == nil && early != nil {
		c.remoteCandidates = early.remoteCandidates
		early.close(e.log)
	}
	return c, err
}

// openPublisher creates the connection on which the client offers, with the node's role in the handshake.
func (e *Endpoint) openPublisher(role webrtc.DTLSRole) (*connection, error) {
	api := e.sfu.apis.publisher
	if e.cfg.SinglePC {
		api = e.sfu.apis.single
	}
	// The DTLS server chooses the SRTP profile (RFC 5764 §4.1.2). Chromium as the server prefers AES-CM, which takes several times the
	// processor time of GCM. So the node is the server unless the client insists.
	if err := api.settings.SetAnsweringDTLSRole(role); err != nil {
		return nil, fmt.Errorf("sfu: DTLS role: %w", err)
	}
	c, err := e.connect(Publisher, api)
	if err != nil {
		return nil, err
	}
	e.pub = c
	if e.cfg.SinglePC {
		e.sub = c
	}
	if err := e.resumeChannels(c); err != nil {
		e.log.Warn("data channels of a client that resumes not opened", "err", err)
	}
	return c, nil
}

// primary returns the connection whose state is the endpoint's state.
func (e *Endpoint) primary() *connection {
	if e.sub != nil {
		return e.sub
	}
	return e.pub
}

func (e *Endpoint) connectionChanged(c *connection) {
	if c != e.pub && c != e.sub {
		return // an old connection that was replaced
	}
	state := c.pc.ConnectionState()
	if state == webrtc.PeerConnectionStateConnected {
		e.startDownlink()
		if c.arrival != nil && c.arrival.release == nil {
			c.arrival.Release() // its answer leads here again
			return
		}
		e.releasePath(c)
		if err := e.setupSRTP(c); err != nil {
			e.log.Error("no media for a client", "err", err)
			state = webrtc.PeerConnectionStateFailed
		}
	}
	if state == webrtc.PeerConnectionStateConnected && c == e.sub {
		e.activateSenders()
	}
	switch {
	case state == webrtc.PeerConnectionStateFailed, state == webrtc.PeerConnectionStateClosed: // the latter if the client closes it
		if c.writer != nil {
			c.writer.Stop() // the client's consent has expired (RFC 7675)
		}
		e.setState(Failed)
	case c != e.primary():
		if state == webrtc.PeerConnectionStateConnected && c.arrival != nil && e.sub.writer != nil {
			e.connectionChanged(e.sub) // It may have waited for this one.
		}
	case state == webrtc.PeerConnectionStateConnected && e.awaitsPublisher():
	case state == webrtc.PeerConnectionStateConnected:
		e.noteTransport(c)
		e.setState(Connected)
	case state == webrtc.PeerConnectionStateDisconnected:
		e.setState(Disconnected)
	}
}

// noteTransport notes the transport protocol. A client that uses TCP is usually in a network that blocks UDP.
func (e *Endpoint) noteTransport(c *connection) {
	pair, err := c.ice.GetSelectedCandidatePair()
	if err != nil || pair == nil {
		return
	}
	e.overTCP.Store(pair.Local.Protocol == webrtc.ICEProtocolTCP)
	e.log.Debug("client connected", "link", pair.Local.Protocol.String())
}

// errNoKeys cannot happen with the DTLS versions, cipher suites and SRTP profiles in newSettings.
var errNoKeys = errors.New("sfu: no SRTP keys for what the client negotiated")

// setupSRTP creates the Writer of a connection that is up, and updates its destination.
func (e *Endpoint) setupSRTP(c *connection) error {
	if c.writer == nil {
		rtp, rtcp, ok := c.keys.sendKeys()
		if !ok {
			return errNoKeys
		}
		c.writer = c.up.NewWriter(rtp, rtcp, c == e.sub)
		if c.arrival != nil {
			e.continueStreams(c)
		}
	}
	e.updateDestination(c)
	c.up.UseWriter(c.writer)
	return nil
}

// updateDestination sends the media of a connection to the address ICE selected. Without a selected pair the
// destination remains: a client that restarts ICE listens on the old path until it has a new one (RFC 8445 §9).
func (e *Endpoint) updateDestination(c *connection) {
	if c.writer == nil || e.HandedOver() {
		return
	}
	if p, ok := e.currentPath(c); ok {
		e.sendTo(c, p.Destination())
		return
	}
	pair, err := c.ice.GetSelectedCandidatePair()
	if err != nil || pair == nil || pair.Local.Protocol != webrtc.ICEProtocolTCP || e.sfu.sockets.TCPPort() == 0 {
		return
	}
	local, err := c.ice.GetLocalParameters()
	remote, bad := netip.ParseAddr(pair.Remote.Address)
	if err != nil || bad != nil {
		return
	}
	e.sendTo(c, e.sfu.sockets.TCPDestination(local.UsernameFragment, netip.AddrPortFrom(remote, pair.Remote.Port)))
}

func (e *Endpoint) sendTo(c *connection, d transport.Destination) {
	if c == e.primary() {
		e.hearing.useAddress(cmp.Or(d.To.Addr(), d.TCPTo.AddrPort().Addr()).Unmap(), time.Now())
	}
	ours, noOurs := c.ice.GetLocalParameters()
	if theirs, err := c.ice.GetRemoteParameters(); err == nil && noOurs == nil {
		c.transport.UseCredentials(transport.Credentials{
			LocalName: ours.UsernameFragment, LocalPassword: ours.Password, RemoteName: theirs.UsernameFragment, RemotePassword: theirs.Password,
		})
	}
	before := c.writer.Destination.Load()
	if c.writer.SetDestination(d); before != nil && (before.To != d.To || before.TCPTo.AddrPort() != d.TCPTo.AddrPort()) {
		c.up.PathChanged()
	}
}
