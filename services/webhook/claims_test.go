package webhook

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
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
		h.nodes[a.homes("red", "")[0]].kill()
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

// startStalling adds a node that is alive, and answers no claim.
func (h *hooks) startStalling(id mesh.NodeID) {
	n := h.net.Add(id)
	s := n.Service("webhook", cluster.Limits{RequestBytes: maxMessageBytes, AnswerBytes: maxMessageBytes, Parallel: 16})
	cluster.NewMethod(s, "exchange", time.Hour, func(ctx context.Context, _ mesh.NodeID, _ *pb.Exchange) (*pb.Answer, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	cluster.NewFeed(s, "copies", cluster.FeedConfig[pb.Exchange]{Messages: 1, Bytes: 1, Receive: func(context.Context, mesh.NodeID, *pb.Exchange) {}})
	n.Start()
	time.Sleep(time.Second)
}

func TestHomeThatStallsDelaysNoOtherRoom(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.startAll("abcde")
		h.startStalling("s")
		a := h.nodes["a"]
		rooms := map[bool][]string{}
		for i := range 40 {
			name := fmt.Sprint("room", i)
			stalls := slices.Contains(a.homes(mesh.RoomName(name), ""), "s")
			rooms[stalls] = append(rooms[stalls], name)
		}
		requirePrompt := func(names []string) {
			for _, name := range names {
				a.add(name, 1, 1)
				time.Sleep(100 * time.Millisecond)
				require.Equal(t, []int{1}, h.app.all(name), name)
			}
		}
		a.add(rooms[true][0], 1, 1)
		requirePrompt(rooms[false])
		time.Sleep(exchangeTimeout)
		require.Equal(t, []int{1}, h.app.all(rooms[true][0]))
		requirePrompt(rooms[true][1:]) // The other home knows no earlier owner of these.
	})
}

// The home with the copies has missed one claim, and is slow to answer the next.
func TestRoomWithAFormerOwnerWaitsForAHomeThatHasStalled(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.startAll("abcdefgh")
		former, next := h.bystanders()[0], h.bystanders()[1]
		former.add("red", 1, 1)
		time.Sleep(time.Second)
		home := h.nodes[h.keepers()[0]]
		former.kill()
		h.net.Unlist(former.id)
		time.Sleep(3 * time.Second)
		require.NoError(t, h.net.Switch.SetPair(home.peer.Addr, next.peer.Addr, testnet.Link{Delay: 200 * time.Millisecond}))
		next.mu.Lock()
		next.claims.stalled[home.id] = true
		next.mu.Unlock()
		h.app.set(func() { h.app.down = false })
		next.add("red", 2, 2)
		h.requireDelivered(2)
	})
}

// The owner of a room is killed again and again while the receiver answers 503. Any node succeeds it, and it returns sooner or later.
func TestOrderSurvivesKilledOwners(t *testing.T) {
	testneed.SlowWithRace(t)
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
				letters := "abcdef"[:3+random.IntN(4)]
				h := newHooks(t)
				h.net.Delay(time.Millisecond + upTo(40*time.Millisecond))
				h.startAll(letters)
				owner, last := h.nodes["a"], 0
				announce := func(epoch uint64) {
					for range 2 {
						last++
						owner.add("red", epoch, last)
					}
				}
				for epoch := uint64(1); epoch <= 3; epoch++ {
					h.app.set(func() { h.app.refuse = 1 })
					announce(epoch)
					for !owner.Safe("red", fmt.Sprint("EV_red_", last)) {
						time.Sleep(10 * time.Millisecond)
					}
					failed, dir := owner.id, owner.kill()
					for owner.id == failed {
						owner = h.nodes[mesh.NodeID(letters[random.IntN(len(letters))])]
					}
					steps := []func(){
						func() { h.start(failed, dir) },
						func() { announce(epoch + 1) },
						func() { h.app.set(func() { h.app.refuse = 0 }) },
					}
					for _, i := range random.Perm(len(steps)) {
						time.Sleep(upTo(12 * time.Second))
						steps[i]()
					}
					time.Sleep(10 * time.Second)
				}
				time.Sleep(2 * time.Minute)
				var first []int
				for _, n := range h.app.all("red") {
					if !slices.Contains(first, n) {
						first = append(first, n)
					}
				}
				require.Equal(t, numbers(1, last), first)
			})
		})
	}
}
