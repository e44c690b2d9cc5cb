package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/tenant/token"
)

var sessionTargets = []string{"/v1/sessions", "/v1/sessions/report?room=r", "/v1/sessions/PA_A", "/v1/sessions/overview"}

// sessionsStub answers every query with its legs, or with its error.
type sessionsStub struct {
	*stub
	legs    []session.Part
	err     error
	queries []session.Query
}

func newSessionsAPI(t *testing.T, change func(*Config)) (*API, *sessionsStub) {
	began := time.Date(2026, 3, 1, 14, 0, 0, 0, time.UTC)
	s := &sessionsStub{stub: newStub(), legs: []session.Part{{Leg: session.Leg{
		Who: session.Who{Session: "PA_A", Room: "r", Identity: "alice", Kind: "standard"}, Node: "n", Region: "eu", Began: began, Until: began.Add(time.Minute),
	}}}}
	s.sessions = func(_ context.Context, r *session.Request) (*session.Response, error) {
		if r.Find != nil {
			s.queries = append(s.queries, *r.Find)
		}
		return &session.Response{Parts: s.legs}, s.err
	}
	a, _ := newTestAPI(t, s.stub, change)
	return a, s
}

func askAsAdmin(a *API, target string) answer {
	return ask(a, http.MethodGet, target, "", "Authorization", "Bearer "+adminToken)
}

func TestSessionsAccess(t *testing.T) {
	backend := mint(t, token.Claims{Grant: token.Grant{RoomCreate: true, RoomList: true, RoomAdmin: true, Room: "r"}})
	for _, c := range []struct {
		openStatus bool
		policy     TokenPolicy
		anybody    int
	}{
		{false, TokensClosed, http.StatusUnauthorized},
		{true, TokensClosed, http.StatusUnauthorized},
		{false, TokensOpen, http.StatusUnauthorized},
		{true, TokensOpen, http.StatusOK},
	} {
		a, _ := newSessionsAPI(t, func(cfg *Config) { cfg.OpenStatus, cfg.TokenPolicy = c.openStatus, c.policy })
		for _, target := range sessionTargets {
			require.Equal(t, c.anybody, ask(a, http.MethodGet, target, "").status, "%v %s", c, target)
			require.Equal(t, c.anybody, ask(a, http.MethodGet, target, "", "Authorization", "Bearer "+backend).status, "%v %s", c, target)
			got := askAsAdmin(a, target)
			require.Equal(t, http.StatusOK, got.status, got.body)
			require.Empty(t, got.header.Get("Access-Control-Allow-Origin"), "pages of other origins may not read it")
		}
	}
}

func TestSessionsAsJSON(t *testing.T) {
	a, s := newSessionsAPI(t, nil)
	const (
		summary = `"session":"PA_A","room":"r","identity":"alice","kind":"standard","client":{},"began":"2026-03-01T14:00:00Z","until":"2026-03-01T14:01:00Z",
			"totals":{"measured_ms":0,"bad_ms":0,"outage_ms":0,"score":0},"mos":0,"bad_share":0,
			"stays":[{"node":"n","region":"eu","began":"2026-03-01T14:00:00Z","until":"2026-03-01T14:01:00Z"}]`
		window = `"from":"2026-03-01T14:00:00Z","to":"2026-03-01T14:01:00Z","incomplete":false,"verdicts":[]`
	)
	require.JSONEq(t, `{"sessions":[{`+summary+`}]}`, askAsAdmin(a, "/v1/sessions").body)
	require.JSONEq(t, `{"room":"r",`+window+`,"sessions":[{`+summary+`,"events":[]}]}`, askAsAdmin(a, "/v1/sessions/report?room=r").body)
	require.JSONEq(t, `{`+window+`,"session":{`+summary+`,"events":[],"samples":[]}}`, askAsAdmin(a, "/v1/sessions/PA_A").body)

	s.legs = nil
	for _, target := range sessionTargets {
		require.NotContains(t, askAsAdmin(a, target).body, "null", target)
	}
	require.Equal(t, http.StatusNotFound, askAsAdmin(a, "/v1/sessions/PA_A").status)
}

func TestSessionsPassTheirFilters(t *testing.T) {
	a, s := newSessionsAPI(t, nil)
	got := askAsAdmin(a, "/v1/sessions?room=a%2Fb&user=al&call=c&from=2026-03-01T15:00:00+01:00&to=2026-03-01T14:30:00.0009Z&limit=3&after=1000.PA_B")
	require.Equal(t, http.StatusOK, got.status, got.body)
	require.Empty(t, got.header.Get("Warning"))
	from := time.Date(2026, 3, 1, 14, 0, 0, 0, time.UTC)
	q := s.queries[0]
	q.Limit = 0
	require.Equal(t, session.Query{
		Room: "a/b", Person: "al", Call: "c", Period: session.Period{From: from, To: from.Add(30 * time.Minute)},
		After: &session.Position{Began: time.UnixMilli(1000).UTC(), Session: "PA_B"},
	}, q)

	s.queries = nil
	got = askAsAdmin(a, "/v1/sessions/report?room=r&user=al&at=2026-03-01T14:00:00Z")
	require.Contains(t, got.header.Get("Warning"), "'user' is ignored")
	require.Equal(t, session.Query{Room: "r", Period: session.Period{To: from.Add(time.Millisecond)}, Limit: session.MaxLegs}, s.queries[0])
}

func TestSessionsRefuseBadInput(t *testing.T) {
	a, s := newSessionsAPI(t, nil)
	for target, want := range map[string]string{
		"?from=14:02":                                        "from is not a time",
		"?to=0001-01-01T00:00:00Z":                           "to is not a time",
		"/PA_A?to=9999-12-31T23:59:59Z":                      "to is not a time",
		"?from=2026-03-02T00:00:00Z&to=2026-03-01T00:00:00Z": "from is after to",
		"?limit=0":   "from 1 to 200",
		"?limit=201": "from 1 to 200",
		"?limit=all": "from 1 to 200",
		"?bad=very":  "bad is not true or false",
		"?after=x":   "not the cursor",
		"?rom=r":     `did you mean "room"`,
		"?user=%ff":  "user is not a name",
		"?room=" + strings.Repeat("r", mesh.MaxNameLength+1): "room is not a name",
		"/report":                "one room or one call",
		"/report?room=r&call=c":  "one room or one call",
		"/report?room=r&at=noon": "at is not a time",
		"/report?room=r&at=2026-03-01T00:00:00Z&to=2026-03-01T00:00:00Z": "at cannot be given with",
		"/overview?hours=0":    "from 1 to 2160",
		"/overview?hours=2161": "from 1 to 2160",
	} {
		got := askAsAdmin(a, "/v1/sessions"+target)
		var body struct{ Error, Hint string }
		got.decode(t, &body)
		require.Equal(t, http.StatusBadRequest, got.status, target)
		require.Contains(t, body.Error, want, target)
		require.NotEmpty(t, body.Hint, target)
	}
	require.Equal(t, http.StatusNotFound, askAsAdmin(a, "/v1/sessions/%ff").status)
	require.Empty(t, s.queries)
}

func TestSessionsWithoutADatabase(t *testing.T) {
	a, s := newSessionsAPI(t, nil)
	for _, target := range sessionTargets {
		s.err = fmt.Errorf("node: %w", session.ErrOff)
		got := askAsAdmin(a, target)
		require.Equal(t, http.StatusConflict, got.status, target)
		require.Contains(t, got.body, "sessions.store")

		s.err = errors.New("dial db.internal: refused")
		got = askAsAdmin(a, target)
		require.Equal(t, http.StatusServiceUnavailable, got.status, target)
		require.NotEmpty(t, got.header.Get("Retry-After"))
		require.NotContains(t, got.body, "db.internal")
	}
}

func TestReadsOfSessionsAreAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, s := newSessionsAPI(t, nil)
		lines := func() (all []string) {
			for _, e := range s.audited {
				require.Equal(t, audit.SessionRead, e.Action)
				all = append(all, strings.Join([]string{e.Actor, e.Object, e.Change, e.Outcome}, ","))
			}
			s.audited = nil
			return all
		}
		poll := func() {
			ask(a, http.MethodGet, "/v1/sessions?user=alice", "")
			for _, target := range []string{"?user=alice", "?user=bob", "/report?room=a%2Fb", "/report?call=c", "/PA_A", "/overview"} {
				askAsAdmin(a, "/v1/sessions"+target)
			}
		}
		want := []string{
			",mesh,of one user,unauthenticated", "admin,mesh,of one user,ok", "admin,mesh,of one user,ok",
			"admin,room/a%2Fb,,ok", "admin,call/c,,ok", "admin,session/PA_A,,ok",
		}
		poll()
		require.Equal(t, want, lines())
		time.Sleep(10*time.Minute - time.Second)
		poll()
		require.Empty(t, lines())
		time.Sleep(2 * time.Second)
		poll()
		require.Equal(t, want, lines())

		a, s = newSessionsAPI(t, func(c *Config) { c.OpenStatus, c.TokenPolicy = true, TokensOpen })
		ask(a, http.MethodGet, "/v1/sessions", "")
		require.Equal(t, []string{",mesh,,ok"}, lines(), "a stranger on an open node is not the admin")
	})
}
