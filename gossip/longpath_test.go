package gossip

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// memoryMesh is a mesh in memory with virtual time.
type memoryMesh struct {
	sw    *testnet.Switch
	nodes []*node
	hosts []netip.Addr
}

func runMesh(t *testing.T, profile string, link testnet.Link, names []mesh.NodeID, story func(*memoryMesh)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		o := &memoryMesh{sw: testnet.NewSwitch(1)}
		defer func() { _ = o.sw.Close() }()
		require.NoError(t, o.sw.SetDefault(link))
		ca := testCA(t)
		var nets, gossips sync.WaitGroup
		netCtx, stopNets := context.WithCancel(context.Background())
		defer func() {
			cancel()
			gossips.Wait()
			stopNets()
			nets.Wait()
			time.Sleep(time.Minute) // the last probe of memberlist ends
		}()
		for i, id := range names {
			addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), 7700)
			pc, err := o.sw.Listen(addr)
			require.NoError(t, err)
			cert, key, err := ca.Issue(id, time.Hour)
			require.NoError(t, err)
			identity, err := meshnet.NewIdentity(ca.CertPEM(), cert, key)
			require.NoError(t, err)
			n := &node{addr: addr}
			n.net, err = meshnet.New(meshnet.DefaultConfig(), identity, pc, slog.New(slog.DiscardHandler), nil)
			require.NoError(t, err)
			cfg := DefaultConfig()
			cfg.Profile, cfg.Seeds = profile, []string{"10.0.0.1:7700"}
			n.Gossip, err = New(cfg, n.net, info(id), slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			require.NoError(t, err)
			n.Subscribe(func(e Event) {
				n.mu.Lock()
				defer n.mu.Unlock()
				n.events = append(n.events, e)
			})
			nets.Go(func() { _ = n.net.Run(netCtx) })
			ctx, stop := context.WithCancel(ctx)
			n.stop = stop
			gossips.Go(func() { _ = n.Run(ctx) })
			o.nodes, o.hosts = append(o.nodes, n), append(o.hosts, addr.Addr())
		}
		story(o)
	})
}

func (o *memoryMesh) complete(names []mesh.NodeID) bool {
	return !slices.ContainsFunc(o.nodes, func(n *node) bool { return !slices.Equal(names, ids(n.Members())) })
}

// Round trips of 200 ms with 2 % loss are not taken for failures, in any profile.
func TestLongLossyPathIsNoFailure(t *testing.T) {
	names := []mesh.NodeID{"a", "b", "c"}
	for profile := range profiles {
		t.Run(profile, func(t *testing.T) {
			link := testnet.Link{Delay: 100 * time.Millisecond, Jitter: 10 * time.Millisecond, Loss: 0.02}
			runMesh(t, profile, link, names, func(o *memoryMesh) {
				time.Sleep(time.Minute)
				require.True(t, o.complete(names))
				for _, n := range o.nodes {
					for _, id := range names {
						require.False(t, n.seen(Failed, id)(), "%s at %s", id, n.net.NodeID())
					}
				}
				rtt, ok := o.nodes[0].RTT("b")
				require.True(t, ok)
				require.InDelta(t, 200, rtt.Milliseconds(), 25)
				rtt, ok = o.nodes[0].Distance("b", "c")
				require.True(t, ok)
				require.InDelta(t, 200, rtt.Milliseconds(), 100)
			})
		})
	}
}

// After a long partition the parts form one mesh again soon after it heals.
func TestPartitionHeals(t *testing.T) {
	names := []mesh.NodeID{"a", "b", "c", "d"}
	runMesh(t, ProfileLAN, testnet.Link{Delay: 20 * time.Millisecond}, names, func(o *memoryMesh) {
		time.Sleep(30 * time.Second)
		require.True(t, o.complete(names))
		o.sw.Partition(o.hosts[:2], o.hosts[2:])
		time.Sleep(3 * time.Minute)
		require.Equal(t, names[:2], ids(o.nodes[0].Members()))
		require.Equal(t, names[2:], ids(o.nodes[3].Members()))
		o.sw.Heal()
		time.Sleep(2 * time.Minute)
		require.True(t, o.complete(names))
	})
}

// A departure is not taken for a failure, and is known within seconds, also over a long lossy path.
func TestLeaveOverLongLossyPath(t *testing.T) {
	names := []mesh.NodeID{"a", "b", "c"}
	link := testnet.Link{Delay: 100 * time.Millisecond, Loss: 0.02}
	for profile := range profiles {
		t.Run(profile, func(t *testing.T) {
			runMesh(t, profile, link, names, func(o *memoryMesh) {
				time.Sleep(30 * time.Second)
				require.True(t, o.complete(names))
				o.nodes[2].stop()
				time.Sleep(3 * time.Second) // virtual time
				for _, n := range o.nodes[:2] {
					require.Equal(t, names[:2], ids(n.Members()))
					require.True(t, n.seen(Left, "c")())
					require.False(t, n.seen(Failed, "c")())
				}
			})
		})
	}
}
