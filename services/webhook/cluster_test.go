package webhook

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// bystanders returns the nodes that are none of the first homes of the room "red".
func (h *hooks) bystanders() (nodes []*hookNode) {
	for _, id := range h.nodes["a"].cluster.Homes("red", len(h.nodes))[3:] {
		nodes = append(nodes, h.nodes[id])
	}
	return nodes
}

func TestNewRoomIsClaimedFromTwoNodes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.startAll("abcdefghijkl")
		h.nodes["a"].add("red", 1, 1)
		time.Sleep(time.Second)
		require.Equal(t, []int{1}, h.app.all("red"))
		asked := 0
		for _, n := range h.nodes {
			n.mu.Lock()
			asked += len(n.claims.claimants.of("red"))
			n.mu.Unlock()
		}
		require.Equal(t, 2, asked)
		require.Empty(t, h.keepers())
	})
}

// The homes have no copy of an event that is being sent for the first time, but they know its node, also after they have changed.
func TestNewOwnerWaitsForAnEventThatHasNoCopy(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.startAll("abc")
		a, b := h.nodes["a"], h.nodes["b"]
		a.add("red", 1, 1)
		h.startAll("defghijklmnopqrs")
		require.Subset(t, h.bystanders(), []*hookNode{a, b})
		a.mu.Lock()
		a.cfg.CopyAfter = time.Hour
		a.mu.Unlock()
		h.mu.Lock()
		a.cutOff = true
		h.mu.Unlock()
		a.add("red", 1, 2)
		time.Sleep(time.Second)
		require.Empty(t, h.keepers())
		b.add("red", 2, 3)
		h.requireDelivered(3)
	})
}

func TestCopiesMoveWithTheHomes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.startAll("ab")
		a := h.nodes["a"]
		for i := range 5 {
			a.add("red", 1, i+1)
		}
		time.Sleep(time.Second)
		h.startAll("cdefghij")
		require.Equal(t, a.homes("red", "")[:1], h.keepers())

		first := h.nodes[h.keepers()[0]]
		first.kill()
		h.start(first.id, t.TempDir())
		time.Sleep(3 * time.Second)
		require.Equal(t, []mesh.NodeID{first.id}, h.keepers(), "a home that has lost its disk gets them again")

		h.nodes[first.id].kill()
		h.net.Unlist(first.id)
		time.Sleep(3 * time.Second)
		require.Equal(t, a.homes("red", "")[:1], h.keepers())
		a.kill()
		h.requireDelivered(5)
	})
}

func TestNodeThatReturnsNeitherLosesNorRepeatsEvents(t *testing.T) {
	for _, then := range []string{"adopted", "claimed", "claimed and delivered"} {
		t.Run(then, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				h := newHooks(t)
				h.app.down = true
				h.net.Delay(100 * time.Millisecond)
				h.startAll("abcdefgh")
				a, b := h.bystanders()[0], h.bystanders()[1]
				for i := range 5 {
					a.add("red", 1, i+1)
				}
				time.Sleep(3 * time.Second)
				dir, last := a.kill(), 5
				time.Sleep(5 * time.Second)
				if then != "adopted" {
					last++
					b.add("red", 2, last)
				}
				h.app.set(func() { h.app.down = then != "claimed and delivered" })
				time.Sleep(time.Minute)
				h.start(a.id, dir)
				time.Sleep(10 * time.Second)
				h.requireDelivered(last)
			})
		})
	}
}

func TestHomeThatStallsGetsNoCopies(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.startAll("ab")
		stalling := h.net.Add("s")
		s := stalling.Service("webhook", cluster.Limits{RequestBytes: maxMessageBytes, AnswerBytes: maxMessageBytes, Parallel: 16})
		cluster.NewFeed(s, "copies", cluster.FeedConfig[pb.Exchange]{
			Messages: 1, Bytes: 1, Receive: func(ctx context.Context, _ mesh.NodeID, _ *pb.Exchange) { <-ctx.Done() },
		})
		stalling.Start()
		time.Sleep(time.Second)
		a := h.nodes["a"]
		for i := range 20 {
			a.add(fmt.Sprint("room", i), 1, 1)
		}
		time.Sleep(time.Second)
		copies := h.nodes["b"].Status()[0].Copies
		require.True(t, copies > 0 && copies < 20, "the %d copies of other homes do not wait", copies)
		time.Sleep(2 * exchangeTimeout)
		require.Equal(t, 20, h.nodes["b"].Status()[0].Copies)
	})
}

func TestOtherNodesCannotFillTheQueueWithNonsense(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.startAll("ab")
		a := h.nodes["a"]
		a.add("red", 5, 1)
		time.Sleep(time.Second)
		a.mu.Lock()
		key := a.receivers[""][0].eldest().key
		a.mu.Unlock()
		answer, err := h.nodes["b"].exchange.Call(t.Context(), "a", &pb.Exchange{
			Keep:     []*pb.Event{{}, {Key: "b-1", Url: hookURL, At: &pb.Room{Name: "red"}, Body: []byte("{")}, {Key: "b-2", Url: "https://other.example.org"}},
			Claim:    []*pb.Room{{Name: "red", Epoch: 4}, {}},
			Released: []string{key},
		})
		require.NoError(t, err)
		require.Empty(t, answer.GetEvents(), "the claim has an old epoch")
		require.Equal(t, []int{1, 0}, []int{a.Status()[0].Waiting, a.Status()[0].Copies})
		h.requireDelivered(1)
	})
}

func TestClaimantsHaveABound(t *testing.T) {
	var c claimants
	for i := range 3 * maxKnown {
		c.add(mesh.RoomName(fmt.Sprint(i)), claimant{"a", 1})
		c.add("red", claimant{mesh.NodeID(fmt.Sprint(i % 10)), 1})
	}
	require.LessOrEqual(t, len(c.recent)+len(c.former), 2*maxKnown)
	require.Equal(t, []claimant{{"6", 1}, {"7", 1}, {"8", 1}, {"9", 1}}, c.of("red"))
}

// Copies are on their way to both homes at once, as when the first has been silent for a moment. Each confirmation releases the other copy.
func TestCrossingCopiesLeaveOne(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.net.Delay(50 * time.Millisecond)
		h.startAll("abc")
		a := h.nodes["a"]
		a.Add(redEvent(1, 1))
		a.mu.Lock()
		for _, e := range a.events {
			a.post(e, "b")
			a.post(e, "c")
		}
		a.mu.Unlock()
		time.Sleep(5 * time.Second)
		require.Equal(t, 1, h.nodes["b"].Status()[0].Copies+h.nodes["c"].Status()[0].Copies)
	})
}

// Other nodes learn of a change as soon as its event is added, and so none of them announces it again.
func TestEventOutlivesANodeThatFailsRightAfterIt(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.net.Delay(10 * time.Millisecond)
		h.startAll("abc")
		h.nodes["a"].add("red", 1, 1)
		time.Sleep(time.Second)
		h.nodes["a"].add("red", 1, 2)
		time.Sleep(11 * time.Millisecond)
		h.nodes["a"].kill()
		h.requireDelivered(2)
	})
}
