package test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestOperatorErasesAUserOfASuspendedProject(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var log lockedBuffer
		n := startProjectMesh(t, func(c *node.Config) { c.Audit, c.HTTP.OpenStatus = &log, true }, "us-east")[0]
		shop, bank := n.newApplication(t, "shop"), n.newApplication(t, "bank")
		backend := func(a application) string { return a.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true}}) }
		for _, a := range []application{shop, bank} {
			n.answers(t, http.StatusOK, backend(a), "PUT /v1/users/bob", `{"name":"Bob"}`)
		}
		n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"suspended"}`)

		const erase = "DELETE /v1/users/bob?project=shop"
		n.answers(t, http.StatusUnauthorized, "", erase, "") // Anybody may read this node's status, and no more.
		n.answers(t, http.StatusUnauthorized, shop.adminToken, erase, "")
		n.answers(t, http.StatusForbidden, backend(shop), erase, "")
		n.answers(t, http.StatusForbidden, backend(bank), erase, "")
		n.answers(t, http.StatusBadRequest, testAdminToken, "DELETE /v1/users/bob", "")
		n.answers(t, http.StatusNotFound, testAdminToken, "DELETE /v1/users/bob?project=shpo", "")
		n.answers(t, http.StatusOK, testAdminToken, erase, "")

		n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"active"}`)
		n.answers(t, http.StatusNotFound, backend(shop), "GET /v1/users/bob", "")
		n.answers(t, http.StatusOK, backend(bank), "GET /v1/users/bob", "")
		require.Regexp(t, `"project":"shop","actor":"admin",.*"action":"user.erase"`, log.String())
	})
}

func TestSearchSaysWhyAPinnedProjectHasNoTimelines(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, func(c *node.Config) { c.Calls.DatabaseNode = "us-east" }, "us-east", "eu-west")[0]
		n.newApplication(t, "shop")
		for _, target := range []string{"/v1/sessions?project=shop", "/v1/sessions/report?room=r&project=shop"} {
			n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"settings":{"regions":["eu-west"]}}`)
			require.Regexp(t, `"not_stored":"[^"]*database is outside[^"]*node us-east`, n.asOperator(t, http.MethodGet, target, ""))
			n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"settings":{"regions":["us-east"]}}`)
			require.NotContains(t, n.asOperator(t, http.MethodGet, target, ""), "not_stored")
		}
	})
}

func TestOperatorIsWarnedOfSettingsThatCannotWork(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, func(c *node.Config) { c.Calls.DatabaseNode = "us-east" }, "us-east", "eu-west")[0]
		n.newApplication(t, "shop")
		for settings, want := range map[string]string{
			`"regions":["us-east"],"codecs":["audio/opus"]`: `^$`,
			`"regions":["eu-wset","us-east"],"codecs":null`: `^[^\n]*no region eu-wset.*did you mean eu-west\?$`,
			`"regions":["antarctica"],"codecs":null`:        `no region antarctica.*its regions are eu-west, us-east`,
			`"regions":["eu-west"],"codecs":null`:           `^[^\n]*timelines are not stored.*node us-east.*$`,
			`"regions":null,"codecs":["video/VP8"]`:         `^[^\n]*microphone.*audio/opus$`,
		} {
			changed := n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"settings":{`+settings+`}}`)
			for _, text := range []string{changed, n.asOperator(t, http.MethodGet, "/v1/projects/shop", "")} {
				var answer struct{ Project struct{ Warnings []string } }
				require.NoError(t, json.Unmarshal([]byte(text), &answer))
				require.Regexp(t, want, strings.Join(answer.Project.Warnings, "\n"), settings)
			}
		}
	})
}

func TestAuditLogHasOldAndNewValuesButNoSecrets(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var log lockedBuffer
		n := startProjectMesh(t, func(c *node.Config) { c.Audit = &log }, "us-east")[0]
		n.newApplication(t, "shop", `"limits":{"rooms":3,"mbit":8}`)
		n.answers(t, http.StatusBadRequest, testAdminToken, "PATCH /v1/projects/shop", `{"settings":{"codecs":["private"]}}`)
		n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"name":"\"<é>","limits":{"rooms":50,"mbit":null},"settings":{
			"oidc":{"issuer":"https://id.example.org/shop","client_id":"shop","client_secret":"private"},
			"webhooks":[{"url":"https://app.example.org/private?key=private"}]}}`)
		require.Eventually(t, func() bool { return strings.Count(log.String(), "project.update") == 2 }, patience(t), time.Millisecond)

		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		var last struct{ Values json.RawMessage }
		require.NoError(t, json.Unmarshal([]byte(lines[len(lines)-1]), &last))
		require.NotEmpty(t, last.Values)
		require.JSONEq(t, `{
			"name": {"old":null,"new":"\"<é>"}, "limits.rooms": {"old":3,"new":50}, "limits.mbit": {"old":8,"new":null},
			"settings.oidc.issuer": {"old":null,"new":"https://id.example.org/shop"}, "settings.oidc.client_id": {"old":null,"new":"shop"},
			"settings.webhooks": {"old":null,"new":[{"url":"https://app.example.org"}]}}`, string(last.Values))
		require.NotContains(t, log.String(), "private")
	})
}

func TestRoomThatIsNotOpenHasNoDispatches(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		list, err := lksdk.NewAgentDispatchServiceClient(n.http(), testKey, testSecret).ListDispatch(t.Context(), &livekit.ListAgentDispatchRequest{Room: "later"})
		require.NoError(t, err)
		require.Empty(t, list.GetAgentDispatches())
	})
}
