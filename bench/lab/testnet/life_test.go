package testnet

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCrashedHostIsSilentAndFreesItsPorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSwitch(1)
		defer s.Close()
		server, client := s.Host(netip.MustParseAddr("127.0.1.1")), s.Host(netip.MustParseAddr("127.0.1.2"))
		socket, err := server.ListenUDP(80)
		require.NoError(t, err)
		l, err := server.ListenTCP(80)
		require.NoError(t, err)
		go l.Accept()
		conn, err := client.DialContext(t.Context(), "tcp", "127.0.1.1:80")
		require.NoError(t, err)

		server.Crash()
		_, err = conn.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		_, err = socket.WriteTo([]byte("x"), socket.LocalAddr())
		require.ErrorIs(t, err, net.ErrClosed)
		_, err = s.Host(server.Addr()).ListenTCP(80)
		require.NoError(t, err)
		_, err = server.DialContext(t.Context(), "tcp", "127.0.1.1:80")
		require.Error(t, err)
	})
}

func TestPausedHostReadsAfterItResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSwitch(1)
		defer s.Close()
		host := s.Host(netip.MustParseAddr("127.0.1.1"))
		paused, err := host.ListenUDP(80)
		require.NoError(t, err)
		other, err := s.Listen(netip.MustParseAddrPort("127.0.1.2:80"))
		require.NoError(t, err)

		host.Pause()
		began := time.Now()
		time.AfterFunc(time.Minute, host.Resume)
		other.WriteTo([]byte("in"), paused.LocalAddr())
		paused.WriteTo([]byte("out"), other.LocalAddr())
		_, _, err = paused.ReadFrom(make([]byte, 8))
		require.NoError(t, err)
		require.Equal(t, time.Minute, time.Since(began))
		require.Zero(t, s.LinkBytes(host.Addr(), other.addr.Addr()))
	})
}
