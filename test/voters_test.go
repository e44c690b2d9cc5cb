package test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func (n *testNode) awaitNoLeader(t *testing.T, why string) {
	t.Helper()
	require.Eventually(t, func() bool {
		s := n.status(t).Ownership
		return s.Leader == "" && strings.Contains(s.WaitsFor, why)
	}, patience(t), 100*time.Millisecond, "%s waits for %s", n.cfg.ID, why)
}

func TestScaleInKeepsTheQuorum(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := machines(t, "a", "edge-1", "edge-2", "b", "c")
		configs[1].Ephemeral, configs[2].Ephemeral = true, true
		a := runReady(t, configs[0])
		edges := []*testNode{runReady(t, configs[1]), runReady(t, configs[2])}
		requireOneMesh(t, 3, a, edges[0], edges[1])

		t.Log("two of three voters stop together")
		var wg sync.WaitGroup
		for _, n := range edges {
			wg.Go(n.stop)
		}
		wg.Wait()
		requireOneMesh(t, 1, a)

		t.Log("an edge stands in for a fixed node, which takes its seat back")
		b, c := runReady(t, configs[3]), runReady(t, configs[4])
		requireOneMesh(t, 3, a, b, c)
		edge := runReady(t, configs[1])
		time.Sleep(3 * time.Second)
		a.stop()
		require.Equal(t, []mesh.NodeID{"b", "c", "edge-1"}, b.status(t).Ownership.Voters)
		runReady(t, configs[0])
		require.Eventually(t, func() bool {
			return slices.Equal([]mesh.NodeID{"a", "b", "c"}, edge.status(t).Ownership.Voters)
		}, patience(t), time.Second)
	})
}

// Idle nodes that get SIGTERM together could stop before they know of each other.
func TestScaleInKeepsWaitingWebhooks(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const rooms = 18
		var started sync.Map // by room
		var up atomic.Bool
		app := testbubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var e struct{ Room struct{ Name string } }
			if up.Load() && json.NewDecoder(r.Body).Decode(&e) == nil {
				started.Store(e.Room.Name, true)
			} else {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		var nodes []*testNode
		for i, cfg := range machines(t, "a", "b", "c", "edge-1", "edge-2", "edge-3") {
			cfg.Ephemeral, cfg.Mesh.Profile, cfg.Webhooks = i >= 3, "wan", []node.Webhook{{URL: app.URL}}
			nodes = append(nodes, runReady(t, cfg))
		}
		requireOneMesh(t, 3, nodes...)
		edges := nodes[3:]
		for i := range rooms {
			_, err := edges[i%3].roomService().CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: fmt.Sprint("room", i), EmptyTimeout: 3600})
			require.NoError(t, err)
		}
		time.Sleep(time.Second)
		var wg sync.WaitGroup
		for _, n := range edges {
			wg.Go(n.stop)
		}
		wg.Wait()
		up.Store(true)
		all := rooms + len(nodes) // requireOneMesh has opened one at each
		require.EventuallyWithT(t, func(c *assert.CollectT) { assert.Len(c, maps.Collect(started.Range), all) }, time.Minute, time.Second)
	})
}

func TestWithdrawnKeyOutlastsALostDisk(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := machines(t, "n1", "n2", "n3")
		for i := range configs {
			configs[i].Projects.SealKey = strings.Repeat("seal", 8)
		}
		n1, n2, n3 := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, n1, n2, n3)
		shop, bank := n1.newApplication(t, "shop"), n1.newApplication(t, "bank")
		kill(t, n3)
		n1.asOperator(t, http.MethodDelete, "/v1/projects/shop/keys/"+shop.key, "")
		_, err := bank.roomService(n1).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "standup", Metadata: "kept"})
		require.NoError(t, err)
		kill(t, n1, n2)
		require.NoError(t, os.RemoveAll(configs[0].DataDir))

		n1, n3 = runNode(t, configs[0]), runNode(t, configs[2])
		for _, n := range []*testNode{n1, n3} {
			n.awaitNoLeader(t, "voters that are away: n2")
			_, err := shop.openRoomsAt(t, n)
			require.ErrorContains(t, err, "unavailable")
		}

		for _, n := range []*testNode{n1, runReady(t, configs[1]), n3} {
			bank.eventuallyHas(t, n, "standup: kept")
			_, err := shop.openRoomsAt(t, n)
			require.ErrorContains(t, err, "invalid API key")
		}
	})
}
