package transport

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const patience = testneed.Patience

func loopback(t testing.TB) *net.UDPConn {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func newTestSocket(t testing.TB) *Socket {
	t.Helper()
	s, err := NewSocket(loopback(t))
	require.NoError(t, err)
	s.sessions = newICESessions(func(_ netip.Addr, to netip.AddrPort) (Path, error) { return Path{s, addressPair{client: to}}, nil })
	return s
}

// A write waits for a full socket for a bounded time. Then its packets are dropped, as on any path.
func TestFullSocketDropsPackets(t *testing.T) {
	s, client := newTestSocket(t), netip.MustParseAddrPort("127.0.0.1:9")
	require.NoError(t, s.group[0].SetWriteDeadline(time.Unix(1, 0)))
	c := s.sessions.newConn("us", s.local(netip.Addr{}), 0, NewConn(noMedia{}, nil))
	for _, write := range []func([]byte) (int, error){
		func(b []byte) (int, error) { return c.WriteToAddrPort(b, client) },
		func(b []byte) (int, error) { return c.WriteTo(b, net.UDPAddrFromAddrPort(client)) },
	} {
		n, err := write([]byte{1, 2, 3})
		require.NoError(t, err)
		require.Equal(t, 3, n)
	}
	require.NoError(t, s.group[0].Close())
	_, err := s.send([]byte{1}, addressPair{client: client})
	require.ErrorIs(t, err, net.ErrClosed)
}

// noMedia leaves every packet to Pion.
type noMedia struct{}

func (noMedia) Receive([]byte, time.Duration) bool { return false }
