// Package rawtcp reads and writes TCP connections by system calls that Go's scheduler is not told of.
//
// A regular system call on an otherwise idle process wakes the runtime's monitor thread, which then polls every 20 µs for a millisecond
// (runtime/proc.go: entersyscall, sysmon). Every client pings once a second, so the monitor would never rest. Raw calls are safe here because
// the sockets never block: goroutines still wait in Go's poller, with its deadlines.
//
// # Entry points
//
// Listen.
//
// # Goroutines
//
// None.
//
// # Limits
//
// Linux only; elsewhere connections stay as they are. A call moves at most maxCallBytes.
package rawtcp

import "net"

// Listen returns a listener whose TCP connections use raw system calls.
func Listen(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if tcp, ok := c.(*net.TCPConn); ok {
		return wrap(tcp), err
	}
	return c, err
}
