package transport

import (
	"net"
	"net/netip"

	"github.com/pion/ice/v4"
)

// Destination is where packets are sent: a UDP address, or the ICE-TCP connections of a client.
type Destination struct {
	Socket *Socket    // nil: over TCP
	From   netip.Addr // source address; zero if the socket is bound to one address
	To     netip.AddrPort

	TCP   []net.PacketConn // the connections of the ICE session, one of which is open to TCPTo
	TCPTo *net.TCPAddr
}

// Destination returns the path as a destination.
func (p Path) Destination() Destination {
	return Destination{Socket: p.socket, From: p.local, To: p.client}
}

// Path returns the current UDP path between a client and an offered address in an ICE session, which has the node's
// user name fragment.
func (s *Sockets) Path(ufrag string, offered netip.Addr, client netip.AddrPort) (p Path, ok bool) {
	return s.sessions.path(ufrag, offered, client)
}

// TCPDestination returns the ICE-TCP connections of an ICE session.
func (s *Sockets) TCPDestination(ufrag string, client netip.AddrPort) Destination {
	return Destination{TCP: s.tcp.of(ufrag), TCPTo: net.TCPAddrFromAddrPort(client)}
}

// WriteTCP writes one packet over TCP. It never blocks: Pion's write buffer returns an error when it is full.
func (d *Destination) WriteTCP(b []byte) error {
	err := net.ErrClosed
	for _, c := range d.TCP {
		if _, err = c.WriteTo(b, d.TCPTo); err == nil {
			return nil
		}
	}
	return err
}

// UDPMux returns the sockets as Pion's ICE agent of a connection uses them.
func (s *Sockets) UDPMux(to *Conn) ice.UDPMux { return udpMux{s, to} }

// TCPMux is UDPMux for TCP. It returns nil if TCP is disabled.
func (s *Sockets) TCPMux(to *Conn) ice.TCPMux {
	if s.tcp == nil {
		return nil
	}
	return connTCPMux{s.tcp, to, s.flusher.Now}
}

// Nudge sends a packet that is no STUN, and that the client drops (RFC 7983 §7).
//
// It is for a client that is the controlled agent of an ICE restart. Of two nominated pairs it prefers the one on which it last received something
// else than STUN, so it would send its DTLS handshake on the old one for seconds (libwebrtc: BasicIceController::CompareConnections).
func (p Path) Nudge() {
	_, _ = p.socket.send([]byte{255, 0, 0, 0}, p.addressPair) // the caller repeats it
}
