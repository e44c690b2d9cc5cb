package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

var meetingBegan = time.Date(2026, 3, 1, 14, 0, 0, 0, time.UTC)

// legOf returns a leg with samples. If it is lossy, its upload loses 12 % from 130 s to 160 s after its beginning.
func legOf(who session.Who, began time.Time, length time.Duration, lossy bool) session.Part {
	log := session.NewLog(session.Leg{Who: who, Node: "eu-west-1", Region: "eu-west", Began: began})
	log.Event(session.Event{At: began, Kind: session.Joined})
	log.Event(session.Event{At: began, Kind: session.Connected, Detail: "udp"})
	log.Event(session.Event{At: began, Kind: session.Published, Detail: "microphone"})
	for d := 5 * time.Second; d <= length; d += 5 * time.Second {
		s := session.Sample{At: began.Add(d), SpanMs: 5000, RTTMs: 30, MOS: 4.4, Up: session.Direction{Kbps: 40}, Down: session.Direction{Kbps: 40}}
		if lossy && d > 130*time.Second && d <= 160*time.Second {
			s.Up.Loss, s.MOS = 0.12, 2.5
		}
		log.Sample(s)
	}
	log.End(began.Add(length), session.Left)
	p, _ := log.Pending()
	return p
}

// serveSessions serves the API of a node whose database has some legs. It returns a function that runs 'meridian sessions' against it.
func serveSessions(t *testing.T, legs ...session.Part) func(args ...string) (string, error) {
	db, err := sqldb.Open(t.Context(), sqldb.Config{File: filepath.Join(t.TempDir(), "calls.db"), Create: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	ask := func(ctx context.Context, r *session.Request) (*session.Response, error) {
		return sqldb.Scope{Engine: db, Project: r.Project}.Timelines(ctx, r)
	}
	_, err = ask(t.Context(), &session.Request{Write: legs})
	require.NoError(t, err)
	cfg := api.DefaultConfig()
	cfg.Keys, cfg.AdminToken, cfg.RequestTimeout = token.Keys{devmesh.Key: devmesh.Secret}, accessAdminToken, onlyAHang
	a, err := api.New(cfg, api.Deps{
		Edges:    func(context.Context, api.EdgeQuery) api.EdgeList { return api.EdgeList{} },
		Ready:    func() []string { return nil },
		Status:   func(context.Context) api.Status { return api.Status{} },
		Mesh:     func(context.Context, mesh.RoomName) (api.Mesh, error) { return api.Mesh{}, nil },
		Sessions: ask,
		Projects: project.NewTable(&project.Project{ID: "shop", State: project.Active}),
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	server := httptest.NewServer(a.Handler())
	t.Cleanup(server.Close)
	return func(args ...string) (string, error) {
		return run(append(append([]string{"sessions"}, args...), "--url", server.URL, "--admin-token", accessAdminToken)...)
	}
}

// suggested returns the arguments of the commands that an output names, as a shell reads them.
func suggested(t *testing.T, out string) (commands [][]string) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("there is no bash")
	}
	for line := range strings.Lines(out) {
		if words, ok := strings.CutPrefix(line, "  meridian sessions "); ok {
			args, err := exec.Command("bash", "-c", `printf '%s\0' `+words).Output()
			require.NoError(t, err, line)
			commands = append(commands, strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00"))
		}
	}
	require.NotEmpty(t, commands, out)
	return commands
}

func TestFromAComplaintToTheVerdict(t *testing.T) {
	const room = "-json it's $(echo x) \\ \x1b[2J\u009b\u202e"
	sessions := serveSessions(t,
		legOf(session.Who{Session: "PA_A", Room: room, Identity: "alice", Name: "Alice\n\x1b[31m", Client: session.Client{SDK: "js\x1b[2J"}}, meetingBegan, 10*time.Minute, false),
		legOf(session.Who{Session: "PA_B", Room: room, Identity: "bob", Name: "Bob"}, meetingBegan, 10*time.Minute, true),
		legOf(session.Who{Session: "PA_C", Room: "other", Identity: "alice"}, time.Now().Add(-time.Hour), time.Minute, false),
	)
	try := func(args ...string) string {
		out, err := sessions(args...)
		require.NoError(t, err, args)
		require.False(t, strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }), "%q", out)
		require.NotContains(t, out, accessAdminToken)
		return out
	}
	out := try("--user", "alice", "--at", "2026-03-01 14:02 UTC")
	require.Regexp(t, `\n\d\d:\d\d:\d\d to \d\d:\d\d:\d\d: Bob's upload lost 12 %`, out)
	require.NotContains(t, out, "PA_C")
	for _, next := range suggested(t, out) {
		out := try(next...)
		require.Contains(t, out, "Bob's upload lost 12 %", next)
		for _, further := range suggested(t, out) {
			require.Contains(t, try(further...), "PA_B", further)
		}
	}

	var found struct {
		report.List
		Reports []report.Room `json:"reports"`
	}
	require.NoError(t, json.Unmarshal([]byte(try("--user", "alice", "--at", "2026-03-01T14:02:00Z", "--json")), &found))
	require.EqualValues(t, room, found.Sessions[0].Room)
	require.Equal(t, verdict.Upload, found.Reports[0].Verdicts[0].Cause)

	out = try("--user", "alice", "--limit", "1")
	require.Contains(t, out, "PA_C")
	next := suggested(t, out)
	out = try(next[len(next)-1]...)
	require.Contains(t, out, "PA_A")
	require.NotContains(t, out, "--after")

	out = try("--user", "alice", "--at", "2026-02-01 14:02")
	require.Contains(t, out, "No session of alice from 2026-02-01 13:57:00 to 14:07:00")
	require.Contains(t, try(suggested(t, out)[0]...), "PA_A")

	require.Contains(t, try("report", "--call", "none"), "No session was found")
	require.Contains(t, try("--user", "nobody"), "--project names another")
	require.Contains(t, try("--user", "PA_A"), "sessions show PA_A")
	require.Contains(t, try("show", "PA_A"), `Client: "js\x1b[2J"`)
	out = try("overview")
	require.Regexp(t, `\neu-west +1 +0 +1 +4\.40 `, out)
	require.Contains(t, try(suggested(t, out)[0]...), "PA_C")

	_, err := sessions("show", "PA_X")
	require.ErrorContains(t, err, "no such session")
	require.NotContains(t, err.Error(), "older release")
}

// troubledLegs returns a good session of the project shop, and one for each kind of bad session.
func troubledLegs() []session.Part {
	began := time.Now().Add(-time.Hour)
	who := func(id string) session.Who {
		return session.Who{Session: mesh.ParticipantID("PA_" + id), Room: mesh.Project("shop").Room("r"), Identity: mesh.Identity(id)}
	}
	legs := []session.Part{legOf(who("good"), began, time.Minute, false), legOf(who("lossy"), began, 5*time.Minute, true)}
	for id, write := range map[string]func(*session.Log){
		"refused":     func(l *session.Log) { l.Refuse(began, "the room is full") },
		"unconnected": func(l *session.Log) { l.End(began.Add(time.Minute), session.NeverConnected) },
		"stopped":     func(l *session.Log) { l.End(began.Add(time.Minute), session.NodeStopped) },
		"limited": func(l *session.Log) {
			l.Event(session.Event{At: began, Kind: session.Paused, Detail: session.ProjectLimit})
			l.End(began.Add(time.Minute), session.Left)
		},
	} {
		log := session.NewLog(session.Leg{Who: who(id), Began: began})
		write(log)
		p, _ := log.Pending()
		legs = append(legs, p)
	}
	return legs
}

func TestSessionsListsBadOnesAlone(t *testing.T) {
	sessions := serveSessions(t, troubledLegs()...)
	first, err := sessions("--bad", "--project", "shop", "--limit", "3")
	require.NoError(t, err)
	next := suggested(t, first)
	second, err := sessions(next[len(next)-1]...)
	require.NoError(t, err)
	require.Regexp(t, `(?s)^Bad sessions.*PA_unconnected.*PA_stopped.*PA_refused.*PA_lossy.*PA_limited[^\n]*video paused`, first+second)
	require.NotContains(t, first+second, "PA_good")
}

func TestSessionsOverviewCountsFailures(t *testing.T) {
	out, err := serveSessions(t, troubledLegs()...)("overview", "--project", "-")
	require.NoError(t, err)
	require.Regexp(t, `\nPROJECT .*REFUSED +NO MEDIA +LIMITED +NODE FAILED *\nshop +6 .* 1 +1 +1 +1 *\n`, out)
}

func TestSessionsShowNeedsNoProject(t *testing.T) {
	sessions := serveSessions(t, troubledLegs()...)
	out, err := sessions("show", "PA_good")
	require.NoError(t, err)
	require.Contains(t, out, "Project: shop")
	out, err = sessions(suggested(t, out)[0]...)
	require.NoError(t, err)
	require.Contains(t, out, "PA_lossy")
	_, err = sessions("show", "PA_good", "--project", "default")
	require.ErrorContains(t, err, "no such session")
}

func TestSessionsFindsADisplayName(t *testing.T) {
	sessions := serveSessions(t,
		legOf(session.Who{Session: "PA_A", Room: "r", Identity: "u1", Name: "Zoë Adler"}, meetingBegan, time.Minute, false),
		legOf(session.Who{Session: "PA_B", Room: "r", Identity: "u12", Name: "Zoe Berg"}, meetingBegan, 5*time.Minute, true),
	)
	out, err := sessions("--user", "zoe", "--limit", "1")
	require.NoError(t, err)
	require.Contains(t, out, "PA_B")
	next := suggested(t, out)
	for _, args := range [][]string{next[len(next)-1], {"--user", "Zoë Adler"}, {"--user", "u1"}} {
		out, err = sessions(args...)
		require.NoError(t, err)
		require.Contains(t, out, "PA_A", args)
		require.NotContains(t, out, "PA_B", args)
	}
	out, err = sessions("--user", "u1", "--bad")
	require.NoError(t, err)
	require.Contains(t, out, "No bad session of u1", "an exact identity is not taken for a part of another")
}

func TestComplaintInALargeRoom(t *testing.T) {
	legs := []session.Part{legOf(session.Who{Session: "PA_A", Room: "r", Identity: "alice"}, meetingBegan.Add(time.Second), 5*time.Second, false)}
	for i := range 210 {
		legs = append(legs, legOf(session.Who{Session: mesh.ParticipantID(fmt.Sprint("PA_", i)), Room: "r", Identity: mesh.Identity(fmt.Sprint(i))}, meetingBegan, 5*time.Second, false))
	}
	out, err := serveSessions(t, legs...)("--user", "alice", "--at", "2026-03-01 14:02Z")
	require.NoError(t, err)
	require.Regexp(t, `\nalice +-+ +4\.40 `, out)
	require.Contains(t, out, "Incomplete: the room has too many sessions")
}
