package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// incoming counts the flows from one node to each of the others, by source. Standby flows do not count.
func incoming(from *testNode, to ...*testNode) map[mesh.SourceID]int {
	copies := map[mesh.SourceID]int{}
	for _, n := range to {
		for _, l := range n.cascade.Links() {
			if l.Peer != from.cfg.ID {
				continue
			}
			for _, f := range l.Flows {
				if f.Direction == "in" && f.Encodings != 0 {
					copies[f.Source]++
				}
			}
		}
	}
	return copies
}

// oneCopyEach waits until each of two sources arrives once from a node at the others.
func oneCopyEach(t *testing.T, from *testNode, to ...*testNode) {
	t.Helper()
	require.Eventually(t, func() bool {
		copies := incoming(from, to...)
		for _, c := range copies {
			if c != 1 {
				return false
			}
		}
		return len(copies) == 2
	}, patience(t), 20*time.Millisecond, "one copy of each source: %v", incoming(from, to...))
}

// gatewayOf returns the gateway among two nodes of a region, and the other node.
func gatewayOf(t *testing.T, source mesh.SourceID, a, b *testNode) (gateway, other *testNode) {
	t.Helper()
	id, ok := a.upstreams.Snapshot().Gateway(source, a.cfg.Region)
	require.True(t, ok)
	if id == a.cfg.ID {
		return a, b
	}
	return b, a
}

func sourceOfKind(n *testNode, kind string) (id mesh.SourceID) {
	for _, r := range n.rooms.All() {
		r.View(func(state *room.Room) {
			for p := range state.All() {
				for _, s := range p.Sources {
					if p.Node == n.cfg.ID && (s.Kind == mesh.Audio) == (kind == "audio") {
						id = s.ID
					}
				}
			}
		})
	}
	return id
}

// Two nodes of a region have subscribers to one source: only one copy is sent to the region. Then the gateway fails.
func TestRegionGateway(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "eu-west")
		us, eu := nodes[0], nodes[1:]
		alice := join(t, us, "call", "alice", personOptions{})
		people := map[mesh.NodeID]*person{}
		for _, n := range eu {
			people[n.cfg.ID] = join(t, n, "call", "bob-"+string(n.cfg.ID), personOptions{silent: true})
		}
		for _, p := range people {
			p.gets(t, alice)
		}
		oneCopyEach(t, us, eu...)

		gone, left := gatewayOf(t, sourceOfKind(us, "video"), eu[0], eu[1])
		gone.cut(t, us, left)
		people[left.cfg.ID].gets(t, alice)
		oneCopyEach(t, us, left)
	})
}

// The gateway has no subscribers, and the room is not open on it.
func TestGatewayWithoutSubscribers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "eu-west")
		us, eu := nodes[0], nodes[1:]
		alice := join(t, us, "call", "alice", personOptions{})
		require.Eventually(t, func() bool { return sourceOfKind(us, "video") != "" }, patience(t), 10*time.Millisecond)
		gateway, other := gatewayOf(t, sourceOfKind(us, "video"), eu[0], eu[1])
		bob := join(t, other, "call", "bob", personOptions{silent: true})
		bob.gets(t, alice)
		require.Eventually(t, func() bool { return incoming(gateway, other)[sourceOfKind(us, "video")] == 1 }, patience(t), 20*time.Millisecond)
		oneCopyEach(t, us, eu...)
		require.Nil(t, gateway.rooms.Find("call"))

		bob.Disconnect()
		for _, n := range nodes {
			require.Eventually(t, func() bool { return flows(n) == 0 }, patience(t), 20*time.Millisecond, "%s lets go", n.cfg.ID)
		}
		require.Eventually(t, func() bool {
			return gateway.upstreams.Sources() == 0
		}, patience(t), 20*time.Millisecond)
	})
}

// When the direct link fails, the media takes a route through a third region, and returns to the direct link when it works again.
func TestDetourAroundADeadLink(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		us, eu, ap := nodes[0], nodes[1], nodes[2]
		alice := join(t, us, "call", "alice", personOptions{})
		bob := join(t, eu, "call", "bob", personOptions{silent: true})
		bob.gets(t, alice)
		oneCopyEach(t, us, eu)
		require.Eventually(t, func() bool {
			_, known := eu.gossip.Distance(us.cfg.ID, ap.cfg.ID)
			return known
		}, patience(t), 20*time.Millisecond)

		us.cut(t, eu)
		bob.gets(t, alice)
		oneCopyEach(t, us, ap)
		oneCopyEach(t, ap, eu)

		us.mend(t, eu)
		video := sourceOfKind(us, "video")
		require.Eventually(t, func() bool { return incoming(ap, eu)[video] == 0 }, patience(t), 20*time.Millisecond, "only the duplicate of the audio still uses the detour")
		oneCopyEach(t, us, eu)
		bob.gets(t, alice)
	})
}
