package test

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nameserver"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A third node has its address before it joins, although it knows only one seed. When it is gone, the other two still follow a change.
func TestPublicAddressWithAThirdNode(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		m := newNATMesh(t)
		m.start("us-east", testnet.NAT{Public: publicIP(1)})
		b := m.start("eu-west", testnet.NAT{Public: publicIP(2)})
		m.await(publicIP(1), publicIP(2))
		c := m.start("ap-south", testnet.NAT{Public: publicIP(3)})
		m.await(publicIP(1), publicIP(2), publicIP(3))
		require.False(t, c.gossip.Moved(), "it has joined with its private address")

		c.stop()
		m.nodes = m.nodes[:2]
		time.Sleep(followsWithin)
		testbubble.Switch(t).SetNAT(b.cfg.Host.Addr(), testnet.NAT{Public: publicIP(12)})
		changed := time.Now()
		m.await(publicIP(1), publicIP(12))
		require.Less(t, time.Since(changed), followsWithin)
	})
}

// DNS follows a node whose only IPv4 address is that of its mesh port. A name server needs real sockets, so it runs after the mesh, with what the
// other node has learnt.
func TestPublicAddressInDNS(t *testing.T) {
	t.Parallel()
	var moved mesh.NodeInfo
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		m := newNATMesh(t)
		a := m.start("us-east", testnet.NAT{Public: publicIP(1)})
		b := m.start("eu-west", testnet.NAT{Public: publicIP(2)}, func(cfg *node.Config) {
			cfg.Media.Addresses = []netip.Addr{netip.MustParseAddr("2001:db8::2")}
		})
		m.await(publicIP(1), publicIP(2))
		testbubble.Switch(t).SetNAT(b.cfg.Host.Addr(), testnet.NAT{Public: publicIP(12)})
		m.await(publicIP(1), publicIP(12))
		moved, _ = a.gossip.Lookup(b.cfg.ID)
	})

	cfg := nameserver.DefaultConfig()
	cfg.Listen, cfg.Zone = netip.MustParseAddrPort("127.0.0.1:0"), testZone
	edges := func() []geo.Edge { return []geo.Edge{{NodeInfo: moved, Healthy: true}} }
	nowhere := func(netip.Addr) (geo.Place, bool) { return geo.Place{}, false }
	server, err := nameserver.New(cfg, nameserver.Deps{Edges: edges, Place: nowhere}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	defer func() { stop(); require.NoError(t, <-ended) }()
	answer := ask(t, server.Addr(), "eu-west."+testZone+".", dns.TypeA).Answer
	require.Len(t, answer, 1)
	require.Equal(t, publicIP(12).String(), answer[0].(*dns.A).A.String())
}
