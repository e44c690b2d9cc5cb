package api

import (
	"context"
	"encoding/csv"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const shopUsageToken = "mpa_shop_usage"

// newUsageAPI serves a row for the project shop and one for the deleted project old, unless the database fails.
func newUsageAPI(t *testing.T, failure error) func(target, token string) answer {
	a, _ := newTestAPI(t, newStub(), nil)
	a.deps.Projects = project.NewTable(
		&project.Project{ID: "shop", Name: `=SUM(1,"2")`, State: project.Active, AdminToken: project.HashToken(shopUsageToken)},
		&project.Project{ID: "old", State: project.Deleted})
	a.deps.ProjectUsage = func(_ context.Context, id *mesh.Project, first, _ time.Time) (ProjectUsage, error) {
		u := ProjectUsage{Complete: true}
		for _, p := range []mesh.Project{"old", "shop"} {
			if id == nil || *id == p {
				u.Usage = append(u.Usage, UsageRow{p, "", first.Format(time.DateOnly), "eu", Minutes(90_030), 1 << 40, 2, 3, Minutes(60_000), 4, Minutes(30_000)})
			}
		}
		return u, failure
	}
	a.handler = a.routes()
	return func(target, token string) answer {
		return ask(a, http.MethodGet, "/v1/projects/"+target, "", "Authorization", "Bearer "+token)
	}
}

func TestUsageIsShownToTheOperatorAndTheOwnAdministrator(t *testing.T) {
	get := newUsageAPI(t, nil)
	require.JSONEq(t, `{"from":"2028-02-03","to":"2028-02-29","complete":true,"usage":[{"project":"shop","name":"=SUM(1,\"2\")","day":"2028-02-03",
		"region":"eu","participant_minutes":1.501,"bytes_in":1099511627776,"bytes_out":2,"recordings":3,"recording_minutes":1,"pushes":4,"direct_minutes":0.5}]}`,
		get("shop/usage?from=2028-02-03", shopUsageToken).body)
	for target, rows := range map[string]int{"-/usage": 2, "old/usage": 1, "default/usage": 0} {
		var u ProjectUsage
		get(target, adminToken).decode(t, &u)
		require.NotNil(t, u.Usage, target)
		require.Len(t, u.Usage, rows, target)
	}
	require.Equal(t, http.StatusForbidden, get("-/usage", shopUsageToken).status)
	require.Equal(t, http.StatusUnauthorized, get("shop/usage", "wrong").status)
	require.Equal(t, http.StatusNotFound, get("old/usage", shopUsageToken).status)
	require.Equal(t, get("none/usage", shopUsageToken).body, get("old/usage", shopUsageToken).body)
}

func TestUsageAsCSV(t *testing.T) {
	got := newUsageAPI(t, nil)("shop/usage?to=2026-12-05&format=csv", adminToken)
	require.Equal(t, "project,name,day,region,participant_minutes,bytes_in,bytes_out,recordings,recording_minutes,pushes\r\n"+
		`shop,"'=SUM(1,""2"")",2026-12-01,eu,1.501,1099511627776,2,3,1.000,4`+"\r\n", got.body)
	require.Equal(t, `attachment; filename="usage-2026-12-01-2026-12-05.csv"`, got.header.Get("Content-Disposition"))
	require.Equal(t, "true", got.header.Get(usageCompleteHeader))

	for name, want := range map[string]string{
		"+1": "'+1", "-1": "'-1", "@a": "'@a", "\t1": "'\t1", "\r=1": "'=1", " =1": "' =1", "a;=1": "a;'=1", "a\n=1": "a\n'=1", "A-B, Zürich = 1": "A-B, Zürich = 1",
	} {
		var text strings.Builder
		require.NoError(t, (&ProjectUsage{Usage: []UsageRow{{Name: name}}}).WriteCSV(&text))
		lines, err := csv.NewReader(strings.NewReader(text.String())).ReadAll()
		require.NoError(t, err)
		require.Equal(t, want, lines[1][1])
	}
}

func TestUsageRefusals(t *testing.T) {
	get := newUsageAPI(t, nil)
	for query, want := range map[string]string{
		"from=yesterday": "not a day", "to=2026-02-30": "not a day", "to=9999-12-31": "not a day", "from=2026-12-02&to=2026-12-01": "swap them",
		"from=2027-01-01&to=2028-01-02": "366 days", "format=xls": "neither json nor csv",
	} {
		got := get("-/usage?"+query, adminToken)
		require.Equal(t, http.StatusBadRequest, got.status, query)
		require.Contains(t, got.body, want)
	}
	require.Equal(t, http.StatusOK, get("-/usage?from=2028-01-01&to=2028-12-31", adminToken).status)

	off := newUsageAPI(t, ErrUsageOff)("default/usage", adminToken)
	require.Equal(t, http.StatusConflict, off.status)
	require.Contains(t, off.body, "create a project")
	away := newUsageAPI(t, errors.New("node eu-1 is down"))("shop/usage", shopUsageToken)
	require.Equal(t, http.StatusServiceUnavailable, away.status)
	require.NotContains(t, away.body, "eu-1")
	leaderless := newUsageAPI(t, ErrUnavailable)("shop/usage", shopUsageToken)
	require.Equal(t, http.StatusServiceUnavailable, leaderless.status)
	require.Contains(t, leaderless.body, "no quorum")
}

func TestUsageIsOfThePresentMonthInUTC(t *testing.T) {
	first, last, ok := parseDays(httptest.NewRecorder(), url.Values{}, time.Date(2027, 1, 1, 0, 30, 0, 0, time.FixedZone("", 3600)))
	require.True(t, ok)
	require.Equal(t, "2026-12-01 2026-12-31", first.Format(time.DateOnly)+" "+last.Format(time.DateOnly))
}
