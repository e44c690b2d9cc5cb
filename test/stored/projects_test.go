package stored

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file makes and asks for what nodes store since release 0.3: a project, usage and timelines.

const (
	adminToken = "only-for-tests-admin-only-for-tests"
	sealKey    = "only-for-tests-seal-only-for-tests"
	shop       = "/v1/projects/shop"
)

// credential is an API key with its secret.
type credential struct{ Key, Secret string }

// projectKeys are those of the project in the stored data.
type projectKeys struct{ Valid, Withdrawn credential }

func (c client) as(key credential) client {
	c.key = key
	return c
}

func (c client) admin(request string) (answer map[string]any) {
	c.t.Helper()
	require.NoError(c.t, json.Unmarshal(c.must(request, adminToken, ""), &answer))
	return answer
}

// makeProject creates a project with a limit, a user, and two keys, of which it withdraws one.
func makeProject(c client) *projectKeys {
	newKey := func(request, body string) credential {
		var a api.ProjectAnswer
		require.NoError(c.t, json.Unmarshal(c.must(request, adminToken, body), &a))
		return credential{a.Key.ID, a.Key.Secret}
	}
	keys := &projectKeys{Withdrawn: newKey("POST /v1/projects", `{"id":"shop","name":"Web shop","limits":{"participants":500}}`)}
	keys.Valid = newKey("POST "+shop+"/keys", `{"name":"second"}`)
	c.must("DELETE "+shop+"/keys/"+keys.Withdrawn.Key, adminToken, "")
	c.as(keys.Valid).backend("PUT /v1/users/alice", `{"name":"Alice of the shop","blocked":["eve"]}`)
	return keys
}

func (c client) askProject(a answers, found map[string]any) {
	found["project"] = c.admin("GET " + shop)["project"]
	jwt := c.as(a.Project.Withdrawn).mint(token.Claims{Grant: token.Grant{RoomList: true}}, time.Now())
	status, _, err := c.send("POST /twirp/livekit.RoomService/ListRooms", jwt, "{}")
	require.NoError(c.t, err)
	found["withdrawn key"] = status

	c = c.as(a.Project.Valid)
	found["project's user"] = c.backend("GET /v1/users/alice/export", "")["user"]
	found["project's egress"] = c.twirp("Egress/ListEgress", `{}`)

	days := fmt.Sprintf("?from=%s&to=%s", a.Stopped.AddDate(0, 0, -1).Format(time.DateOnly), a.Stopped.Format(time.DateOnly))
	found["usage"] = string(c.must("GET "+shop+"/usage"+days+"&format=csv", adminToken, ""))
	found["project's download"] = c.download("sale") // only now, because it counts as usage
	sessions := c.admin("GET /v1/sessions?room=standup")["sessions"].([]any)
	require.NotEmpty(c.t, sessions)
	timeline := c.admin(fmt.Sprint("GET /v1/sessions/", sessions[0].(map[string]any)["session"]))
	delete(timeline, "verdicts") // They are not stored.
	found["timeline"] = timeline
}
