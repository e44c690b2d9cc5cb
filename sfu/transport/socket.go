package transport

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/stun/v4"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// socketWriteTimeout is how long a write waits for room in a socket. All clients of a worker share the socket, so a
// longer wait would delay them all.
const socketWriteTimeout = 50 * time.Millisecond

// Socket is a group of UDP sockets on one port, through which the packets of all clients arrive and leave, at any
// of the machine's addresses. The system distributes the clients over the group, so one goroutine reads all packets of
// a client, if possible from quiet sockets (udpbatch.Quiet). Each worker writes through its own socket, which makes no
// difference to clients. Where the system does not report the destination address of a packet, each address has a
// Socket.
//
//	sockets ─ recvmmsg, UDP GRO ─▶ between which ends? ─┬ RTP, RTCP ─▶ Receiver
//	                                                    └ STUN, DTLS ─▶ muxConn ─▶ the client's ICE agent
//
// It also keeps the path of a client in use while that restarts ICE (heldpath.go).
type Socket struct {
	bound       netip.AddrPort
	group       []*net.UDPConn
	readers     []*udpbatch.Reader // one for each of the group
	Writers     []*udpbatch.Writer // one for each of the group, used by the worker with that number
	pionPackets rtpstream.Pool     // memory for packets that wait for Pion
	heldCount   atomic.Int32       // length of held
	sessions    *iceSessions
	relay       *relay         // takes the place of the group for relayed clients; otherwise nil
	plain       net.PacketConn // takes the place of the group in an emulated network; otherwise nil

	awaits         func(transaction [12]byte) bool // see Config.Awaits; may be nil
	noSegmentation func()                          // called after a write through a socket without UDP GSO

	byClient table[addressPair, route]

	mu   sync.Mutex
	held map[addressPair]heldPath // guarded by mu
}

// addressPair is a local address and the address of a client.
type addressPair struct {
	local  netip.Addr // zero if the socket is bound to one address
	client netip.AddrPort
}

func (p addressPair) hash() uint16 { return p.client.Port() + uint16(p.client.Addr().As16()[15]) }

// Path is a UDP path to a client.
type Path struct {
	socket *Socket
	addressPair
}

// route has the receivers of the packets on a path.
type route struct {
	conn *muxConn // receives what is for Pion; nil while the client restarts ICE
	to   *Conn    // receives the media; nil for an unknown client
}

// NewSocket wraps sockets that share a port. It does not start to read.
func NewSocket(group ...*net.UDPConn) (*Socket, error) {
	s := newSocket()
	s.group = group
	for _, c := range group {
		s.bound = boundAddress(c)
		w, err := udpbatch.NewWriter(c)
		if err != nil {
			return nil, fmt.Errorf("transport: batches to UDP socket: %w", err)
		}
		s.Writers = append(s.Writers, w)
		r, err := udpbatch.NewReader(c)
		if err != nil {
			return nil, fmt.Errorf("transport: batches from UDP socket: %w", err)
		}
		s.readers = append(s.readers, r)
	}
	return s, nil
}

// newPlainSocket wraps a packet connection that is no socket of the system.
func newPlainSocket(c net.PacketConn) *Socket {
	s := newSocket()
	s.bound, s.plain = boundAddress(c), c
	return s
}

func newSocket() *Socket {
	return &Socket{held: map[addressPair]heldPath{}, noSegmentation: func() {}}
}

func boundAddress(c net.PacketConn) netip.AddrPort {
	bound, _ := c.LocalAddr().(*net.UDPAddr)
	return bound.AddrPort()
}

// Writer returns the socket of the i-th worker. All workers share one where the system does not support several sockets
// on a port.
func (s *Socket) Writer(i int) *udpbatch.Writer { return s.Writers[i%len(s.Writers)] }

// Segments reports whether the i-th worker may write several packets of one size as one message.
func (s *Socket) Segments(i int) bool { return len(s.Writers) > 0 && s.Writer(i).Segments() }

// Write sends messages through the socket of the i-th worker, and waits up to socketWriteTimeout for room in it.
func (s *Socket) Write(i int, ms []udpbatch.Message) (sent int, err error) {
	if s.relay != nil {
		return s.relay.write(ms), nil
	}
	if s.plain != nil {
		return udpbatch.NewPlainWriter(s.plain).Write(ms, socketWriteTimeout)
	}
	by := s.Writer(i)
	sent, err = by.Write(ms, socketWriteTimeout)
	if !by.Segments() {
		s.noSegmentation()
	}
	return sent, err
}

// receive dispatches packets of one client.
func (s *Socket) receive(run udpbatch.Run, now time.Duration) {
	between := addressPair{run.At, run.From}
	r := s.byClient.get(between)
	if r.to != nil && now > 0 {
		r.to.noteArrival(&r.to.LastUDPAt, now)
	}
	for b := run.Next(); b != nil; b = run.Next() {
		switch {
		case r.to != nil && r.to.receive(b, now):
		case r.conn != nil && isCheck(b) && s.answerRepeated(b, r, between, now):
		case r.conn != nil:
			r.conn.push(b, Path{s, between})
		case stun.IsMessage(b): // unknown addresses are added when ICE answers
			m := stun.Message{Raw: append([]byte(nil), b...)}
			if m.Decode() != nil {
				continue
			}
			if c := s.connForCheck(&m, run.At); c != nil {
				c.push(b, Path{s, between})
			} else {
				s.answerExpected(&m, between)
			}
		}
	}
}

// answerRepeated answers a check that Pion need not see, and reports whether it has. Pion gets the check if the socket is busy.
func (s *Socket) answerRepeated(check []byte, r route, between addressPair, now time.Duration) bool {
	answer := r.to.consent.answer(check, r.conn, Path{s, between}, now)
	if answer == nil {
		return false
	}
	if len(s.Writers) == 0 {
		_, err := s.send(answer, between)
		return err == nil
	}
	return s.Writer(int(between.client.Port())).WriteIfFree(udpbatch.Message{To: between.client, From: between.local, Data: answer})
}

// connForCheck returns the connection for a client's connectivity check at a local address, by the user name in it (RFC
// 8445 §7.2.2), or nil.
func (s *Socket) connForCheck(check *stun.Message, at netip.Addr) *muxConn {
	var name stun.Username
	if name.GetFrom(check) != nil {
		return nil
	}
	ours, _, _ := strings.Cut(string(name), ":")
	return s.sessions.conn(ours, s.local(at))
}

// local returns the local address of a packet. at is what the system reported, and may be zero.
func (s *Socket) local(at netip.Addr) netip.Addr {
	if at.IsValid() {
		return at
	}
	return s.bound.Addr().Unmap()
}

// port returns the media port.
func (s *Socket) port() int {
	if s.relay != nil {
		return s.relay.sockets.udpPort
	}
	return int(s.bound.Port())
}

// answerExpected answers a binding request (RFC 8489 §7.3.1) that Config.Awaits expects.
func (s *Socket) answerExpected(m *stun.Message, between addressPair) {
	if s.awaits == nil || m.Type != stun.BindingRequest || !s.awaits(m.TransactionID) {
		return
	}
	from := between.client
	answer, err := stun.Build(stun.NewTransactionIDSetter(m.TransactionID), stun.BindingSuccess,
		&stun.XORMappedAddress{IP: from.Addr().AsSlice(), Port: int(from.Port())})
	if err == nil {
		_, _ = s.send(answer.Raw, between) // if it is lost, the request is repeated
	}
}
