package test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// auditedMachines returns the nodes a, b and c. They have audit files and certificates for a week, and a has the
// database.
func auditedMachines(t *testing.T) (configs []node.Config) {
	const week = 7 * 24 * time.Hour
	ca, err := meshnet.NewCA("test mesh", week)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	for i, name := range []mesh.NodeID{"a", "b", "c"} {
		cfg := testConfig(t, ca, dir, "eu-west", name)
		cert, key, err := ca.Issue(name, week)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(cfg.Mesh.CertFile, cert, 0o600))
		require.NoError(t, os.WriteFile(cfg.Mesh.KeyFile, key, 0o600))
		if cfg.Mesh.Bootstrap = i == 0; i > 0 {
			cfg.Mesh.Seeds = []string{configs[0].Mesh.Listen.String()}
		}
		cfg.Calls.DatabaseNode, cfg.Projects.SealKey = "a", strings.Repeat("seal", 8)
		cfg.AuditFile = filepath.Join(dir, string(name)+".log")
		cfg.Audit, err = audit.Destination(cfg.AuditFile, nil)
		require.NoError(t, err)
		configs = append(configs, cfg)
	}
	return configs
}

// awaitMissing waits until gossip has dropped a node, after which nobody asks it any more.
func (n *testNode) awaitMissing(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool {
		s := n.status(t)
		return len(s.Redundancy.Missing) > 0 && s.Ownership.Leader != ""
	}, patience(t), time.Second)
	time.Sleep(5 * time.Second)
}

func TestGatheredAnswersNameTheNodeThatTheyLack(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		configs := auditedMachines(t)
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		require.Eventually(t, func() bool {
			return succeeds[api.Mesh](t, a, testAdminToken, "GET", "/v1/mesh", nil).FailureTolerance == 1
		}, patience(t), time.Second)
		shop := a.newApplication(t, "shop")
		a.newApplication(t, "trial")
		backend := shop.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true, RoomRecord: true}})
		a.answers(t, http.StatusOK, backend, "PUT /v1/users/bob", `{"name":"Bob"}`)
		const lacksC = `"missing":\[\{"node":"c"`
		gathered := map[string]string{
			"/v1/mesh":                     lacksC + `[^}]*"region":"eu-west"`,
			"/v1/mesh?project=shop":        `\{"node":"c","problem":`,
			"/v1/usage":                    lacksC,
			"/v1/projects/shop":            lacksC,
			"/v1/projects/shop/activity":   lacksC,
			"/v1/projects/shop/recordings": lacksC,
			"/v1/projects/shop/usage":      `"complete":false.*` + lacksC,
			"/v1/projects/-/usage":         `"complete":false.*` + lacksC,
		}
		for path, lacks := range gathered {
			assert.NotRegexp(t, lacks, b.asOperator(t, http.MethodGet, path, ""), path)
		}

		kill(t, c)
		b.awaitMissing(t)
		for path, lacks := range gathered {
			assert.Regexp(t, lacks, b.asOperator(t, http.MethodGet, path, ""), path)
		}
		_, text := b.ask(t, backend, http.MethodGet, "/v1/recordings", "")
		assert.Regexp(t, lacksC, text)
		assert.Contains(t, b.asOperator(t, http.MethodDelete, "/v1/users/bob?project=shop", ""), `"nodes_not_reached":["c"]`)
		b.asOperator(t, http.MethodDelete, "/v1/projects/trial", "")
		assert.Regexp(t, lacksC, b.asOperator(t, http.MethodGet, "/v1/projects/trial", ""), "it may have data of the project")
		later := "/v1/projects/shop/usage?from=" + time.Now().AddDate(0, 0, 2).Format(time.DateOnly)
		assert.Contains(t, b.asOperator(t, http.MethodGet, later, ""), `"complete":true`, "c has counted nothing since")
	})
}

func TestListOfRoomsNamesAnOwnerThatDoesNotAnswer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		configs := auditedMachines(t)
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c) // Each node owns a room.
		const rooms = "/v1/projects/default/rooms"
		require.NotContains(t, a.asOperator(t, http.MethodGet, rooms, ""), "missing")
		kill(t, b, c) // Without a quorum their rooms get no other owner.
		time.Sleep(15 * time.Second)
		require.Regexp(t, `"missing":\[\{"node":"[bc]".*"node":"[bc]"`, a.asOperator(t, http.MethodGet, rooms, ""))
	})
}

func TestErasureFinishesWhenANodeReturnsAfterADay(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		configs := auditedMachines(t)
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		backend := defaultApplication.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true}})
		moderate := func(n *testNode, room, who string) {
			moderator := defaultApplication.sign(t, token.Claims{Grant: token.Grant{RoomAdmin: true, Room: room}})
			n.ask(t, moderator, http.MethodPost, "/twirp/livekit.RoomService/RemoveParticipant",
				`{"room":"`+room+`","identity":"`+who+`"}`)
		}
		fileOfC := func() string {
			text, err := os.ReadFile(configs[2].AuditFile)
			require.NoError(t, err)
			return string(text)
		}
		a.answers(t, http.StatusOK, backend, "PUT /v1/users/maria", `{"name":"M"}`)
		moderate(c, "before", "maria")
		moderate(c, "before", "bob")
		kill(t, c)
		require.Contains(t, fileOfC(), "room/before/participant/maria")
		b.awaitMissing(t)
		b.answers(t, http.StatusOK, backend, "DELETE /v1/users/maria", "")

		// The others are stopped meanwhile: they remember the erasure only by their disks, and a day passes at once.
		kill(t, a, b)
		time.Sleep(24 * time.Hour)
		a, b = runNode(t, configs[0]), runNode(t, configs[1])
		a.awaitReady(t)
		b.awaitReady(t)
		c = runReady(t, configs[2])
		moderate(c, "after", "maria") // somebody who has got the ID since
		time.Sleep(30 * time.Second)
		for _, log := range []string{fileOfC(), b.asOperator(t, http.MethodGet, "/v1/audit", "")} {
			assert.Contains(t, log, "room/before/participant/(erased)")
			assert.Contains(t, log, "room/before/participant/bob")
			assert.Contains(t, log, "room/after/participant/maria")
			assert.Equal(t, 1, strings.Count(log, "maria"))
		}
	})
}

func TestPartitionedNodeDoesNotWriteBackTheTimelineOfAnErasedUser(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		configs := auditedMachines(t)
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		backend := defaultApplication.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true}})
		a.answers(t, http.StatusOK, backend, "PUT /v1/users/maria", `{"name":"M"}`)
		sessionsOf := func(who string) int {
			var list struct{ Sessions []json.RawMessage }
			require.NoError(t, json.Unmarshal([]byte(a.asOperator(t, http.MethodGet, "/v1/sessions?user="+who, "")), &list))
			return len(list.Sessions)
		}
		defaultApplication.join(t, c, "r", "maria", personOptions{})
		defaultApplication.join(t, c, "r", "bob", personOptions{})
		require.Eventually(t, func() bool { return sessionsOf("maria") == 1 }, patience(t), time.Second)

		c.cut(t, a, b)
		a.awaitMissing(t)
		a.answers(t, http.StatusOK, backend, "DELETE /v1/users/maria", "")
		require.Zero(t, sessionsOf("maria"))
		c.mend(t, a, b)
		require.Eventually(t, func() bool { return len(a.status(t).Nodes) == 3 }, patience(t), time.Second)
		time.Sleep(30 * time.Second)
		require.Zero(t, sessionsOf("maria"))
		require.Equal(t, 1, sessionsOf("bob"))
	})
}

func TestSearchForAPersonLeavesNoNameInTheAuditLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var log lockedBuffer // like the node's own log, which no erasure reaches
		n := startMeshWith(t, func(c *node.Config) { c.Audit = &log }, "us-east")[0]
		defaultApplication.join(t, n, "standup", "maria@example.org", personOptions{})
		time.Sleep(5 * time.Second)
		for _, text := range []string{"maria@example.org", "Maria+Lopez", "standup"} {
			for _, as := range []string{"?user=", "?room=", "?call=", "?search=", "/report?room=", "/report?call=", "/"} {
				n.ask(t, testAdminToken, http.MethodGet, "/v1/sessions"+as+text, "")
			}
		}
		time.Sleep(time.Second)
		require.Contains(t, log.String(), `"action":"session.read","object":"room/standup"`)
		require.NotContains(t, strings.ToLower(log.String()), "maria")
	})
}
