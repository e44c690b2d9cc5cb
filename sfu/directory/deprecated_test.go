package directory

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// TestOverMeshnet runs two directories that have a network and no cluster.
func TestOverMeshnet(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca, err := meshnet.NewCA("test", time.Hour)
		require.NoError(t, err)
		ids := []mesh.NodeID{"a", "b"}
		var mu sync.Mutex
		addrs := map[mesh.NodeID]netip.AddrPort{}
		c := newTestMesh(t)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		log := slog.New(slog.DiscardHandler)
		for _, id := range ids {
			cert, key, err := ca.Issue(id, time.Hour)
			require.NoError(t, err)
			identity, err := meshnet.NewIdentity(ca.CertPEM(), cert, key)
			require.NoError(t, err)
			socket, err := testbubble.NewHost(t).ListenUDP(0)
			require.NoError(t, err)
			net, err := meshnet.New(meshnet.DefaultConfig(), identity, socket, log, prometheus.NewRegistry())
			require.NoError(t, err)
			net.SetResolver(func(id mesh.NodeID) (netip.AddrPort, bool) {
				mu.Lock()
				defer mu.Unlock()
				addr, ok := addrs[id]
				return addr, ok
			})
			mu.Lock()
			addrs[id] = net.LocalAddr()
			mu.Unlock()
			c.add(id).run(Deps{Net: OverMeshnet(net), Members: func() []mesh.NodeID { return ids }, Alive: func(mesh.NodeID) bool { return true }})
			wg.Go(func() { _ = net.Run(ctx) })
		}
		knows := func(n *node, id mesh.ParticipantID) func() bool {
			return func() bool {
				c.mu.Lock()
				defer c.mu.Unlock()
				_, ok := n.roster[id]
				return ok
			}
		}
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		require.Eventually(t, func() bool { _, ok := b.Lookup(call); return ok }, time.Minute, 5*time.Millisecond)
		hb := b.join("bob")
		require.Eventually(t, knows(a, "bob"), time.Minute, 5*time.Millisecond)
		require.Eventually(t, knows(b, "alice"), time.Minute, 5*time.Millisecond)
		hb.Data(mesh.DataMessage{Sender: "bob", Payload: []byte("hi")})
		require.Eventually(t, func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return len(a.data) == 1
		}, time.Minute, 5*time.Millisecond)
		hb.Remove("bob", 1)
		require.Eventually(t, func() bool { return !knows(a, "bob")() }, time.Minute, 5*time.Millisecond)
	})
}
