package udpbatch

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// share allows other sockets of the same user to use c's address, and reports whether that is supported.
func share(c *net.UDPConn) bool {
	raw, err := c.SyscallConn()
	return err == nil && setShared(raw) == nil
}

func setShared(raw syscall.RawConn) error {
	var failed error
	err := raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	})
	return errors.Join(err, failed)
}

func listenShared(at netip.AddrPort) (*net.UDPConn, error) {
	l := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error { return setShared(raw) }}
	c, err := l.ListenPacket(context.Background(), "udp", at.String())
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil //nolint:forcetypeassert // what "udp" is
}
