package cluster_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// listNode has a list of numbers, and a copy of that of the other node.
type listNode struct {
	*clustertest.Node
	feed *cluster.Feed[[]int]

	mu          sync.Mutex
	own, copied []int
	lost        int
}

func startList(m *clustertest.Mesh, id mesh.NodeID) *listNode {
	n := &listNode{Node: m.Add(id)}
	n.feed = cluster.NewFeed(n.Service("lists", cluster.Limits{RequestBytes: 1 << 20, AnswerBytes: 100, Parallel: 8}), "list", cluster.FeedConfig[[]int]{
		Messages: 100, Bytes: 1 << 20,
		Receive: func(_ context.Context, _ mesh.NodeID, m *[]int) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.copied = append(n.copied[:min((*m)[0], len(n.copied))], *m...)
		},
		Resync: func(peer mesh.NodeID) {
			n.mu.Lock()
			defer n.mu.Unlock()
			if len(n.own) > 0 {
				n.feed.Send(peer, &n.own)
			}
		},
		Lost: func(mesh.NodeID) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.copied, n.lost = nil, n.lost+1
		},
	})
	n.Start()
	return n
}

func (n *listNode) count(numbers int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for range numbers {
		n.feed.Send("b", &[]int{len(n.own)})
		n.own = append(n.own, len(n.own))
	}
}

func (n *listNode) state() (own, copied []int, lost int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.own), slices.Clone(n.copied), n.lost
}

func TestFeedKeepsACopyRight(t *testing.T) {
	cut := func(d time.Duration) func(*clustertest.Mesh, *listNode, *listNode) *listNode {
		return func(m *clustertest.Mesh, a, b *listNode) *listNode {
			a.Cut(b.Node)
			a.count(10)
			time.Sleep(d)
			m.Switch.Heal()
			return b
		}
	}
	for name, c := range map[string]struct {
		fault func(m *clustertest.Mesh, a, b *listNode) *listNode
		lost  int
	}{
		"a short cut": {cut(time.Second), 0},
		"a long cut":  {cut(time.Minute), 1},
		"an idle time": {func(_ *clustertest.Mesh, a, b *listNode) *listNode {
			time.Sleep(10 * time.Minute)
			a.count(10)
			return b
		}, 0},
		"too many messages": {func(_ *clustertest.Mesh, a, b *listNode) *listNode {
			a.count(1000)
			return b
		}, 1},
		"a restart of the receiver": {func(m *clustertest.Mesh, _, b *listNode) *listNode {
			b.Kill()
			return startList(m, "b")
		}, 0},
		"a cut that only the receiver notices": {func(m *clustertest.Mesh, a, b *listNode) *listNode {
			defer b.Watch("a")()
			a.Cut(b.Node)
			time.Sleep(5 * time.Second)
			m.Switch.Heal()
			return b
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := clustertest.New(t)
				m.Delay(oneWay)
				a, b := startList(m, "a"), startList(m, "b")
				time.Sleep(time.Second)
				a.count(10)
				require.Equal(t, 1, a.feed.Sync(t.Context(), []mesh.NodeID{"b"}, 1))
				_, copied, _ := b.state()
				require.Len(t, copied, 10)

				b = c.fault(m, a, b)
				time.Sleep(4 * time.Second)
				own, _, _ := a.state()
				_, copied, lost := b.state()
				require.Equal(t, own, copied)
				require.Equal(t, c.lost, lost)
			})
		})
	}
}
