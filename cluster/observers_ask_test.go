package cluster_test

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestMemberIsAskedWhileSeedsAreResolved(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		start := func(id mesh.NodeID, public netip.Addr) *cluster.Observers {
			n := m.Add(id)
			m.Switch.SetNAT(n.Addr, testnet.NAT{Public: public})
			o := cluster.NewObservers(n.Cluster, cluster.ObserverDeps{
				Net: n.Net.Network, Absent: func() []cluster.Contact { return nil }, Called: func() {},
				Seeds: func(ctx context.Context) []netip.AddrPort { <-ctx.Done(); return nil },
			})
			n.Start()
			m.Describe(id, func(info *mesh.NodeInfo) { info.MeshAddr = netip.AddrPortFrom(public, info.MeshAddr.Port()) })
			return o
		}
		public := netip.MustParseAddr("203.0.113.1")
		a := start("a", public)
		start("b", netip.MustParseAddr("203.0.113.2"))
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		seen, only := a.Ask(ctx)
		require.Equal(t, []cluster.Observation{{Node: "b", Seen: public}}, seen)
		require.True(t, only)
	})
}
