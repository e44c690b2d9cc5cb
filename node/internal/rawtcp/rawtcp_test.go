package rawtcp

import (
	"net"
	"testing"

	"golang.org/x/net/nettest"
)

// Connections keep the whole contract of net.Conn: data, the end of it, deadlines, and closing during a call.
func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (accepted, dialled net.Conn, stop func(), err error) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, nil, nil, err
		}
		defer l.Close()
		if dialled, err = net.Dial("tcp", l.Addr().String()); err != nil {
			return nil, nil, nil, err
		}
		if accepted, err = Listen(l).Accept(); err != nil {
			return nil, nil, nil, err
		}
		dialled = wrap(dialled.(*net.TCPConn))
		return accepted, dialled, func() { accepted.Close(); dialled.Close() }, nil
	})
}
