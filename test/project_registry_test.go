package test

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// openRoomsAt returns the names of an application's rooms, with their metadata.
func (a application) openRoomsAt(t *testing.T, n *testNode) (string, error) {
	list, err := a.roomService(n).ListRooms(t.Context(), new(livekit.ListRoomsRequest))
	var rooms []string
	for _, r := range list.GetRooms() {
		rooms = append(rooms, r.Name+": "+r.Metadata)
	}
	return strings.Join(rooms, ", "), err
}

func (a application) eventuallyHas(t *testing.T, n *testNode, want string) {
	t.Helper()
	require.Eventually(t, func() bool {
		rooms, err := a.openRoomsAt(t, n)
		return err == nil && rooms == want
	}, patience(t), 100*time.Millisecond, "project %s at node %s", a.id, n.cfg.ID)
}

func TestProjectsAreKeptByEachNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		voter, watcher := nodes[0], nodes[1]
		require.Equal(t, raft.RoleWatcher, watcher.ownership.Status().Role)

		t.Log("a key works on every node at once, and on none once it is withdrawn")
		shop, bank := watcher.newApplication(t, "shop"), voter.newApplication(t, "bank")
		for _, n := range nodes {
			for _, app := range []application{shop, bank} {
				_, err := app.openRoomsAt(t, n)
				require.NoError(t, err)
			}
		}
		voter.asOperator(t, http.MethodDelete, "/v1/projects/bank/keys/"+bank.key, "")
		_, err := bank.openRoomsAt(t, watcher)
		require.ErrorContains(t, err, "invalid API key")

		t.Log("a deletion ends")
		watcher.asOperator(t, http.MethodDelete, "/v1/projects/bank", "")
		require.Eventually(t, func() bool {
			return !strings.Contains(voter.asOperator(t, http.MethodGet, "/v1/projects", ""), "bank")
		}, patience(t), 100*time.Millisecond)

		t.Log("a node that restarts without a quorum accepts no key of a project")
		kill(t, nodes...)
		watcher = runNode(t, watcher.cfg)
		_, err = shop.openRoomsAt(t, watcher)
		require.ErrorContains(t, err, "unavailable")
		require.False(t, watcher.ownership.Status().Ready)

		t.Log("but gives the projects back to a mesh that has lost its log")
		cfg := voter.cfg
		cfg.DataDir = t.TempDir()
		shop.eventuallyHas(t, runNode(t, cfg), "")
	})
}

func TestABackupHasTheProjects(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east")
		shop := nodes[0].newApplication(t, "shop", `"limits":{"rooms":7}`)
		for _, app := range []application{defaultApplication, shop} {
			_, err := app.roomService(nodes[0]).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "standup", Metadata: app.id.String()})
			require.NoError(t, err)
		}
		archive, m := nodes[0].fetchBackup(t, func() {})
		require.True(t, m.Complete(), m.LeftOut)
		require.NotContains(t, string(archive), shop.secret)
		nodes[0].stop()

		restore := func(c *node.Config) string {
			done, err := backup.Restore(t.Context(), bytes.NewReader(archive), new(c.Stores()), backup.Parts{Data: true, Database: true})
			require.NoError(t, err)
			return strings.Join(done.Done, "\n")
		}
		keyless := nodes[0].cfg
		keyless.DataDir, keyless.Projects.SealKey = t.TempDir(), ""
		require.Contains(t, restore(&keyless), "projects.seal_key")

		// The second node is new, so it can have the project only from Raft.
		nodes = startProjectMesh(t, func(c *node.Config) {
			if c.ID == "us-east" {
				require.NotContains(t, restore(c), "projects.seal_key")
			}
		}, "us-east", "eu-west")
		shop.eventuallyHas(t, nodes[1], "standup: shop")
		defaultApplication.eventuallyHas(t, nodes[1], "standup: default")
		require.Contains(t, nodes[1].asOperator(t, http.MethodGet, "/v1/projects", ""), `"rooms":7`)
	})
}
