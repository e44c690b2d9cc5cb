package rawtcp

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// maxCallBytes keeps a call short, because the goroutine cannot be preempted during it.
const maxCallBytes = 64 << 10

// conn behaves like its TCPConn, also in its errors.
type conn struct {
	*net.TCPConn
	raw syscall.RawConn
}

func wrap(c *net.TCPConn) net.Conn {
	raw, err := c.SyscallConn()
	if err != nil {
		return c
	}
	return &conn{c, raw}
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (n int, err error) {
	if len(b) == 0 {
		return 0, nil
	}
	var errno syscall.Errno
	err = c.raw.Read(func(fd uintptr) bool {
		n, errno = call(syscall.SYS_READ, fd, b)
		return errno != syscall.EAGAIN
	})
	if err == nil && errno == 0 && n == 0 {
		return 0, io.EOF
	}
	return n, c.opError("read", err, errno)
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (n int, err error) {
	var errno syscall.Errno
	err = c.raw.Write(func(fd uintptr) bool {
		for errno = 0; n < len(b) && errno == 0; {
			var sent int
			sent, errno = call(syscall.SYS_WRITE, fd, b[n:])
			n += sent
		}
		return errno != syscall.EAGAIN
	})
	return n, c.opError("write", err, errno)
}

// call reads into b or writes it. b is not empty.
func call(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(min(len(b), maxCallBytes)))
		switch errno {
		case 0:
			return int(n), 0
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}

// opError returns the error of the poller, or else that of the system call, in the form of package net.
func (c *conn) opError(op string, err error, errno syscall.Errno) error {
	switch poller, failed := errors.AsType[*net.OpError](err); {
	case failed:
		err = poller.Err
	case errno != 0:
		err = os.NewSyscallError(op, errno)
	case err == nil:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}
