package test

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func (c callAnswer) end() string { return c.Outcome + " " + c.Cause }

func (n *testNode) refusesJoin(t *testing.T, jwt string, status int) {
	t.Helper()
	_, res, err := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&access_token="+jwt, nil)
	require.Error(t, err)
	require.Equal(t, status, res.StatusCode)
}

func TestCallFailsIfMediaNeverConnects(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		var announced atomic.Value
		receiver := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var e struct {
				Event string
				Room  struct{ Metadata string }
			}
			if assert.NoError(t, json.NewDecoder(r.Body).Decode(&e)) && e.Event == "call_ended" {
				announced.Store(e.Room.Metadata)
			}
		}))
		nodes := startMeshWith(t, func(c *node.Config) { c.Webhooks = []node.Webhook{{URL: receiver.URL}} }, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		require.Eventually(t, func() bool { return eu.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		joinWith(t, us, c.Token, "alice", personOptions{silent: true})
		eu.signalAs(t, eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "").Token)
		time.Sleep(12 * time.Second)
		require.Equal(t, "failed not_connected", us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/leave", "").end())
		time.Sleep(10 * time.Second)
		require.Equal(t, "failed not_connected", eu.asUser(t, "bob", "GET", "/v1/calls/"+c.ID, "").end())
		require.Contains(t, announced.Load(), `"outcome":"failed","cause":"not_connected"`)
		_, metrics := us.page(t, "/metrics")
		require.Contains(t, metrics, `meridian_calls_failed_total{cause="not_connected"} 1`)
	})
}

func TestCallFailsAtTheLimitOfRooms(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		shop := us.newApplication(t, "shop", `"limits":{"rooms":1}`)
		require.Eventually(t, func() bool {
			_, ok := shop.asCaller(t, eu, "bob", "PUT", "/v1/users/me", "")
			return ok
		}, patience(t), 100*time.Millisecond)
		shop.join(t, eu, "other", "carol", personOptions{silent: true})
		c, _ := shop.asCaller(t, us, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		accepted, _ := shop.asCaller(t, eu, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")
		eu.refusesJoin(t, accepted.Token, http.StatusTooManyRequests)
		c, _ = shop.asCaller(t, us, "bob", "POST", "/v1/calls/"+c.ID+"/leave", "")
		require.Equal(t, "failed limit_reached", c.end())
	})
}

func TestCallFailsAtAFullNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.Limits.Participants = 1 }, "us-east")[0]
		require.Eventually(t, func() bool { return n.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		join(t, n, "other", "carol", personOptions{silent: true})
		c := n.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		n.refusesJoin(t, c.Token, http.StatusServiceUnavailable)
		require.Equal(t, "failed join_refused", n.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/leave", "").end())
	})
}

func TestCallOfAMeshThatWasDownIsCounted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		require.Eventually(t, func() bool { return n.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		c := n.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		n.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")
		n.stop()
		time.Sleep(3 * time.Minute)
		n = runNode(t, n.cfg)
		time.Sleep(30 * time.Second)
		require.Equal(t, "failed nodes_lost", n.asUser(t, "bob", "GET", "/v1/calls/"+c.ID, "").end())
		require.EqualValues(t, 1, n.metric(t, `meridian_calls_failed_total{cause="nodes_lost"}`))
	})
}

func TestCallFailsWithTheNodeOfAUser(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, decider := range map[string]int{"another node decides the call": 0, "that node decides the call": 1} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				nodes := startMeshWith(t, func(c *node.Config) { c.Calls.DatabaseNode = "us-east" }, "us-east", "eu-west", "ap-south")
				us, eu := nodes[0], nodes[1]
				require.Eventually(t, func() bool { return us.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
				c := nodes[decider].asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
				joinWith(t, us, c.Token, "alice", personOptions{silent: true})
				joinWith(t, eu, eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "").Token, "bob", personOptions{silent: true})
				time.Sleep(8 * time.Second)
				kill(t, eu)
				time.Sleep(12 * time.Second)
				require.Equal(t, "failed node_failed", us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/leave", "").end())
			})
		})
	}
}
