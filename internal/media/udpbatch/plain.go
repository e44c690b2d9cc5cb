package udpbatch

import (
	"errors"
	"net"
	"net/netip"
	"time"
)

// PlainReader has the methods of Reader for any packet connection whose addresses are *net.UDPAddr. It reads packet by packet, and is owned by
// one goroutine.
type PlainReader struct {
	conn net.PacketConn
	buf  [ReadRunBytes]byte
	run  Run
}

// NewPlainReader returns a reader for c.
func NewPlainReader(c net.PacketConn) *PlainReader { return &PlainReader{conn: c} }

// Coalesces returns false: packets are never combined.
func (r *PlainReader) Coalesces() bool { return false }

// Stamp returns false: Run.Came stays zero.
func (r *PlainReader) Stamp() bool { return false }

// Buffer returns 0: the size of the receive buffer is not known.
func (r *PlainReader) Buffer() int { return 0 }

// Locate returns false: Run.At stays zero.
func (r *PlainReader) Locate() bool { return false }

// Read waits for a packet and returns the number of runs read, which is one. Errors are the connection's.
func (r *PlainReader) Read() (int, error) {
	n, from, err := readFrom(r.conn, r.buf[:])
	if err != nil {
		return 0, err
	}
	r.run = Run{From: netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), Data: r.buf[:n], Segment: max(n, 1)}
	return 1, nil
}

// Await returns at once: Take waits instead.
func (r *PlainReader) Await() error { return nil }

// Take is the same as Read.
func (r *PlainReader) Take() (int, error) { return r.Read() }

// More returns true, because a reader of single packets cannot know.
func (r *PlainReader) More() bool { return true }

// Run returns the run of the latest read.
func (r *PlainReader) Run(int) Run { return r.run }

// PlainWriter has the methods of Writer for any packet connection. It sends packet by packet, and is safe for concurrent use.
type PlainWriter struct{ conn net.PacketConn }

// NewPlainWriter returns a writer for c.
func NewPlainWriter(c net.PacketConn) *PlainWriter { return &PlainWriter{conn: c} }

// Segments returns false: the writer segments messages itself.
func (w *PlainWriter) Segments() bool { return false }

// SetSegments has no effect.
func (w *PlainWriter) SetSegments(bool) {}

// WriteIfFree sends a message, and reports whether the connection has accepted it. Unlike that of Linux, it blocks if the connection does.
func (w *PlainWriter) WriteIfFree(m Message) bool {
	_, err := w.Write([]Message{m}, 0)
	return err == nil
}

// Write sends messages and returns how many packets the connection accepted. The error is that of the first lost packet. The connection
// selects the source address, and Write blocks if the connection does.
func (w *PlainWriter) Write(ms []Message, _ time.Duration) (sent int, err error) {
	for i := range ms {
		m := &ms[i]
		for rest := m.Data; len(rest) > 0; {
			n := min(m.segment(), len(rest))
			if e := writeTo(w.conn, rest[:n], m.To); e == nil {
				sent++
			} else if errors.Is(e, net.ErrClosed) {
				return sent, e
			} else if err == nil {
				err = e
			}
			rest = rest[n:]
		}
	}
	return sent, err
}

// readFrom is ReadFrom, without an allocation for a socket.
func readFrom(c net.PacketConn, b []byte) (int, netip.AddrPort, error) {
	if socket, ok := c.(*net.UDPConn); ok {
		return socket.ReadFromUDPAddrPort(b)
	}
	n, from, err := c.ReadFrom(b)
	sender, _ := from.(*net.UDPAddr)
	return n, sender.AddrPort(), err
}

// writeTo is WriteTo, without an allocation for a socket.
func writeTo(c net.PacketConn, b []byte, to netip.AddrPort) (err error) {
	if socket, ok := c.(*net.UDPConn); ok {
		_, err = socket.WriteToUDPAddrPort(b, to)
	} else {
		_, err = c.WriteTo(b, net.UDPAddrFromAddrPort(to))
	}
	return err
}
