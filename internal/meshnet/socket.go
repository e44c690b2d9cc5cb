package meshnet

import (
	"errors"
	"net"
	"net/netip"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// errSocketFull: the socket's send buffer is full.
var errSocketFull = udpbatch.ErrFull

// directSocket is the node's packet connection as QUIC sees it. Direct media is filtered out where it is read.
type directSocket interface {
	net.PacketConn
	// writerFor returns the writer of a session. A session always gets the same one, so that its packets leave in order.
	writerFor(session uint64) runWriter
}

// runWriter sends batches. It is safe for concurrent use.
type runWriter interface {
	// writeRuns sends the packets of runs without blocking and returns how many the socket accepted. The error is errSocketFull or
	// a system error, for the first packet that was lost. An invalid from lets the system select the source address.
	writeRuns(to netip.AddrPort, from netip.Addr, buf []byte, runs []run) (int, error)
}

// newSocket wraps pc. It uses all processors, batched system calls and segmentation offload if pc is a UDP socket and the system
// supports them, else it handles packets one by one. Direct media goes to ss, on the goroutine that reads it.
func newSocket(pc net.PacketConn, ss *sessions) directSocket {
	if s := newBatchSocket(pc, ss); s != nil {
		return s
	}
	return &plainSocket{PacketConn: pc, in: dispatcher{sessions: ss}}
}

// plainSocket works with any packet connection. If its WriteTo blocks, writeRuns blocks too.
type plainSocket struct {
	net.PacketConn
	in dispatcher // owned by the goroutine that calls ReadFrom
}

// ReadFrom implements net.PacketConn. It returns only packets that are not direct media.
func (s *plainSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, addr, err := s.PacketConn.ReadFrom(b)
		if err != nil || !isDirect(b[:n]) {
			return n, addr, err
		}
		s.in.take(b[:n], addrPort(addr))
		s.in.done()
	}
}

var errNoBuffer = errors.New("meshnet: the packet connection has no configurable socket buffer")

// SetReadBuffer sets the receive buffer of the wrapped connection, if it has one.
func (s *plainSocket) SetReadBuffer(bytes int) error {
	if pc, ok := s.PacketConn.(interface{ SetReadBuffer(int) error }); ok {
		return pc.SetReadBuffer(bytes)
	}
	return errNoBuffer
}

// SetWriteBuffer sets the send buffer of the wrapped connection, if it has one.
func (s *plainSocket) SetWriteBuffer(bytes int) error {
	if pc, ok := s.PacketConn.(interface{ SetWriteBuffer(int) error }); ok {
		return pc.SetWriteBuffer(bytes)
	}
	return errNoBuffer
}

func (s *plainSocket) writerFor(uint64) runWriter { return s }

func (s *plainSocket) writeRuns(to netip.AddrPort, _ netip.Addr, buf []byte, runs []run) (int, error) {
	var sent int
	var first error
	addr := net.UDPAddrFromAddrPort(to)
	for _, r := range runs {
		for at := r.start; at < r.end; at += r.size {
			if _, err := s.WriteTo(buf[at:min(at+r.size, r.end)], addr); err != nil {
				if first == nil {
					first = err
				}
				continue
			}
			sent++
		}
	}
	return sent, first
}
