package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// startProjectMesh runs a mesh that can have projects, and hands out no tokens. change may be nil.
func startProjectMesh(t *testing.T, change func(*node.Config), regions ...mesh.Region) []*testNode {
	t.Helper()
	return startMeshWith(t, func(c *node.Config) {
		c.Projects.SealKey, c.HTTP.OpenTokens = strings.Repeat("seal", 8), false
		if change != nil {
			change(c)
		}
	}, regions...)
}

// application is what the backend of a project has.
type application struct {
	id                      mesh.Project
	key, secret, adminToken string
}

var defaultApplication = application{key: testKey, secret: testSecret}

// asOperator sends a request with the admin token, which has to succeed.
func (n *testNode) asOperator(t *testing.T, method, path, body string) string {
	t.Helper()
	var text string
	require.NoError(t, n.apiClient(testAdminToken).Call(t.Context(), method, path, body, &text))
	return text
}

// newApplication creates a project. more is JSON of further fields, such as `"limits":{"rooms":1}`.
func (n *testNode) newApplication(t *testing.T, id mesh.Project, more ...string) application {
	t.Helper()
	body := "{" + strings.Join(append(more, fmt.Sprintf(`"id":%q`, id)), ",") + "}"
	return applicationOf(t, id, n.asOperator(t, http.MethodPost, "/v1/projects", body))
}

func applicationOf(t *testing.T, id mesh.Project, answer string) application {
	t.Helper()
	var made struct {
		Key        struct{ ID, Secret string }
		AdminToken string `json:"admin_token"`
	}
	require.NoError(t, json.Unmarshal([]byte(answer), &made))
	return application{id, made.Key.ID, made.Key.Secret, made.AdminToken}
}

func (a application) sign(t *testing.T, c token.Claims) string {
	t.Helper()
	jwt, err := token.Mint(a.key, a.secret, c, time.Hour, time.Now())
	require.NoError(t, err)
	return jwt
}

func (a application) tokenFor(t *testing.T, room string, who mesh.Identity) string {
	t.Helper()
	return a.sign(t, token.Claims{Identity: who, Grant: token.Grant{RoomJoin: true, Room: room}})
}

func (a application) join(t *testing.T, n *testNode, room, name string, o personOptions) *person {
	t.Helper()
	return joinWith(t, n, a.tokenFor(t, room, mesh.Identity(name)), name, o)
}

func (a application) roomService(n *testNode) *lksdk.RoomServiceClient {
	return lksdk.NewRoomServiceClient(n.http(), a.key, a.secret)
}
