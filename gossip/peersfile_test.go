package gossip

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// All nodes were down and the only seed does not return: the others find each other by their stored members.
func TestMembersReconnectWithoutSeed(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca, dir := testCA(t), t.TempDir()
		seed := startNode(t, ca, "seed")
		run := func(id mesh.NodeID, at netip.AddrPort) *node {
			cfg := testConfig(seed.addr.String())
			cfg.PeersFile = filepath.Join(dir, string(id))
			return startWith(t, testNetworkAt(t, ca, id, at), cfg)
		}
		anywhere := netip.MustParseAddrPort("127.0.0.1:0")
		a, b := run("a", anywhere), run("b", anywhere)
		requireMembers(t, []mesh.NodeID{"a", "b", "seed"}, a, b, seed)
		for _, n := range []*node{a, b} {
			require.Empty(t, n.Missing(), "no members were stored")
			require.Eventually(t, func() bool {
				peers, err := readPeers(n.cfg.PeersFile, time.Now())
				return err == nil && len(peers) == 2
			}, patience, tick)
		}
		for _, n := range []*node{seed, a, b} {
			n.stop()
			n.kill()
		}
		a = run("a", a.addr)
		require.Len(t, a.Missing(), 2, "its mesh may still exist")
		b = run("b", b.addr)
		requireMembers(t, []mesh.NodeID{"a", "b"}, a, b)
		require.Empty(t, a.Missing(), "one has answered")
	})
}

// A node that returns with an empty disk and without seeds is found by the others, however soon. They may still consider it alive,
// or have received the announcement of its departure.
func TestMemberWithoutStateIsFound(t *testing.T) {
	for name, end := range map[string]func(*node){"killed": func(n *node) { n.kill() }, "stopped": func(n *node) { n.stop(); n.kill() }} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				ca := testCA(t)
				b := startNode(t, ca, "b")
				a := startNode(t, ca, "a", b.addr.String())
				requireMembers(t, []mesh.NodeID{"a", "b"}, a, b)
				end(b)
				again := startOn(t, testNetworkAt(t, ca, "b", b.addr))
				requireMembers(t, []mesh.NodeID{"a", "b"}, again, a)
			})
		})
	}
}

func TestMissingMembers(t *testing.T) {
	now := time.Now()
	path := filepath.Join(t.TempDir(), "peers.json")
	addr := netip.MustParseAddrPort("127.0.0.1:9")
	require.NoError(t, writePeers(path, []Peer{
		{Node: "a", Address: addr, Seen: now},
		{Node: "b", Address: addr, Seen: now.Add(-time.Hour)},
		{Node: "c", Address: addr, Seen: now.Add(-time.Minute)},
		{Node: "old", Address: addr, Seen: now.Add(-2 * storedFor)},
	}))
	ca := testCA(t)
	open := func(log *slog.Logger) *Gossip {
		cfg := testConfig()
		cfg.PeersFile = path
		g, err := New(cfg, testNetwork(t, ca, "a"), info("a"), log, prometheus.NewRegistry())
		require.NoError(t, err)
		return g
	}
	g := open(slog.New(slog.DiscardHandler))
	missing := g.Missing()
	require.Len(t, missing, 2, "without itself and members seen long ago")
	require.Equal(t, mesh.NodeID("c"), missing[0].Node)
	require.Len(t, g.Absent(), 2)

	require.NoError(t, os.Remove(path)) // as the status advises the operator
	require.Empty(t, g.Missing())
	require.Empty(t, g.Absent(), "and it is not restored")

	var text strings.Builder
	require.NoError(t, os.WriteFile(path, []byte(`{"peers": [{"node": "b", "addr`), 0o600))
	require.Empty(t, open(slog.New(slog.NewTextHandler(&text, nil))).Missing(), "a damaged file does not prevent the start")
	require.Contains(t, text.String(), path)
}
