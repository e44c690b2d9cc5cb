package webhook

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/testbubble"
	"github.com/meridian-sfu/meridian/internal/testnet"
)

// requests returns how many requests about webhooks a node has made of others.
func (n *hookNode) requests() (sum float64) {
	families, err := n.peer.Metrics.Gather()
	require.NoError(n.h.t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			if f.GetName() == "meridian_cluster_requests_total" && slices.Contains(labels, "webhook") && slices.Contains(labels, "out") {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func TestEventsDuringAClaimCauseNoSecondOne(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.net.Delay(20 * time.Millisecond)
		h.startAll("abcdef")
		a := h.nodes["a"]
		for i := range 3 {
			a.add("red", 1, i+1)
			time.Sleep(5 * time.Millisecond)
		}
		h.requireDelivered(3)
		require.EqualValues(t, 2, a.requests())
	})
}

func TestClaimedRoomDoesNotWaitForAFailedHome(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.startAll("abcdef")
		a := h.nodes["a"]
		a.add("red", 1, 1)
		time.Sleep(2 * claimLife)
		h.nodes[a.homes("red")[0]].kill()
		a.add("red", 1, 2)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, []int{1, 2}, h.app.all("red"))
	})
}

// The former owner takes its copies back from the distant home while that is handing them to the new owner.
func TestEventsThatWereTakenOverKeepACopy(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.startAll("abc")
		order := h.nodes["a"].cluster.Homes("red", 3)
		home, former, next := h.nodes[order[0]], h.nodes[order[1]], h.nodes[order[2]]
		for _, n := range []*hookNode{former, next} {
			require.NoError(t, h.net.Switch.SetPair(home.peer.Addr, n.peer.Addr, testnet.Link{Delay: 30 * time.Millisecond}))
		}
		require.NoError(t, h.net.Switch.SetPair(former.peer.Addr, next.peer.Addr, testnet.Link{Delay: time.Millisecond}))
		next.add("green", 1, 1) // It opens the connections.
		time.Sleep(time.Second)
		h.app.set(func() { h.app.down = true })
		former.add("red", 1, 1)
		time.Sleep(5 * time.Second)
		next.add("red", 2, 2)
		time.Sleep(5 * time.Second)
		require.Equal(t, []mesh.NodeID{home.id}, h.keepers())
		next.kill()
		h.requireDelivered(2)
	})
}

// The former owner goes on sending until the claim reaches it, which is after the home has handed over its copies.
func TestNewOwnerDoesNotGoBackBehindWhatTheFormerHasSent(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.net.Delay(40 * time.Millisecond)
		h.startAll("abcdefgh")
		former, next := h.bystanders()[0], h.bystanders()[1]
		for i := range 300 {
			former.add("red", 1, i+1)
		}
		time.Sleep(time.Second)
		next.add("red", 2, 301)
		time.Sleep(time.Minute)
		require.Equal(t, numbers(1, 301), h.app.events("red"))
	})
}
