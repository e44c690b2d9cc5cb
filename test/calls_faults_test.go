package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// userGets sends a user's request, and requires the status of its answer.
func (n *testNode) userGets(t *testing.T, status int, user, method, path, body string) {
	t.Helper()
	got, text := n.ask(t, userToken(t, user), method, path, body)
	require.Equal(t, status, got, text)
}

// stoppedMeshWithABlock returns three nodes that were killed after Carol had blocked Bob.
func stoppedMeshWithABlock(t *testing.T, databaseNode mesh.NodeID) []node.Config {
	configs := machines(t, "a", "b", "c")
	for i := range configs {
		configs[i].Calls.DatabaseNode = databaseNode
	}
	configs[0].Region = "us-east"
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
		configs := stoppedMeshWithABlock(t, "a")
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

func TestDatabaseOutlastsAFounderThatBeginsAnotherAlone(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := stoppedMeshWithABlock(t, "")
		require.NoError(t, os.RemoveAll(configs[0].DataDir))
		a := runReady(t, configs[0])
		a.userGets(t, 200, "carol", "PUT", "/v1/users/me", "")
		nodes := []*testNode{a, runNode(t, configs[1]), runNode(t, configs[2])}
		requireOneMesh(t, 3, nodes...)
		for _, n := range nodes {
			n.awaitCarolsBlock(t)
		}
		require.Contains(t, a.log.String(), "-unrelated.db")
	})
}

func (n *testNode) awaitCarolsBlock(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool {
		_, text := n.ask(t, userToken(t, "carol"), "GET", "/v1/users/me", "")
		return strings.Contains(text, `"blocked":["bob"]`)
	}, patience(t), time.Second)
	n.userGets(t, 404, "bob", "POST", "/v1/calls", `{"to":["carol"]}`)
}

// survivorOf starts the third node, after the others are revoked.
func survivorOf(t *testing.T, configs []node.Config) *testNode {
	cfg := configs[2]
	ca, err := meshnet.LoadCA(cfg.Mesh.CAFile, filepath.Join(filepath.Dir(cfg.Mesh.CAFile), "ca.key"))
	require.NoError(t, err)
	list, err := pki.Revoke(ca, "", pki.Revocation{Node: "a"}, time.Now())
	require.NoError(t, err)
	list, err = pki.Revoke(ca, list, pki.Revocation{Node: "b"}, time.Now())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(cfg.PKI().RevokedFile, []byte(list), 0o600))
	return runReady(t, cfg)
}

func TestDatabaseGoesOnWhenTwoOfThreeNodesAreRevoked(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		c := survivorOf(t, stoppedMeshWithABlock(t, ""))
		c.awaitCarolsBlock(t)
		c.userGets(t, 200, "carol", "PUT", "/v1/users/me", `{"blocked":["eve"]}`)
	})
}

func TestStatusNamesTheWayOutOfARevokedDatabaseNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		c := survivorOf(t, stoppedMeshWithABlock(t, "a"))
		cfg := c.cfg
		warns := func(text string) func() bool {
			return func() bool { return strings.Contains(strings.Join(c.status(t).Warnings, "\n"), text) }
		}
		require.Eventually(t, warns("node a, which is revoked"), patience(t), time.Second)
		require.Eventually(t, warns("may lack the latest changes"), patience(t), time.Second)

		time.Sleep(5 * time.Second)
		kill(t, c)
		cfg.Calls.DatabaseNode = "c"
		c = runReady(t, cfg)
		require.NoError(t, cfg.NewCallsDatabase(t.Context()))
		time.Sleep(2 * time.Second)
		c.userGets(t, 200, "carol", "PUT", "/v1/users/me", "")
		require.Eventually(t, func() bool { return !warns("calls database")() }, patience(t), time.Second)
		require.True(t, warns("may lack the latest changes")())
	})
}
