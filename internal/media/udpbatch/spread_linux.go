//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"errors"
	"fmt"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Spread makes c the first of n sockets that read its address, and opens n quiet sockets for writing. All packets of a sender
// arrive at the same socket. Go's poller watches the sockets for reading, so they suit readers that never pause. c can still
// send, and Close leaves it open. prepare is called with the file descriptor of each new socket, to set its options. If the system
// does not support this, Spread returns an error, and c must be used alone.
func Spread(c *net.UDPConn, n int, prepare func(fd int)) (*Quiet, error) {
	local, ok := c.LocalAddr().(*net.UDPAddr)
	if !ok || !share(c) {
		return nil, fmt.Errorf("spread sockets: the system does not share %s", c.LocalAddr())
	}
	q := &Quiet{}
	if err := q.spread(c, local, n, prepare); err != nil {
		_ = q.Close()
		return nil, fmt.Errorf("spread sockets at %s: %w", local, err)
	}
	return q, nil
}

func (q *Quiet) spread(first *net.UDPConn, at *net.UDPAddr, n int, prepare func(fd int)) error {
	for i := range n {
		c := first
		if i > 0 {
			var err error
			if c, err = listenShared(at.AddrPort()); err != nil {
				return err
			}
			q.files = append(q.files, c)
			if err := control(c, prepare); err != nil {
				return err
			}
			if domainOf(c) != domainOf(first) { // the system would put them into different groups
				return errors.New("the socket is for IPv4 only, but listens on all addresses")
			}
		}
		r, err := newReader(c)
		if err != nil {
			return err
		}
		q.Readers = append(q.Readers, r)
	}
	if err := steer(first, bySender(0, n)); err != nil { // before the writers exist, so that none of them ever gets a packet
		return err
	}
	for range n {
		if err := q.addWriter(at, 0, prepare); err != nil {
			return err
		}
	}
	return nil
}

// control calls f with the file descriptor of a socket.
func control(c syscall.Conn, f func(fd int)) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { f(int(fd)) })
}

// domainOf returns the address family of a socket, or 0 if it is closed.
func domainOf(c syscall.Conn) (domain int) {
	_ = control(c, func(fd int) { domain, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN) })
	return domain
}
