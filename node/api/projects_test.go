package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	shopToken = "mpa_shop_RANDOM"
	shopKey   = "mpk_shop_Ab3dEf6hJk9m"
)

// fakeManager changes a table at once, and checks nothing.
type fakeManager struct {
	*project.Table
	fail error
}

// newFakeManager returns a manager that has the project shop.
func newFakeManager() *fakeManager {
	return &fakeManager{Table: project.NewTable(&project.Project{
		ID: "shop", State: project.Active, Version: 1, AdminToken: project.HashToken(shopToken), Keys: []project.Key{{ID: shopKey, Secret: "private"}},
	})}
}

func (m *fakeManager) put(p *project.Project) (*project.Project, error) {
	if m.fail != nil {
		return nil, m.fail
	}
	p.Version++
	m.Store(project.NewSet(append(slices.Clone(m.Current().All()), p)...))
	return p, nil
}

func (m *fakeManager) Create(_ context.Context, p *project.Project) (*project.Project, error) {
	p.State = project.Active
	return m.put(p)
}

func (m *fakeManager) Change(_ context.Context, id mesh.Project, edit func(*project.Project) error) (*project.Project, error) {
	p := m.Current().Of(id).Clone()
	if p.State.Gone() {
		return nil, project.ErrNotFound
	}
	if err := edit(p); err != nil {
		return nil, err
	}
	return m.put(p)
}

// roomsOfProjects lists a room of the same name in two projects.
type roomsOfProjects struct{ Rooms }

func (roomsOfProjects) ListRooms(context.Context, []mesh.RoomName) ([]RoomInfo, error) {
	return []RoomInfo{
		{Room: mesh.Room{Name: "standup"}, Participants: 9},
		{Room: mesh.Room{Name: mesh.Project("shop").Room("standup"), CreatedAt: time.Unix(0, 0), Regions: "eu-west"}, Participants: 2, Publishers: 1},
	}, nil
}

// projectsAPI is an API with projects, rooms and sessions.
type projectsAPI struct {
	*stub
	t     *testing.T
	api   *API
	asked []*session.Request
}

func newProjectsAPI(t *testing.T, change func(*Config)) *projectsAPI {
	p := &projectsAPI{stub: newStub(), t: t}
	p.rooms, p.manager = roomsOfProjects{}, newFakeManager()
	var mu sync.Mutex
	p.sessions = func(_ context.Context, r *session.Request) (*session.Response, error) {
		mu.Lock()
		defer mu.Unlock()
		p.asked = append(p.asked, r)
		return &session.Response{}, nil
	}
	p.api, _ = newTestAPI(t, p.stub, change)
	return p
}

// send sends a request such as "PATCH /v1/projects/shop {}" with a token.
func (p *projectsAPI) send(bearer, request string) answer {
	parts := append(strings.SplitN(request, " ", 3), "")
	return ask(p.api, parts[0], parts[1], parts[2], "Authorization", "Bearer "+bearer)
}

// want is send for a request that has to get a status. It returns the body.
func (p *projectsAPI) want(status int, bearer, request string) string {
	p.t.Helper()
	got := p.send(bearer, request)
	require.Equal(p.t, status, got.status, "%.200s: %s", request, got.body)
	return got.body
}

func (p *projectsAPI) made(bearer, request string) (a ProjectAnswer) {
	p.t.Helper()
	require.NoError(p.t, json.Unmarshal([]byte(p.want(http.StatusCreated, bearer, request)), &a))
	return a
}

func (p *projectsAPI) lastLine() string {
	e := p.audited[len(p.audited)-1]
	return strings.Join([]string{e.Project.String(), e.Actor, e.Action, e.Object, e.Change, e.Outcome}, ",")
}

func TestSecretsAreShownOnce(t *testing.T) {
	p := newProjectsAPI(t, nil)
	created := p.made(adminToken, `POST /v1/projects {"id":"blog","name":"Blog","limits":{"rooms":3},
		"settings":{"oidc":{"client_secret":"private"},"push":{"apns":{"key":"private"},"fcm":{"credentials":"private"}}}}`)
	require.Equal(t, "blog,admin,project.create,project/blog,key/"+created.Key.ID+",ok", p.lastLine())
	added := p.made(created.AdminToken, `POST /v1/projects/blog/keys {"name":"backend"}`)
	require.Equal(t, "blog,project-admin,key.add,key/"+added.Key.ID+",,ok", p.lastLine())
	replaced := p.made(created.AdminToken, "POST /v1/projects/blog/admin-token")
	p.want(http.StatusUnauthorized, created.AdminToken, "GET /v1/projects/blog")

	stored := p.manager.Current().Get("blog")
	require.Equal(t, []project.Key{created.Key.Key, added.Key.Key}, stored.Keys)
	require.Equal(t, mesh.Project("blog"), token.ProjectOf(added.Key.ID))
	require.Equal(t, project.Limits{Rooms: 3}, stored.Limits)

	shown, err := json.Marshal([]any{
		created.Project, p.want(http.StatusOK, replaced.AdminToken, "GET /v1/projects/blog"), p.want(http.StatusOK, adminToken, "GET /v1/projects"),
		p.want(http.StatusOK, adminToken, `PATCH /v1/projects/blog {"settings":{"oidc":{"client_secret":"private too"}}}`),
		p.want(http.StatusNotFound, adminToken, "DELETE /v1/projects/blog/keys/"+added.Key.Secret),
		p.want(http.StatusNotFound, adminToken, "DELETE /v1/projects/"+replaced.AdminToken),
		p.want(http.StatusAccepted, adminToken, "DELETE /v1/projects/blog"), p.audited,
	})
	require.NoError(t, err)
	for _, secret := range []string{"private", created.Key.Secret, added.Key.Secret, created.AdminToken, replaced.AdminToken, stored.AdminToken} {
		require.NotContains(t, string(shown), secret)
	}
}

func TestPatchOfAProject(t *testing.T) {
	p := newProjectsAPI(t, nil)
	patch := func(body, line string) *project.Project {
		t.Helper()
		p.want(http.StatusOK, adminToken, "PATCH /v1/projects/shop "+body)
		require.Equal(t, "shop,admin,"+line+",ok", p.lastLine())
		return p.manager.Current().Get("shop")
	}
	patch(`{"name":"Shop","limits":{"rooms":3,"participants":2000000000},"settings":{"codecs":["a","b"],"oidc":{"issuer":"i","client_secret":"s"}}}`,
		"project.update,project/shop,limits.participants limits.rooms name settings.codecs settings.oidc.client_secret settings.oidc.issuer")
	got := patch(`{"name":"Shop","Limits":{"rooms":null,"mbit":1.5},"settings":{"codecs":["c"],"oidc":{"issuer":"j","client_secret":"(hidden)"}}}`,
		"project.update,project/shop,limits.mbit limits.rooms settings.codecs settings.oidc.issuer")
	require.Equal(t, project.Limits{Participants: 2e9, Mbit: 1.5}, got.Limits)
	require.Equal(t, project.Settings{Codecs: []string{"c"}, OIDC: project.OIDC{Issuer: "j", ClientSecret: "s"}}, got.Settings)

	same := patch("", "project.update,project/shop,")
	require.Equal(t, got.Version+1, same.Version, "an empty patch stores the project, which seals it again")
	require.Equal(t, got.Settings, same.Settings)

	read := fmt.Sprintf(`{"version":%d,"name":"Shop 2"}`, same.Version)
	patch(read, "project.update,project/shop,name")
	p.want(http.StatusConflict, adminToken, "PATCH /v1/projects/shop "+read)
	require.Equal(t, same.Version+1, p.manager.Current().Get("shop").Version)

	require.Equal(t, project.Suspended, patch(`{"state":"suspended"}`, "project.suspend,project/shop,").State)
	got = patch(`{"state":"active","name":null,"settings":null}`,
		"project.resume,project/shop,name settings.codecs settings.oidc.client_secret settings.oidc.issuer")
	require.Equal(t, project.Active, got.State)
	require.Zero(t, got.Settings)
	require.Len(t, got.Keys, 1)
}

func TestProjectWarnsOfACeilingWithoutVideo(t *testing.T) {
	p := newProjectsAPI(t, nil)
	require.Contains(t, p.want(http.StatusOK, adminToken, `PATCH /v1/projects/shop {"limits":{"publisher_kbit":100}}`), "With limits.publisher_kbit at 100, calls have only audio")
	require.NotContains(t, p.want(http.StatusOK, adminToken, `PATCH /v1/projects/shop {"limits":{"publisher_kbit":150}}`), "warnings")
}

func TestProjectsRefuseBadInput(t *testing.T) {
	p := newProjectsAPI(t, nil)
	before := p.manager.Current()
	for request, want := range map[string]string{
		`POST /v1/projects {}`:                                             "1 to 40 characters",
		`POST /v1/projects {"id":"a/b"}`:                                   "only a-z",
		`POST /v1/projects {"id":"a","keys":[]}`:                           `unknown field \"keys\"`,
		`POST /v1/projects/shop/keys {"secret":"private"}`:                 `unknown field \"secret\"`,
		`POST /v1/projects/shop/admin-token {"token":"private"}`:           `unknown field \"token\"`,
		`PATCH /v1/projects/shop {"limits":{"romos":1}}`:                   `did you mean \"limits.rooms\"`,
		`PATCH /v1/projects/shop {"limits":{"minutes":null}}`:              `unknown field \"minutes\"`,
		`PATCH /v1/projects/shop {"admin_token":"private"}`:                `unknown field \"admin_token\"`,
		`PATCH /v1/projects/shop {"limits":{"rooms":1.5}}`:                 "limits.rooms cannot be a JSON number 1.5: it must be a whole number",
		`PATCH /v1/projects/shop {"settings":{"push":{"apns":"private"}}}`: "settings.push.apns cannot be a JSON string",
		`PATCH /v1/projects/shop {"state":"deleting"}`:                     "neither active nor suspended",
		`PATCH /v1/projects/shop {"state":null}`:                           "neither active nor suspended",
		`PATCH /v1/projects/shop null`:                                     "not a JSON object",
		`PATCH /v1/projects/shop {} {}`:                                    "not a JSON object",
		`PATCH /v1/projects/shop {"name":private}`:                         "not a JSON object",
	} {
		body := p.want(http.StatusBadRequest, adminToken, request)
		require.Contains(t, body, want, request)
		require.NotContains(t, body, "private", request)
		require.Contains(t, p.lastLine(), ",invalid_argument", request)
	}
	p.want(http.StatusRequestEntityTooLarge, adminToken, `PATCH /v1/projects/shop {"name":"`+strings.Repeat("n", maxProjectBody)+`"}`)
	p.want(http.StatusConflict, adminToken, "DELETE /v1/projects/default")
	require.Same(t, before, p.manager.Current())
}

func TestErrorsOfTheManager(t *testing.T) {
	p := newProjectsAPI(t, nil)
	for _, c := range []struct {
		kind    error
		status  int
		outcome string
		shown   bool
	}{
		{project.ErrInvalid, http.StatusBadRequest, "invalid_argument", true},
		{project.ErrConflict, http.StatusConflict, "failed_precondition", true},
		{project.ErrUnavailable, http.StatusServiceUnavailable, "unavailable", true},
		{project.ErrNotFound, http.StatusNotFound, "not_found", false},
		{errors.New("disk"), http.StatusInternalServerError, "internal", false},
	} {
		p.manager.fail = fmt.Errorf("%w: the cause", c.kind)
		body := p.want(c.status, adminToken, `PATCH /v1/projects/shop {"state":"suspended","limits":{"rooms":1}}`)
		require.Equal(t, c.shown, strings.Contains(body, "the cause"), body)
		require.Equal(t, "shop,admin,project.suspend,project/shop,limits.rooms,"+c.outcome, p.lastLine())
	}
}

func TestWithdrawingKeys(t *testing.T) {
	p := newProjectsAPI(t, nil)
	made := p.made(adminToken, "POST /v1/projects/default/keys").Key
	var shown ProjectAnswer
	p.send(adminToken, "GET /v1/projects/default").decode(t, &shown)
	require.Equal(t, []ProjectKey{{Key: project.Key{ID: testKey}, Configured: true}, {Key: project.Key{ID: made.ID, Created: made.Created}}}, shown.Project.Keys)
	require.Contains(t, p.want(http.StatusConflict, adminToken, "DELETE /v1/projects/default/keys/"+testKey), "configuration files")
	for _, foreign := range []string{testKey, made.ID} {
		require.Equal(t, p.want(http.StatusNotFound, shopToken, "DELETE /v1/projects/shop/keys/none"), p.want(http.StatusNotFound, shopToken, "DELETE /v1/projects/shop/keys/"+foreign))
	}

	p.want(http.StatusOK, adminToken, `PATCH /v1/projects/shop {"settings":{"webhooks":[{"url":"u","key":"`+shopKey+`"}]}}`)
	require.Contains(t, p.want(http.StatusConflict, shopToken, "DELETE /v1/projects/shop/keys/"+shopKey), "--webhook-key")
	p.want(http.StatusOK, adminToken, `PATCH /v1/projects/shop {"settings":{"webhooks":[{"url":"u"}]}}`)
	p.want(http.StatusNoContent, shopToken, "DELETE /v1/projects/shop/keys/"+shopKey)
	require.Contains(t, p.want(http.StatusOK, shopToken, "GET /v1/projects/shop"), `"keys":[]`)
}

// requestsAbout returns a request to each route that names a project.
func requestsAbout(a *API, id string) (requests []string) {
	for _, route := range a.routed {
		if strings.Contains(route, projectRoute) {
			requests = append(requests, strings.NewReplacer("{id}", id, "{key}", shopKey).Replace(route))
		}
	}
	for _, target := range []string{"/v1/sessions?", "/v1/sessions/report?room=r&", "/v1/sessions/PA_A?", "/v1/sessions/overview?"} {
		requests = append(requests, "GET "+target+"project="+id)
	}
	return requests
}

func TestAnAdministratorCannotTellThatAnotherProjectExists(t *testing.T) {
	p := newProjectsAPI(t, nil)
	answers := func(id string) (all []string) {
		for _, request := range append(requestsAbout(p.api, id), "GET /v1/projects", `POST /v1/projects {"id":"`+id+`"}`) {
			got := p.send(shopToken, request)
			require.Equal(t, request == "GET /v1/projects", got.status < 400, request)
			all = append(all, fmt.Sprint(got.status, got.body))
		}
		return all
	}
	without := answers("blog")
	p.made(adminToken, `POST /v1/projects {"id":"blog"}`)
	require.Equal(t, without, answers("blog"))
	require.Equal(t, without, answers("default"))
	require.Empty(t, p.asked)
	for _, e := range p.audited {
		require.True(t, e.Actor == actorAdmin || e.Project == "shop" && e.Actor == actorProjectAdmin, "%+v", e)
	}
	for _, target := range []string{"/v1/status", "/v1/mesh?project=shop", "/debug/rooms/r?project=shop"} {
		p.want(http.StatusUnauthorized, shopToken, "GET "+target)
	}
	for _, wrong := range []string{"", "mpa_", "mpa_shop_", "mpa_blog_RANDOM", "mpa_default_", "mpa_none_RANDOM", project.HashToken(shopToken)} {
		p.want(http.StatusUnauthorized, wrong, "GET /v1/projects")
	}
}

func TestWhatAnAdministratorMayDo(t *testing.T) {
	p := newProjectsAPI(t, nil)
	require.Contains(t, p.want(http.StatusOK, shopToken, "GET /v1/projects"), `"operator":false`)
	require.JSONEq(t, `{"rooms":[{"name":"standup","participants":2,"publishers":1,"created":"1970-01-01T00:00:00Z","regions":["eu-west"],"recording":false}]}`,
		p.want(http.StatusOK, shopToken, "GET /v1/projects/shop/rooms"))
	p.want(http.StatusForbidden, shopToken, `PATCH /v1/projects/shop {"limits":null}`)
	p.want(http.StatusForbidden, shopToken, "DELETE /v1/projects/shop")
	require.Equal(t, "shop,project-admin,project.delete,project/shop,,permission_denied", p.lastLine())

	p.want(http.StatusOK, adminToken, `PATCH /v1/projects/shop {"state":"suspended"}`)
	for _, request := range []string{"GET /v1/projects/shop", "GET /v1/projects/shop/rooms", "GET /v1/sessions"} {
		p.want(http.StatusOK, shopToken, request)
	}
	for _, request := range []string{"POST /v1/projects/shop/keys", "DELETE /v1/projects/shop/keys/" + shopKey, "POST /v1/projects/shop/admin-token"} {
		require.Contains(t, p.want(http.StatusForbidden, shopToken, request), "suspended")
	}
	p.want(http.StatusNoContent, adminToken, "DELETE /v1/projects/shop/keys/"+shopKey)

	for range 2 {
		require.Contains(t, p.want(http.StatusAccepted, adminToken, "DELETE /v1/projects/shop"), `"deleting"`)
	}
	p.want(http.StatusUnauthorized, shopToken, "GET /v1/projects/shop")
	p.manager.Store(project.NewSet(&project.Project{ID: "shop", State: project.Deleted}))
	require.Contains(t, p.want(http.StatusOK, adminToken, "GET /v1/projects/shop"), `"deleted"`)
	require.NotContains(t, p.want(http.StatusOK, adminToken, "GET /v1/projects"), "shop")
}

func TestWhatAProjectUsesNow(t *testing.T) {
	p := newProjectsAPI(t, nil)
	var err error
	p.api.deps.ProjectNow = func(_ context.Context, id mesh.Project) (ProjectNow, []mesh.Missing, error) {
		require.Equal(t, mesh.Project("shop"), id)
		return ProjectNow{Participants: 2, Rooms: 1, Mbit: 0.5}, nil, err
	}
	require.Contains(t, p.want(http.StatusOK, shopToken, "GET /v1/projects/shop"), `"now":{"participants":2,"rooms":1,"recordings":0,"mbit":0.5}`)
	err = ErrUnavailable
	require.NotContains(t, p.want(http.StatusOK, shopToken, "GET /v1/projects/shop"), `"now"`)
}

func TestAdministratorsAreLimitedByProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProjectsAPI(t, nil)
		blog := p.made(adminToken, `POST /v1/projects {"id":"blog"}`).AdminToken
		for range adminReadsSaved / time.Second {
			p.made(shopToken, "POST /v1/projects/shop/keys")
		}
		p.want(http.StatusTooManyRequests, shopToken, "POST /v1/projects/shop/keys")
		p.made(blog, "POST /v1/projects/blog/keys")
		p.made(adminToken, "POST /v1/projects/shop/keys")
		time.Sleep(time.Second)
		p.made(shopToken, "POST /v1/projects/shop/keys")
		p.want(http.StatusTooManyRequests, shopToken, "GET /v1/projects/shop")
		time.Sleep(time.Second)
		for range adminReadsPerSecond {
			p.want(http.StatusOK, shopToken, "GET /v1/projects/shop")
		}
		require.Contains(t, p.want(http.StatusTooManyRequests, shopToken, "GET /v1/projects/shop"), "too many requests")
	})
}

func TestProjectsWithoutAToken(t *testing.T) {
	const local = "127.0.0.1:7880"
	for _, c := range []struct {
		name              string
		config            func(*Config)
		from, host        string
		header, withValue string
		allowed           bool
	}{
		{name: "a program on this machine", allowed: true},
		{name: "meridian dev", config: func(c *Config) { c.AdminToken = token.DevLongSecret }, host: "localhost:7880", allowed: true},
		{name: "the console", from: "[::1]:5000", host: "[::1]:7880", header: "Sec-Fetch-Site", withValue: "same-origin", allowed: true},
		{name: "only open_status", config: func(c *Config) { c.TokenPolicy = TokensClosed }},
		{name: "only open_tokens", config: func(c *Config) { c.OpenStatus = false }},
		{name: "a public demo with an admin token", config: func(c *Config) { c.AdminToken = adminToken }},
		{name: "another machine", from: "203.0.113.7:5000"},
		{name: "a proxy on this machine", header: "X-Forwarded-For", withValue: "203.0.113.7"},
		{name: "a page of another port", header: "Sec-Fetch-Site", withValue: "same-site"},
		{name: "a page in an old browser", header: "Origin", withValue: "https://other.example"},
		{name: "a page whose name points here", host: "other.example:7880", header: "Sec-Fetch-Site", withValue: "same-origin"},
		{name: "a former administrator", header: "Authorization", withValue: "Bearer mpa_shop_FORMER"},
	} {
		p := newProjectsAPI(t, func(cfg *Config) {
			if cfg.OpenStatus, cfg.TokenPolicy, cfg.AdminToken = true, TokensOpen, ""; c.config != nil {
				c.config(cfg)
			}
		})
		r := httptest.NewRequest(http.MethodPost, "/v1/projects", strings.NewReader(`{"id":"blog"}`))
		r.RemoteAddr, r.Host = cmp.Or(c.from, local), cmp.Or(c.host, local)
		if c.header != "" {
			r.Header.Set(c.header, c.withValue)
		}
		w := httptest.NewRecorder()
		p.api.Handler().ServeHTTP(w, r)
		require.Equal(t, map[bool]int{true: http.StatusCreated, false: http.StatusUnauthorized}[c.allowed], w.Code, c.name)
		require.Equal(t, c.allowed, p.manager.Current().Get("blog") != nil, c.name)
		require.Empty(t, w.Header().Get("Access-Control-Allow-Origin"), c.name)
		require.Empty(t, p.audited[0].Actor, c.name)
	}
}

func TestSessionsOfAProject(t *testing.T) {
	p := newProjectsAPI(t, func(c *Config) { c.OpenStatus, c.TokenPolicy = true, TokensOpen })
	for _, c := range []struct {
		bearer, query, actor string
		want                 mesh.Project
	}{
		{adminToken, "", actorAdmin, mesh.DefaultProject},
		{adminToken, "&project=shop", actorAdmin, "shop"},
		{shopToken, "", actorProjectAdmin, "shop"},
		{"", "&project=default", "", mesh.DefaultProject},
	} {
		p.asked = nil
		require.Contains(t, p.want(http.StatusOK, c.bearer, "GET /v1/sessions/report?room=r"+c.query), `"room":"r"`)
		require.Equal(t, strings.Join([]string{c.want.String(), c.actor, audit.SessionRead, "mesh,,ok"}, ","), p.lastLine())
		require.Equal(t, c.want.Room("r"), p.asked[0].Find.Room)
		for _, target := range []string{"?", "?bad=true&search=a", "/overview?"} {
			p.send(c.bearer, "GET /v1/sessions"+target+c.query)
		}
		require.GreaterOrEqual(t, len(p.asked), 4)
		for _, r := range p.asked {
			require.Equal(t, c.want, r.Project)
		}
	}
	p.want(http.StatusUnauthorized, "", "GET /v1/sessions?project=shop")
	p.want(http.StatusUnauthorized, "mpa_shop_FORMER", "GET /v1/sessions")
	p.want(http.StatusNotFound, adminToken, "GET /v1/sessions?project=none")
}

func TestOnlyTheOperatorFindsASessionInAnyProject(t *testing.T) {
	p := newProjectsAPI(t, nil)
	p.sessions = func(_ context.Context, r *session.Request) (*session.Response, error) {
		who := session.Who{Session: mesh.ParticipantID("PA_" + r.Project.String()), Room: r.Project.Room("r")}
		if !slices.Contains(r.Find.Sessions, who.Session) {
			return &session.Response{}, nil
		}
		return &session.Response{Parts: []session.Part{{Leg: session.Leg{Who: who}}}}, nil
	}
	p.api, _ = newTestAPI(t, p.stub, func(c *Config) { c.OpenStatus, c.TokenPolicy = true, TokensOpen })
	require.Contains(t, p.want(http.StatusOK, adminToken, "GET /v1/sessions/PA_shop"), `"project":"shop"`)
	require.Equal(t, "shop,admin,"+audit.SessionRead+",session/PA_shop,,ok", p.lastLine())
	p.want(http.StatusOK, adminToken, "GET /v1/sessions/PA_default")
	p.want(http.StatusOK, shopToken, "GET /v1/sessions/PA_shop")
	none := p.want(http.StatusNotFound, adminToken, "GET /v1/sessions/PA_none")
	for bearer, target := range map[string]string{adminToken: "PA_shop?project=default", shopToken: "PA_default", "": "PA_shop"} {
		require.Equal(t, none, p.want(http.StatusNotFound, bearer, "GET /v1/sessions/"+target))
	}
}

func TestViewsShowRoomsWithTheirProjects(t *testing.T) {
	p := newProjectsAPI(t, nil)
	ours := mesh.Project("shop").Room("r")
	link := LinkStatus{Flows: []FlowStatus{{Room: "r", Source: "TR_default"}, {Room: ours, Source: "TR_shop"}}}
	p.status = Status{Links: []LinkStatus{link}, Rooms: []RoomStatus{{Name: "r", Owner: "of-default"}, {Name: ours, Owner: "of-shop"}}}
	p.mesh = Mesh{Views: []NodeAnswer{{Problem: "away"}, {View: &NodeView{
		Links: []LinkView{{LinkStatus: link}}, Rooms: []NodeRoom{{Name: "r", Owner: "of-default"}, {Name: ours, Owner: "of-shop"}},
		Webhooks: []WebhookStatus{{URL: "of-default"}, {Project: "shop", URL: "of-shop"}},
	}}}}
	for target, want := range map[string][]string{
		"/v1/status":                   {"default", "shop"},
		"/v1/status?project=shop":      {"shop"},
		"/v1/status?project=default":   {"default"},
		"/v1/mesh":                     {"default", "shop"},
		"/v1/mesh?project=shop":        {"shop"},
		"/v1/mesh?project=shop&room=r": {"default", "shop"},
		"/debug/rooms/r":               {"default"},
		"/debug/rooms/r?project=shop":  {"shop"},
	} {
		body := p.want(http.StatusOK, adminToken, "GET "+target)
		require.NotContains(t, body, string(ours), target)
		for id, field := range map[string]string{"default": "", "shop": `"project":"shop",`} {
			for _, part := range []string{`"room":"r",` + field + `"source":"TR_` + id, `"name":"r",` + field + `"`, "of-" + id} {
				require.True(t, !slices.Contains(want, id) || strings.Contains(body, part), "%s lacks %s: %s", target, part, body)
			}
			require.Equal(t, slices.Contains(want, id), strings.Contains(body, "TR_"+id) || strings.Contains(body, "of-"+id), "%s: %s", target, body)
		}
	}
	p.want(http.StatusOK, adminToken, "GET /v1/mesh?project=shop&room=r")
	require.Equal(t, ours, p.meshRoom)
	p.want(http.StatusNotFound, adminToken, "GET /debug/rooms/"+url.PathEscape(string(ours)))
	p.want(http.StatusNotFound, adminToken, "GET /v1/mesh?project=none")
}

func TestAddedKeyDoesNotTakeOverSigning(t *testing.T) {
	p := newProjectsAPI(t, nil)
	signer := func() string {
		keys := token.Keys{}
		for _, k := range p.manager.Current().Get("shop").Keys {
			keys[k.ID] = k.Secret
		}
		key, _ := keys.SignerFor("shop", "")
		return key
	}
	keys := []string{shopKey}
	for round := range 500 {
		keys = append(keys, p.made(adminToken, "POST /v1/projects/shop/keys").Key.ID)
		require.Equal(t, keys[0], signer(), "round %d", round)
		if len(keys) == 4 {
			i := round % len(keys)
			p.want(http.StatusNoContent, adminToken, "DELETE /v1/projects/shop/keys/"+keys[i])
			keys = slices.Delete(keys, i, i+1)
		}
	}
}
