package test

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A call in which somebody dropped out and came back does not read as a good one.
func TestQualityOfACallCountsItsOutage(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "bob")
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		alice := joinWith(t, us, c.Token, "alice", personOptions{})
		accepted := eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")
		before := testbubble.NewHost(t).Addr()
		bob := joinWith(t, eu, accepted.Token, "bob", personOptions{})
		after := testbubble.NewHost(t).Addr()
		onPathsOfBob := func(do func(from, to netip.Addr)) {
			for a := before; a != after; a = a.Next() {
				do(a, eu.cfg.Host.Addr())
				do(eu.cfg.Host.Addr(), a)
			}
		}
		alice.gets(t, bob)
		time.Sleep(6 * time.Second)
		onPathsOfBob(testbubble.Switch(t).Block)
		time.Sleep(4 * time.Second)
		onPathsOfBob(testbubble.Switch(t).Unblock)
		alice.gets(t, bob)
		time.Sleep(3 * time.Second)
		requireOutageOfBob(t, us, c.ID, 3*time.Second, 6*time.Second)
	})
}

func TestQualityOfACallCountsTheFailureOfANode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Calls.DatabaseNode = "us-east" }, "us-east", "eu-west", "ap-south")
		us, eu, ap := nodes[0], nodes[1], nodes[2]
		require.Eventually(t, func() bool { return us.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		alice := joinWith(t, us, c.Token, "alice", personOptions{})
		accepted := eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")
		joinWith(t, eu, accepted.Token, "bob", personOptions{silent: true}).gets(t, alice)
		time.Sleep(8 * time.Second)
		killed := time.Now()
		kill(t, eu)
		time.Sleep(4 * time.Second)
		bob := joinWith(t, ap, accepted.Token, "bob", personOptions{silent: true})
		outage := time.Since(killed)
		bob.gets(t, alice)
		time.Sleep(3 * time.Second)
		requireOutageOfBob(t, us, c.ID, outage-time.Second, outage+8*time.Second) // It counts from the latest sample that the node has sent.
	})
}

// requireOutageOfBob ends a short call between Alice and Bob, and checks that his quality shows an outage, and hers none.
func requireOutageOfBob(t *testing.T, n *testNode, id string, least, most time.Duration) {
	require.Equal(t, "completed", n.asUser(t, "alice", "POST", "/v1/calls/"+id+"/leave", "").Outcome)
	time.Sleep(10 * time.Second)
	var got struct{ Quality []call.Quality }
	_, text := n.ask(t, userToken(t, "alice"), "GET", "/v1/calls/"+id, "")
	require.NoError(t, json.Unmarshal([]byte(text), &got))
	require.Len(t, got.Quality, 2, text)
	alice, bob := got.Quality[0], got.Quality[1]
	require.Zero(t, alice.OutageMs, text)
	require.Greater(t, alice.MOS, 4.03, text)
	require.GreaterOrEqual(t, bob.OutageMs, least.Milliseconds(), text)
	require.LessOrEqual(t, bob.OutageMs, most.Milliseconds(), text)
	require.Less(t, bob.MOS, 4.03, text)
	require.Greater(t, bob.ConnectedMs, int64(4000), text)
}
