package gossip

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

var (
	formerAddr  = netip.MustParseAddrPort("203.0.113.1:7946")
	presentAddr = netip.MustParseAddrPort("203.0.113.2:7946")
	insideAddr  = netip.MustParseAddrPort("10.0.0.1:7946")
)

// startBehindNAT starts the nodes a and b, and c at formerAddr. start starts c again.
func startBehindNAT(t *testing.T) (a, b, c *node, start func(netip.AddrPort) *node) {
	ca := testCA(t)
	a = startOn(t, testNetworkAt(t, ca, "a", netip.MustParseAddrPort("192.0.2.1:7946")))
	b = startOn(t, testNetworkAt(t, ca, "b", netip.MustParseAddrPort("192.0.2.2:7946")), a.addr.String())
	start = func(at netip.AddrPort) *node {
		testbubble.Switch(t).SetNAT(insideAddr.Addr(), testnet.NAT{Public: at.Addr()})
		cfg := testConfig(a.addr.String())
		cfg.Advertise = at
		return startWith(t, testNetworkAt(t, ca, "c", insideAddr), cfg)
	}
	c = start(formerAddr)
	requireMembers(t, []mesh.NodeID{"a", "b", "c"}, a, b, c)
	return a, b, c, start
}

func requireAt(t *testing.T, id mesh.NodeID, want netip.AddrPort, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		require.Eventually(t, func() bool { at, _ := n.Resolve(id); return at == want }, patience, tick)
	}
}

// A member that has moved is found at its new address, and does not fail once it is settled there.
// A later process at its new address replaces it, although packets for the former process arrive there.
func TestMemberMoves(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		a, b, c, start := startBehindNAT(t)
		require.False(t, c.Moved())
		require.Error(t, c.Move(netip.AddrPort{}))
		testbubble.Switch(t).SetNAT(insideAddr.Addr(), testnet.NAT{Public: presentAddr.Addr()})
		require.NoError(t, c.Move(presentAddr))
		c.net.Moved()
		require.True(t, c.Moved())
		requireAt(t, "c", presentAddr, a, b)
		time.Sleep(15 * time.Second)
		failures := a.logged.Count("mesh member failed")
		time.Sleep(15 * time.Second)
		requireAt(t, "c", presentAddr, a, b)
		require.Equal(t, failures, a.logged.Count("mesh member failed"))

		c.kill()
		c.stop()
		c = start(presentAddr)
		c.UpdateSelf(func(self *mesh.NodeInfo) { self.Version = "restarted" })
		for _, n := range []*node{a, b} {
			require.Eventually(t, func() bool { m, _ := n.Lookup("c"); return m.Version == "restarted" }, patience, tick)
		}
	})
}

// An announced address at which the member does not answer is not used, and gets few packets.
func TestFalseMoveIsIgnored(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		a, b, c, _ := startBehindNAT(t)
		require.NoError(t, c.Move(presentAddr))
		time.Sleep(time.Minute)
		requireAt(t, "c", formerAddr, a, b)
		require.False(t, a.seen(Failed, "c")())
		require.Equal(t, 1, a.logged.Count("does not answer at the new address"))
		require.Less(t, testbubble.Switch(t).LinkStats(a.addr.Addr(), presentAddr.Addr()).Unreachable, uint64(100))
	})
}

func FuzzForwarded(f *testing.F) {
	f.Add(append(appendForwarded(nil, formerAddr), 1, 2))
	f.Add([]byte{forwardedType})
	f.Fuzz(func(t *testing.T, b []byte) {
		require.LessOrEqual(t, len(unwrapForwarded(b, formerAddr)), len(b))
		wrapped := append(appendForwarded(nil, formerAddr), b...)
		require.Equal(t, string(b), string(unwrapForwarded(wrapped, formerAddr)))
		require.Empty(t, unwrapForwarded(wrapped, presentAddr))
	})
}
