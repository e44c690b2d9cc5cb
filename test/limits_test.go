package test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// A participant at its limit of subscriptions gets a newcomer once somebody else has left.
func TestLimitOfSubscriptions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.Limits.Subscriptions = 2 }, "us-east")[0]
		alice, bob := join(t, n, "r", "alice", personOptions{manual: true}), join(t, n, "r", "bob", personOptions{silent: true})
		bob.gets(t, alice)
		carol := join(t, n, "r", "carol", personOptions{manual: true})
		require.Eventually(t, func() bool {
			_, text := n.page(t, "/metrics")
			return sumMetric(t, text, "meridian_node_subscriptions_postponed_total") == 2
		}, patience(t), 50*time.Millisecond)
		bob.gets(t, alice)
		require.Zero(t, carol.sentTo(bob))
		alice.Disconnect()
		bob.gets(t, carol)
	})
}

// A full node passes clients on. When all are full, running calls still get in, up to a quarter more, and new ones do not.
func TestFullNodes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Limits.Participants = 1 }, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		alice, bob := join(t, us, "r", "alice", personOptions{manual: true}), join(t, us, "r", "bob", personOptions{silent: true})
		bob.gets(t, alice)
		require.Equal(t, []int{1, 1}, []int{us.rooms.Attached(), eu.rooms.Attached()})
		require.Eventually(t, func() bool {
			m, _ := us.gossip.Lookup(eu.cfg.ID)
			return m.Load.Participants == 1
		}, patience(t), 50*time.Millisecond)

		refused := func(room string) {
			jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: "dora", Grant: token.Grant{RoomJoin: true, Room: room}}, time.Minute, time.Now())
			require.NoError(t, err)
			status, text := us.page(t, "/rtc/validate?protocol=16&access_token="+jwt)
			require.Equal(t, http.StatusServiceUnavailable, status, text)
			require.Contains(t, text, "limits.participants")
		}
		refused("new")
		join(t, us, "r", "carol", personOptions{silent: true}).gets(t, alice)
		refused("r")
	})
}

// Requests for an edge above the limit are refused by its name. Health checks are not.
func TestLimitOfRequests(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.Limits.RequestsPerAddress = 1 }, "us-east")[0]
		status, text := n.page(t, "/v1/edges")
		require.Equal(t, http.StatusOK, status)
		for i := 0; i < 1000 && status == http.StatusOK; i++ {
			status, text = n.page(t, "/v1/edges")
		}
		require.Equal(t, http.StatusTooManyRequests, status)
		require.Contains(t, text, "limits.requests_per_address")
		status, _ = n.page(t, "/healthz")
		require.Equal(t, http.StatusOK, status)
	})
}

// page returns the status and the body of a node's answer.
func (n *testNode) page(t *testing.T, path string) (int, string) {
	res, err := http.Get(n.http() + path)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return res.StatusCode, string(body)
}
