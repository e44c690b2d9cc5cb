package testnet

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// InboxPackets is the number of received packets an Endpoint queues. Further packets are dropped, as with a full socket buffer.
const InboxPackets = 4096

// Endpoint is a UDP socket of a Switch. It is safe for concurrent use.
type Endpoint struct {
	net    *Switch
	addr   netip.AddrPort
	local  net.Addr // addr
	life   *life    // nil without a Host
	read   deadline
	closed chan struct{}
	once   sync.Once
	wake   chan struct{} // capacity 1: signalled when the inbox is not empty

	mu    sync.Mutex
	inbox []*datagram // guarded by mu
	head  int         // guarded by mu; inbox[:head] has been read
}

var _ net.PacketConn = (*Endpoint)(nil)

func newEndpoint(s *Switch, addr netip.AddrPort) *Endpoint {
	return &Endpoint{net: s, addr: addr, local: net.UDPAddrFromAddrPort(addr), read: newDeadline(), closed: make(chan struct{}), wake: make(chan struct{}, 1)}
}

// ReadFrom waits for a packet. If b is too short, the rest of the packet is lost. It returns os.ErrDeadlineExceeded or
// net.ErrClosed.
func (e *Endpoint) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		expired := e.read.expired()
		select {
		case <-e.closed:
			return 0, nil, net.ErrClosed
		case <-expired:
			return 0, nil, os.ErrDeadlineExceeded
		default:
		}
		wake := (<-chan struct{})(e.wake)
		if resumed := e.life.running(); !isClosed(resumed) {
			wake = resumed
		} else if d, ok := e.pop(); ok {
			n, from := copy(b, d.buf), d.sender
			d.release()
			return n, from, nil
		}
		select {
		case <-wake:
		case <-expired:
		case <-e.closed:
		}
	}
}

// WriteTo sends b to addr, which must be a *net.UDPAddr. Losses are not reported to the sender.
func (e *Endpoint) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, ok := addrPort(addr)
	if !ok {
		return 0, &net.OpError{Op: "write", Net: "udp", Addr: addr, Err: net.InvalidAddrError("not a UDP address")}
	}
	select {
	case <-e.closed:
		return 0, net.ErrClosed
	default:
	}
	if isClosed(e.life.running()) {
		e.net.send(e, to, b)
	}
	return len(b), nil
}

// Close removes the endpoint from the network. It is idempotent.
func (e *Endpoint) Close() error {
	e.once.Do(func() {
		e.life.disown(e)
		e.net.leave(e)
		close(e.closed)
		e.read.set(time.Time{})
	})
	return nil
}

// LocalAddr returns the address given to Listen.
func (e *Endpoint) LocalAddr() net.Addr { return e.local }

// SetDeadline sets the read deadline, because writes never block.
func (e *Endpoint) SetDeadline(t time.Time) error { return e.SetReadDeadline(t) }

// SetReadDeadline makes ReadFrom fail from t on; the zero time removes the deadline.
func (e *Endpoint) SetReadDeadline(t time.Time) error {
	e.read.set(t)
	return nil
}

// SetWriteDeadline does nothing, because writes never block.
func (e *Endpoint) SetWriteDeadline(time.Time) error { return nil }

// SetReadBuffer does nothing: the inbox always holds InboxPackets.
func (e *Endpoint) SetReadBuffer(int) error { return nil }

// SetWriteBuffer does nothing.
func (e *Endpoint) SetWriteBuffer(int) error { return nil }

func (e *Endpoint) push(d *datagram) bool {
	e.mu.Lock()
	if len(e.inbox)-e.head >= InboxPackets {
		e.mu.Unlock()
		return false
	}
	if e.head > 0 && e.head == len(e.inbox) {
		e.inbox, e.head = e.inbox[:0], 0
	} else if e.head >= InboxPackets {
		e.inbox, e.head = append(e.inbox[:0], e.inbox[e.head:]...), 0
	}
	e.inbox = append(e.inbox, d)
	e.mu.Unlock()
	e.signal()
	return true
}

func (e *Endpoint) pop() (*datagram, bool) {
	e.mu.Lock()
	if e.head == len(e.inbox) {
		e.mu.Unlock()
		return nil, false
	}
	d := e.inbox[e.head]
	e.inbox[e.head] = nil
	e.head++
	more := e.head < len(e.inbox)
	e.mu.Unlock()
	if more { // wakes a second reader, because wake holds only one token
		e.signal()
	}
	return d, true
}

func (e *Endpoint) signal() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}
