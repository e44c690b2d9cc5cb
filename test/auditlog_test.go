package test

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestAuditLogOutlastsANodeAndItsDisk(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		configs := auditedMachines(t)
		for i := range configs {
			configs[i].Calls.DatabaseNode = "" // The first line founds the database.
		}
		const earlier = `{"time":"1999-05-04T10:11:12.345678Z","msg":"audit","node":"c","project":"default",` +
			`"actor":"key:app","action":"participant.remove","object":"room/of-0.4/participant/maria"}` + "\n"
		require.NoError(t, os.WriteFile(configs[2].AuditFile, []byte(earlier), 0o600))
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		backend := defaultApplication.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true}})
		remove := func(n *testNode, room string) {
			moderator := defaultApplication.sign(t, token.Claims{Grant: token.Grant{RoomAdmin: true, Room: room}})
			n.ask(t, moderator, http.MethodPost, "/twirp/livekit.RoomService/RemoveParticipant",
				`{"room":"`+room+`","identity":"maria"}`)
		}
		removals := func() string { return b.asOperator(t, http.MethodGet, "/v1/audit?search=participant.remove", "") }
		require.Eventually(t, func() bool { return b.status(t).Database != nil }, patience(t), time.Second)
		a.answers(t, http.StatusOK, backend, "PUT /v1/users/maria", `{"name":"M"}`)

		time.Sleep(time.Minute) // All three become its voters.
		kill(t, a, b)
		remove(c, "outage")
		kill(t, c)
		a, b, c = runNode(t, configs[0]), runNode(t, configs[1]), runNode(t, configs[2])
		a.awaitReady(t)
		b.awaitReady(t)
		c.awaitReady(t)
		time.Sleep(20 * time.Second)
		remove(c, "last")
		time.Sleep(time.Second)
		kill(t, c) // for good
		b.awaitMissing(t)
		require.Regexp(t, "room/last/participant/maria.*room/outage/participant/maria.*room/of-0.4/", removals())

		receipt := b.asOperator(t, http.MethodDelete, "/v1/users/maria?project=default", "")
		require.Regexp(t, `"audit_lines":[3-9]`, receipt)
		require.Equal(t, 3, strings.Count(removals(), "participant/(erased)"))
		require.NotContains(t, b.asOperator(t, http.MethodGet, "/v1/audit", ""), "maria")
	})
}
