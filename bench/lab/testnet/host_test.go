package testnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"
)

func twoHosts(t *testing.T) (client, server *Host) {
	s := NewSwitch(1)
	t.Cleanup(func() { _ = s.Close() })
	return s.Host(netip.MustParseAddr("192.0.2.1")), s.Host(netip.MustParseAddr("192.0.2.2"))
}

func TestTCPIsAConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b := newTCPConns(netip.MustParseAddrPort("192.0.2.1:1"), netip.MustParseAddrPort("192.0.2.2:2"))
		return a, b, func() { _, _ = a.Close(), b.Close() }, nil
	})
}

func TestHostTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := twoHosts(t)
		l, err := server.ListenTCP(80)
		require.NoError(t, err)
		_, err = server.ListenTCP(80)
		require.ErrorIs(t, err, ErrAddrInUse)
		accepted := make(chan net.Conn)
		go func() {
			c, _ := l.Accept()
			accepted <- c
		}()
		dialled, err := client.DialContext(t.Context(), "tcp", "192.0.2.2:80")
		require.NoError(t, err)
		other := <-accepted
		require.Equal(t, dialled.LocalAddr(), other.RemoteAddr())

		require.NoError(t, dialled.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := dialled.Write(make([]byte, TCPBufferBytes+1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "a write waits for the reader")
		require.Equal(t, TCPBufferBytes, n)
		require.NoError(t, dialled.Close())
		all, err := io.ReadAll(other)
		require.NoError(t, err)
		require.Len(t, all, n, "what was written before the close arrives")

		require.NoError(t, l.Close())
		_, err = client.DialContext(t.Context(), "tcp", "192.0.2.2:80")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestHostUDPHearsOnlyItsPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := twoHosts(t)
		c, err := client.DialContext(t.Context(), "udp", "192.0.2.2:53")
		require.NoError(t, err)
		for _, port := range []uint16{54, 53} {
			e, err := server.ListenUDP(port)
			require.NoError(t, err)
			_, err = e.WriteTo([]byte{byte(port)}, c.LocalAddr())
			require.NoError(t, err)
		}
		b := make([]byte, 1)
		_, err = c.Read(b)
		require.NoError(t, err)
		require.Equal(t, []byte{53}, b)
	})
}

// A switch may close while a host opens a port. The race detector checks this.
func TestSwitchClosesWhileAHostListens(t *testing.T) {
	for range 100 {
		s := NewSwitch(1)
		h, listens := s.Host(netip.MustParseAddr("192.0.2.1")), make(chan *Endpoint)
		go func() {
			e, _ := h.ListenUDP(0)
			listens <- e
		}()
		time.Sleep(time.Millisecond)
		require.NoError(t, s.Close())
		if e := <-listens; e != nil {
			_, _, err := e.ReadFrom(nil)
			require.ErrorIs(t, err, net.ErrClosed)
		}
	}
}
