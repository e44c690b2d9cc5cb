package raft

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// startOverQUIC runs a node over QUIC on an emulated network; gossip comes from m.
func startOverQUIC(t *testing.T, m *memMesh, sw *testnet.Switch, ca *meshnet.CA, id mesh.NodeID, ip string, boot bool) *testNode {
	t.Helper()
	cert, key, err := ca.Issue(id, time.Hour)
	require.NoError(t, err)
	ident, err := meshnet.NewIdentity(ca.CertPEM(), cert, key)
	require.NoError(t, err)
	addr := netip.AddrPortFrom(netip.MustParseAddr(ip), 7946)
	pc, err := sw.Listen(addr)
	require.NoError(t, err)
	network, err := meshnet.New(meshnet.DefaultConfig(), ident, pc, testLog(), prometheus.NewRegistry())
	require.NoError(t, err)
	network.SetResolver(func(want mesh.NodeID) (netip.AddrPort, bool) {
		for _, i := range m.seenBy(id) {
			if i.ID == want {
				return i.MeshAddr, true
			}
		}
		return netip.AddrPort{}, false
	})
	m.join(id, mesh.Region("r"+id))
	m.update(id, func(i *mesh.NodeInfo) { i.MeshAddr = addr })
	cfg := DefaultConfig()
	cfg.DataDir, cfg.Bootstrap = t.TempDir(), boot
	o, err := New(cfg, Deps{
		Net: OverMeshnet(network), Members: func() []mesh.NodeInfo { return m.seenBy(id) },
		Alive:           func(other mesh.NodeID) bool { return m.alive(id, other) },
		AnnounceCluster: func(c string) { m.update(id, func(i *mesh.NodeInfo) { i.RaftCluster = c }) },
	}, testLog().With("self", id), prometheus.NewRegistry())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	n := &testNode{Ownership: o, mesh: m, id: id, cancel: cancel, done: make(chan struct{}), hist: newHistory()}
	o.Watch(n.hist.note)
	netDone := make(chan error, 1)
	netCtx, netCancel := context.WithCancel(context.Background())
	go func() { netDone <- network.Run(netCtx) }()
	go func() {
		defer close(n.done)
		n.err = o.Run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-n.done
		netCancel()
		require.NoError(t, <-netDone)
	})
	return n
}

// Five voters, 125 ms apart with 1 % packet loss, in virtual time: the group keeps its leader, and replaces one that is lost.
func TestGroupOverLongLossyPaths(t *testing.T) {
	testneed.WithoutRace(t)
	var leaders, owners []time.Duration
	for seed := range seeds(3) {
		synctest.Test(t, func(t *testing.T) {
			leader, owner := loseLeader(t, seed)
			leaders, owners = append(leaders, leader), append(owners, owner)
		})
	}
	for what, times := range map[string][]time.Duration{"leader": leaders, "owner": owners} {
		slices.Sort(times)
		t.Logf("new %s in %d runs: p50 %v, p95 %v, at most %v", what, len(times), times[len(times)/2], times[len(times)*95/100], times[len(times)-1])
	}
	require.Less(t, leaders[0], time.Second, "without lost packets the succession takes less than Raft's own election can")
}

// loseLeader returns the times from the loss of a leader until another one leads, and until the lost one's room has a new owner.
func loseLeader(t *testing.T, seed uint64) (newLeader, newOwner time.Duration) {
	sw := testnet.NewSwitch(seed)
	t.Cleanup(func() { _ = sw.Close() })
	require.NoError(t, sw.SetDefault(testnet.Link{Delay: 125 * time.Millisecond, Loss: 0.01}))
	ca, err := meshnet.NewCA("ocean", time.Hour)
	require.NoError(t, err)
	m := newMemMesh()
	var nodes []*testNode
	host := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)}) }
	for i, id := range []mesh.NodeID{"a", "b", "c", "d", "e"} {
		nodes = append(nodes, startOverQUIC(t, m, sw, ca, id, host(i).String(), i == 0))
	}
	for _, n := range nodes {
		eventually(t, "five voters", func() bool { return len(n.Status().Voters) == 5 && n.isAttached() })
	}
	leader, rest := leaderOf(t, nodes)
	var e Entry
	for range 5 {
		e, _, err = rest[0].Claim(ctx10(t), "room", "RM_1", leader.id, time.Now(), "")
		require.NoError(t, err)
		time.Sleep(time.Second + time.Duration(seed*37%300)*time.Millisecond)
	}

	leader, rest = leaderOf(t, nodes)
	i := slices.Index(nodes, leader)
	for j := range nodes {
		if j != i {
			sw.Block(host(i), host(j))
			sw.Block(host(j), host(i))
		}
	}
	m.leave(leader.id)
	lost := time.Now()
	for !slices.ContainsFunc(rest, func(n *testNode) bool { return n.Status().Role == RoleLeader }) {
		time.Sleep(10 * time.Millisecond)
	}
	newLeader = time.Since(lost)
	next, err := rest[0].Reassign(ctx10(t), "room", e.Epoch, rest[0].id)
	require.NoError(t, err)
	newOwner = time.Since(lost)
	require.Greater(t, next.Epoch, e.Epoch)
	checkHistories(t, nodes...)
	return newLeader, newOwner
}

// A leader that one voter cannot hear keeps its role and its term.
func TestOneVoterCannotDeposeTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemMesh()
		leader, rest := leaderOf(t, startThree(t, m, t.TempDir()))
		term := leader.Status().Term
		resume := m.hold(func(a, b mesh.NodeID) bool {
			return a == leader.id && b == rest[0].id || b == leader.id && a == rest[0].id
		})
		time.Sleep(10 * time.Second)
		resume()
		require.Equal(t, RoleLeader, leader.Status().Role)
		require.Equal(t, term, leader.Status().Term)
	})
}

func TestSuccessor(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		reports map[mesh.NodeID]silence
		voters  int
		want    mesh.NodeID
	}{
		"equal logs":         {map[mesh.NodeID]silence{"a": {7, 10, now}, "b": {7, 10, now}}, 3, "a"},
		"a longer log":       {map[mesh.NodeID]silence{"a": {7, 10, now}, "b": {7, 11, now}}, 3, "b"},
		"one still hears it": {map[mesh.NodeID]silence{"a": {7, 10, now}}, 3, ""},
		"an old report":      {map[mesh.NodeID]silence{"a": {7, 10, now}, "b": {7, 10, now.Add(-time.Second)}}, 3, ""},
		"another term":       {map[mesh.NodeID]silence{"a": {7, 10, now}, "b": {6, 10, now}}, 3, ""},
		"no majority":        {map[mesh.NodeID]silence{"a": {7, 10, now}, "b": {7, 10, now}}, 5, ""},
	} {
		s := silences{by: c.reports}
		require.Equal(t, c.want, s.successor([]mesh.NodeID{"a", "b"}, c.voters, 7, now), name)
	}
}
