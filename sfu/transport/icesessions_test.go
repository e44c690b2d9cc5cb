package transport

import (
	"net/netip"
	"testing"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// Each offered address has a local one, at which its packets arrive: itself, or another one behind a NAT. A client that
// is checked on all of them has as many paths, and gets each response on the path of the request (RFC 8445 §7.3.1.4).
func TestOfferedAddressesHavePathsOfTheirOwn(t *testing.T) {
	at := netip.MustParseAddr
	socket, client := newTestSocket(t), loopback(t)
	x, from := socket.sessions, netip.MustParseAddrPort(client.LocalAddr().String())
	inner, public, other := at("10.0.0.1"), at("203.0.113.1"), at("203.0.113.2")
	to, conns := NewConn(noMedia{}, nil), map[netip.Addr]*muxConn{}
	for _, a := range []netip.Addr{public, inner, other, at("2001:db8::1")} {
		conns[a] = x.newConn("ours", a, 7882, to)
	}
	ask := func(local netip.Addr) *muxConn {
		check := stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername("ours:theirs"))
		socket.receive(udpbatch.Run{From: from, At: local, Data: check.Raw, Segment: len(check.Raw)}, 0)
		for _, c := range conns {
			if l, ok := c.pop(); ok {
				l.packet.Release()
				_, moved, err := c.pathTo(from, true)
				require.NoError(t, err)
				require.False(t, moved)
				return c
			}
		}
		return nil
	}
	eth0, eth1 := at("172.16.0.5"), at("172.16.0.6")
	for range 2 {
		require.Same(t, conns[inner], ask(inner), "offered as it is")
		require.Same(t, conns[public], ask(eth0))
		require.Same(t, conns[other], ask(eth1))
		require.Same(t, conns[at("2001:db8::1")], ask(at("fd00::1")))
	}
	for offered, local := range map[netip.Addr]netip.Addr{inner: inner, public: eth0, other: eth1} {
		p, ok := x.path("ours", offered, from)
		require.True(t, ok)
		require.Equal(t, addressPair{local, from}, p.addressPair)
	}
	require.Nil(t, x.conn("theirs", inner))

	// The packets for one address arrive at another local one, as when a floating IP address moves.
	c := conns[public]
	c.lastRead = Path{socket, addressPair{at("172.16.0.7"), from}}
	_, moved, err := c.pathTo(from, true)
	require.NoError(t, err)
	require.True(t, moved)
	p, _ := x.path("ours", public, from)
	require.Equal(t, at("172.16.0.7"), p.local)

	for _, c := range conns {
		require.NoError(t, c.Close())
	}
	to.ReleasePaths()
	require.Zero(t, socket.byClient.len())
	require.Empty(t, x.byName)
}
