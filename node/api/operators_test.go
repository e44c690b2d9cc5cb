package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const consoleOrigin = "https://ops.example.org"

// fakeAccounts keeps rows and revocations in memory.
type fakeAccounts struct {
	rows    map[string]account.Row
	revoked sync.Map
}

func (f *fakeAccounts) Accounts(_ context.Context, _ mesh.Project, q *account.Request) (rows []account.Row, _ error) {
	if q.Put != nil && f.rows[q.ID].Version == q.Put.Version-1 {
		f.rows[q.ID] = *q.Put
	} else if q.Delete != 0 {
		delete(f.rows, q.ID)
	}
	for _, row := range f.rows {
		if row.ID == q.ID || q.ID == "" && (q.User == "" || row.User == q.User) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func (f *fakeAccounts) Revoke(_ context.Context, _ mesh.Project, id string) error {
	f.revoked.Store(id, true)
	return nil
}

func (f *fakeAccounts) Check(_ context.Context, p mesh.Project, id string) error {
	if f.Revoked(p, id) {
		return account.ErrSignedOut
	}
	return nil
}

func (f *fakeAccounts) Revoked(_ mesh.Project, id string) bool {
	_, revoked := f.revoked.Load(id)
	return revoked
}

type consoleAPI struct {
	*API
	t       *testing.T
	admin   string
	audited []audit.Entry
}

// newConsoleAPI has the project shop, and a provider whose ID tokens are "fresh:" or "old:" and a user.
func newConsoleAPI(t *testing.T) *consoleAPI {
	base, _, _ := auditedAPI(t)
	c, accounts, deps := &consoleAPI{t: t, admin: adminToken}, &fakeAccounts{rows: map[string]account.Row{}}, base.deps
	deps.AdminToken, deps.Audit = func() string { return c.admin }, func(e audit.Entry) { c.audited = append(c.audited, e) }
	deps.Operators = &Operators{Store: accounts, Revocations: accounts, URL: consoleOrigin + "/console", Provider: &Provider{
		Issuer: "https://id.example.org", Identify: func(_ context.Context, raw string) (string, time.Time, error) {
			age, user, ok := strings.Cut(raw, ":")
			if !ok {
				return "", time.Time{}, errors.New("invalid token")
			}
			return user, time.Now().Add(-map[string]time.Duration{"old": time.Hour}[age]), nil
		},
	}}
	deps.ReadAudit = func(_ context.Context, q audit.Query) (audit.Page, error) {
		if q.Search == "away" {
			return audit.Page{}, errors.New("no answer")
		}
		return audit.Page{Lines: []audit.Line{{Time: "3", Node: "a"}, {Time: "2", Node: "b"}}, Next: "2 b "}, nil
	}
	deps.Sessions = func(context.Context, *session.Request) (*session.Response, error) { return nil, session.ErrOff }
	var err error
	c.API, err = New(base.cfg, deps, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	return c
}

// want sends "METHOD path body", checks the status, and returns the fields of the answer.
func (c *consoleAPI) want(status int, bearer, text string, args ...any) (fields map[string]json.RawMessage) {
	c.t.Helper()
	parts := append(strings.SplitN(fmt.Sprintf(text, args...), " ", 3), "")
	w := request(c.API, parts[0], parts[1], parts[2], "Bearer "+bearer)
	require.Equal(c.t, status, w.Code, "%s: %s", parts[:2], w.Body)
	_ = json.Unmarshal(w.Body.Bytes(), &fields) // Some answers have no body.
	return fields
}

func unquoted(field json.RawMessage) string { return strings.Trim(string(field), `"`) }

type signedInOperator struct {
	token, refresh string
	passkey        *testpasskey.Passkey
}

func (c *consoleAPI) register(link json.RawMessage, device string) signedInOperator {
	_, code, _ := strings.Cut(string(link), "#invite=")
	code, _, _ = strings.Cut(code, `"`)
	passkey, credential := testpasskey.Create(consoleOrigin, c.want(http.StatusOK, "", `POST /v1/console/sign-in/invitation {"code":%q}`, code)["options"])
	got := c.want(http.StatusCreated, "", `POST /v1/console/sign-in/register {"code":%q,"device":%q,"credential":%s}`, code, device, credential)
	return signedInOperator{unquoted(got["token"]), unquoted(got["refresh_token"]), passkey}
}

func (c *consoleAPI) join(name, role, project string) signedInOperator {
	return c.register(c.want(http.StatusCreated, c.admin, `POST /v1/operators {"name":%q,"role":%q,"project":%q}`, name, role, project)["invitation"], "laptop")
}

func (c *consoleAPI) signIn(o signedInOperator) string {
	credential := o.passkey.Get(c.want(http.StatusOK, "", "POST /v1/console/sign-in/challenge")["options"])
	return unquoted(c.want(http.StatusCreated, "", `POST /v1/console/sign-in/passkey {"device":"laptop","credential":%s}`, credential)["token"])
}

func (c *consoleAPI) lastLine() string {
	e := c.audited[len(c.audited)-1]
	return strings.Join([]string{e.Actor, e.Action, e.Object, e.Change, e.Outcome}, "|")
}

func TestARoleInOneProjectSeesNoOther(t *testing.T) {
	c := newConsoleAPI(t)
	pat, sam := c.join("Pat", RoleProjectAdministrator, "shop").token, c.join("Sam", RoleSupport, "shop").token
	for _, bearer := range []string{pat, sam} {
		require.JSONEq(t, `[{"id":"shop"}]`, string(c.want(http.StatusOK, bearer, "GET /v1/console/me")["projects"]))
		c.want(http.StatusConflict, bearer, "GET /v1/sessions") // It has reached the database, which keeps none.
		c.want(http.StatusNotFound, bearer, "GET /v1/sessions?project=default")
		c.want(http.StatusForbidden, bearer, "GET /v1/sessions/overview?project=-")
	}
	c.want(http.StatusNotFound, pat, "DELETE /v1/projects/default/participants?room=r&identity=ada")
	c.want(http.StatusCreated, pat, "POST /v1/projects/shop/keys")
	require.Equal(t, "operator:pat", c.audited[len(c.audited)-1].Actor)
	c.want(http.StatusForbidden, sam, "POST /v1/projects/shop/keys")
	require.Equal(t, "operator:sam|key.add|project/shop||permission_denied", c.lastLine())

	manages := func(bearer string, id mesh.Project) string {
		actor, err := c.ManagesUsers((&http.Request{Method: http.MethodPost, Header: http.Header{"Authorization": {"Bearer " + bearer}}}).WithContext(t.Context()), id)
		return fmt.Sprint(actor, " ", err == nil)
	}
	require.Equal(t, []string{"operator:pat true", "operator:pat false", "operator:sam false", " true"}, []string{manages(pat, "shop"), manages(pat, ""), manages(sam, "shop"), manages("other", "shop")})
	c.want(http.StatusAccepted, c.admin, "DELETE /v1/projects/shop")
	c.want(http.StatusUnauthorized, pat, "GET /v1/console/me")
}

func TestAChangeOfRoleOrARemovalEndsTokens(t *testing.T) {
	c := newConsoleAPI(t)
	olga, sam := c.join("Olga", RoleAdministrator, ""), c.join("Sam", RoleAdministrator, "")
	c.want(http.StatusOK, olga.token, `PUT /v1/operators/sam {"role":"administrator"}`)
	c.want(http.StatusOK, sam.token, "GET /v1/operators")
	c.want(http.StatusOK, olga.token, `PUT /v1/operators/sam {"role":"support"}`)
	require.Equal(t, "operator:olga|operator.update|operator/sam|role=support|ok", c.lastLine())
	c.want(http.StatusUnauthorized, sam.token, "GET /v1/console/me")
	c.want(http.StatusForbidden, "", `POST /v1/console/sign-in/refresh {"refresh_token":%q}`, sam.refresh)

	again := c.signIn(sam)
	require.Equal(t, "operator:sam|account.sign_in|operator/sam||ok", c.lastLine())
	c.want(http.StatusForbidden, again, `PUT /v1/operators/sam {"role":"administrator"}`)
	c.want(http.StatusNoContent, olga.token, "DELETE /v1/operators/sam")
	c.want(http.StatusUnauthorized, again, "GET /v1/console/me")
	c.want(http.StatusNotFound, olga.token, "DELETE /v1/operators/sam")
}

func TestTheLastAdministratorStays(t *testing.T) {
	c := newConsoleAPI(t)
	olga := c.join("Olga", RoleAdministrator, "").token
	c.join("Sam", RoleSupport, "")
	pending := c.want(http.StatusCreated, olga, `POST /v1/operators {"name":"Ben","role":"administrator"}`)["invitation"]
	var passkeys []account.PasskeyView
	require.NoError(t, json.Unmarshal(c.want(http.StatusOK, olga, "GET /v1/console/account")["passkeys"], &passkeys))
	c.want(http.StatusConflict, olga, "DELETE /v1/console/account/passkeys/%s", passkeys[0].ID)
	c.want(http.StatusConflict, olga, "DELETE /v1/operators/olga")
	c.want(http.StatusConflict, olga, `PUT /v1/operators/olga {"role":"support"}`)
	c.register(pending, "laptop")
	c.want(http.StatusNoContent, olga, "DELETE /v1/operators/olga")
}

func TestOperatorsManageTheirDevices(t *testing.T) {
	c := newConsoleAPI(t)
	laptop := c.join("Sam", RoleSupport, "")
	phone := c.register(c.want(http.StatusCreated, laptop.token, "POST /v1/console/account/links")["url"], "phone")
	c.want(http.StatusNoContent, phone.token, "DELETE /v1/console/account/devices/laptop")
	c.want(http.StatusUnauthorized, laptop.token, "GET /v1/console/me")

	c.want(http.StatusConflict, c.admin, `POST /v1/operators {"name":"Sam","role":"administrator"}`)
	c.want(http.StatusConflict, c.admin, `POST /v1/operators {"name":"Sam","role":"administrator","replace":true}`)
	found := c.register(c.want(http.StatusCreated, c.admin, `POST /v1/operators {"name":"Sam","replace":true}`)["invitation"], "new")
	require.Equal(t, `"support"`, string(c.want(http.StatusOK, found.token, "GET /v1/console/me")["role"]))
	c.want(http.StatusUnauthorized, phone.token, "GET /v1/console/me")
}

func TestOnlyTheAdminTokenGivesOperatorsTheirKey(t *testing.T) {
	c := newConsoleAPI(t)
	olga := c.join("Olga", RoleAdministrator, "")
	claims, err := token.Verify(c.consoleKeys(), olga.token, time.Now())
	require.NoError(t, err)
	for _, key := range []string{testKey, consoleKeyID} {
		copied, err := token.Mint(key, testSecret, *claims, time.Hour, time.Now())
		require.NoError(t, err)
		c.want(http.StatusUnauthorized, copied, "GET /v1/operators")
	}
	c.admin = "another-admin-token-of-this-test"
	c.want(http.StatusUnauthorized, olga.token, "GET /v1/operators")
	renewed := c.want(http.StatusOK, "", `POST /v1/console/sign-in/refresh {"refresh_token":%q}`, olga.refresh)
	c.want(http.StatusOK, unquoted(renewed["token"]), "GET /v1/operators")
	c.admin = ""
	c.want(http.StatusUnauthorized, unquoted(renewed["token"]), "GET /v1/operators")
	c.want(http.StatusConflict, "", "POST /v1/console/sign-in/challenge")
}

// A user of an identity provider erases their own data by a route that operators use too.
func TestAnIDTokenIsNotTakenForAnOperators(t *testing.T) {
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	r := httptest.NewRequestWithContext(t.Context(), "DELETE", "/v1/users/me", nil)
	r.Header.Set("Authorization", "Bearer "+encode(`{"alg":"RS256"}`)+"."+encode(`{"iss":"https://id.example.org"}`)+".AAAA")
	actor, err := newConsoleAPI(t).ManagesUsers(r, mesh.DefaultProject)
	require.NoError(t, err)
	require.Empty(t, actor)
}

func TestAWrongRoleIsRefused(t *testing.T) {
	c := newConsoleAPI(t)
	for fields, status := range map[string]int{
		`"role":""`: 400, `"role":"root"`: 400, `"role":"administrator","project":"shop"`: 400, `"role":"project-administrator"`: 400,
		`"role":"support","project":"none"`: 404, `"role":"support","oidc":true`: 400, `"role":"support","user":".."`: 400, `"replace":true`: 404,
	} {
		c.want(status, c.admin, `POST /v1/operators {"name":"Sam",%s}`, fields)
	}
	require.Equal(t, "[]", string(c.want(http.StatusOK, c.admin, "GET /v1/operators")["operators"]))
}

func TestTheProviderGivesNoRole(t *testing.T) {
	c := newConsoleAPI(t)
	const signIn = `POST /v1/console/sign-in/oidc {"id_token":%q}`
	c.join("Olga", RoleAdministrator, "")
	c.want(http.StatusForbidden, "", signIn, "fresh:dora")
	c.want(http.StatusForbidden, "", signIn, "fresh:olga")
	require.NotContains(t, c.want(http.StatusCreated, c.admin, `POST /v1/operators {"name":"Dora","user":"dora","oidc":true,"role":"support"}`), "invitation")
	c.want(http.StatusBadRequest, "", signIn, "old:dora")
	c.want(http.StatusBadRequest, "", signIn, "dora")
	dora := unquoted(c.want(http.StatusCreated, "", signIn, "fresh:dora")["token"])
	require.Equal(t, `"support"`, string(c.want(http.StatusOK, dora, "GET /v1/console/me")["role"]))
	c.want(http.StatusConflict, dora, "POST /v1/console/account/links")
	c.want(http.StatusConflict, c.admin, `POST /v1/operators {"name":"Dora","role":"administrator"}`)

	c.want(http.StatusOK, c.admin, `PUT /v1/operators/dora {"role":"administrator"}`)
	c.want(http.StatusUnauthorized, dora, "GET /v1/console/me")
	c.want(http.StatusOK, unquoted(c.want(http.StatusCreated, "", signIn, "fresh:dora")["token"]), "GET /v1/operators")
	c.deps.Operators.Provider.Issuer = "https://other.example.org"
	c.want(http.StatusForbidden, "", signIn, "fresh:dora")
}

func TestSignInEndsWhenTheProviderStopsVouching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConsoleAPI(t)
		const renew, me = `POST /v1/console/sign-in/refresh {"id_token":%q,"refresh_token":%s}`, "GET /v1/console/me"
		signIn := func(user string) map[string]json.RawMessage {
			c.want(http.StatusCreated, c.admin,
				`POST /v1/operators {"name":%q,"user":%[1]q,"oidc":true,"role":"support"}`, user)
			return c.want(http.StatusCreated, "", `POST /v1/console/sign-in/oidc {"id_token":"fresh:%s"}`, user)
		}
		dora, eve := signIn("dora"), signIn("eve")
		time.Sleep(7 * time.Minute)
		c.want(http.StatusUnauthorized, unquoted(dora["token"]), me)
		c.want(http.StatusUnauthorized, unquoted(dora["refresh_token"]), me)
		for _, idToken := range []string{"old:dora", "fresh:eve", "dora", ""} {
			w := request(c.API, "POST", signInRoute+"/refresh",
				fmt.Sprintf(`{"id_token":%q,"refresh_token":%s}`, idToken, dora["refresh_token"]), "")
			require.Equal(t, 4, w.Code/100, idToken)
		}

		c.want(http.StatusNoContent, c.admin, "DELETE /v1/operators/eve")
		c.deps.Operators.Store = nil // A renewal needs no database.
		renewed := c.want(http.StatusOK, "", renew, "fresh:dora", dora["refresh_token"])
		c.want(http.StatusOK, unquoted(renewed["token"]), me)
		c.want(http.StatusUnauthorized, "", renew, "fresh:eve", eve["refresh_token"])
		time.Sleep(8 * time.Hour)
		c.want(http.StatusUnauthorized, "", renew, "fresh:dora", dora["refresh_token"])
	})
}

func TestEveryChangeOfOperatorsIsAudited(t *testing.T) {
	c := newConsoleAPI(t)
	unlogged := []string{"/invitation", "/challenge", "/refresh", "/token"} // They change nothing, or only renew tokens.
	for _, route := range c.routed {
		if strings.HasPrefix(route, "GET ") || strings.HasPrefix(route, "HEAD ") || !strings.Contains(route, consoleRoute) && !strings.Contains(route, operatorsRoute) {
			continue
		}
		c.audited = nil
		method, path, _ := strings.Cut(strings.ReplaceAll(route, "{id}", "x"), " ")
		request(c.API, method, path, "{}", "")
		require.Equal(t, !slices.Contains(unlogged, strings.TrimPrefix(path, signInRoute)), len(c.audited) == 1, route)
	}
}

func TestTheAuditLogIsReadInPages(t *testing.T) {
	c := newConsoleAPI(t)
	for range 2 {
		page := c.want(http.StatusOK, c.admin, "GET /v1/audit?limit=2")
		var lines []audit.Line
		require.NoError(t, json.Unmarshal(page["lines"], &lines))
		require.Equal(t, []audit.Line{{Time: "3", Node: "a"}, {Time: "2", Node: "b"}}, lines)
		require.Equal(t, lines[1].Position(), unquoted(page["next"]))
	}
	require.Len(t, c.audited, 1, "the same reader is logged once")
	c.want(http.StatusBadRequest, c.admin, "GET /v1/audit?limit=201")
	c.want(http.StatusServiceUnavailable, c.admin, "GET /v1/audit?search=away")
}
