package test

import (
	"os"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// userGets sends a user's request, and requires the status of its answer.
func (n *testNode) userGets(t *testing.T, status int, user, method, path, body string) {
	t.Helper()
	got, text := n.ask(t, userToken(t, user), method, path, body)
	require.Equal(t, status, got, text)
}

// stoppedMeshWithABlock returns three nodes that were killed after Carol had blocked Bob. The first has the SQLite file.
func stoppedMeshWithABlock(t *testing.T) []node.Config {
	configs := machines(t, "a", "b", "c")
	a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
	requireOneMesh(t, 3, a, b, c)
	c.userGets(t, 200, "carol", "PUT", "/v1/users/me", `{"blocked":["bob"]}`)
	time.Sleep(5 * time.Second) // The nodes save each other's addresses.
	kill(t, a, b, c)
	return configs
}

func TestBlockHoldsAfterARestartWithoutTheDatabase(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := stoppedMeshWithABlock(t)
		b, c := runNode(t, configs[1]), runReady(t, configs[2])
		caughtUp := func() bool { return b.Parts().Raft.CaughtUp() && c.Parts().Raft.CaughtUp() }
		require.Eventually(t, caughtUp, patience(t), 100*time.Millisecond)
		inbox, _, err := websocket.Dial(t.Context(), c.url+"/v1/inbox?device=phone&access_token="+userToken(t, "carol"), nil)
		require.NoError(t, err)
		defer func() { _ = inbox.CloseNow() }()
		b.userGets(t, 404, "bob", "POST", "/v1/calls", `{"to":["carol"]}`)
		b.userGets(t, 201, "alice", "POST", "/v1/calls", `{"to":["carol"]}`)
		var ring struct{ Call struct{ From string } }
		require.NoError(t, wsjson.Read(t.Context(), inbox, &ring))
		require.Equal(t, "alice", ring.Call.From)
	})
}

func TestDatabaseIsMissingAfterItsNodeFoundedAGroupAlone(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := stoppedMeshWithABlock(t)
		require.NoError(t, os.RemoveAll(configs[0].DataDir))
		a := runReady(t, configs[0])
		a.userGets(t, 200, "carol", "PUT", "/v1/users/me", "")
		nodes := []*testNode{a, runNode(t, configs[1]), runNode(t, configs[2])}
		requireOneMesh(t, 3, nodes...)
		for _, n := range nodes {
			n.userGets(t, 503, "carol", "GET", "/v1/users/me", "")
			n.userGets(t, 404, "bob", "POST", "/v1/calls", `{"to":["carol"]}`)
		}
		require.Contains(t, a.log.String(), "the calls database is missing")
		require.NoError(t, configs[0].NewCallsDatabase(t.Context()))
		nodes[1].userGets(t, 200, "carol", "PUT", "/v1/users/me", `{"blocked":["bob"]}`)
	})
}
