package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testdb"
	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

func TestBackupByURL(t *testing.T) {
	const adminToken = "the-admin-token-of-this-test"
	s := newNode(t, testnode.NewCA(t), "eu-west", func(c *node.Config) { c.HTTP.AdminToken, c.Calls.DatabaseNode = adminToken, "gone-1" })
	s.Start(t)
	require.Eventually(t, func() bool { return len(s.NotReady()) == 0 }, testneed.Patience, 10*time.Millisecond)
	dir, url := t.TempDir(), "http://"+s.Config.HTTP.Listen.String()
	file := filepath.Join(dir, "mesh.tar")
	for _, c := range []struct{ admin, secret, want string }{
		{adminToken, "", "needs an API key"},
		{adminToken, "another-secret-of-32-characters-", "does not take the API key"},
		{"", devmesh.Secret, "admin token"},
		{"another", devmesh.Secret, "the admin token is missing or wrong"},
		{adminToken, devmesh.Secret, "the backup is incomplete"},
	} {
		left, _ := os.ReadDir(dir)
		require.Empty(t, left)
		t.Setenv("MERIDIAN_ADMIN_TOKEN", c.admin)
		t.Setenv("MERIDIAN_API_KEY", devmesh.Key)
		t.Setenv("MERIDIAN_API_SECRET", c.secret)
		_, err := run("backup", file, "--url", url, "--without-recordings")
		require.ErrorContains(t, err, c.want)
	}
	info, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	_, err = run("backup", file, "--url", url)
	require.ErrorContains(t, err, "replaces no file")

	text, err := run("restore", "--check", file)
	var exit *cli.ExitError
	require.ErrorAs(t, err, &exit)
	require.Equal(t, cli.ExitIncomplete, exit.Code)
	require.Contains(t, text, "MISSING: the calls database: node gone-1 does not answer")
	require.Contains(t, text, "left out: the files of all recordings")
	require.Contains(t, text, "\nprojects ")

	require.NoError(t, os.Truncate(file, info.Size()-1))
	_, err = run("restore", "--check", file)
	require.ErrorIs(t, err, backup.ErrCutShort)

	participant, err := token.Mint(devmesh.Key, devmesh.Secret, token.Claims{Identity: "ada", Grant: token.Grant{RoomJoin: true, RoomRecord: true, Room: "r"}}, time.Hour, time.Now())
	require.NoError(t, err)
	client := apiclient.Client{Base: url, Token: adminToken, Header: http.Header{"Meridian-Access-Token": {participant}}}
	require.ErrorContains(t, client.Get(t.Context(), "/v1/backup", nil), "needs an access token")
}

func TestBackupThatBreaksOffLeavesNoFile(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Meridian-Error")
		fmt.Fprint(w, "meridian-backup.json")
		w.Header().Set("Meridian-Error", "node us-east-1: the disk has failed")
	}))
	defer server.Close()
	t.Setenv("MERIDIAN_API_KEY", devmesh.Key)
	t.Setenv("MERIDIAN_API_SECRET", devmesh.Secret)
	dir := t.TempDir()
	_, err := run("backup", filepath.Join(dir, "mesh.tar"), "--url", server.URL, "--admin-token", "any")
	require.EqualError(t, err, "no backup was made: node us-east-1: the disk has failed")
	left, _ := os.ReadDir(dir)
	require.Empty(t, left)
}

func TestNodeDoesNotStartDuringARestore(t *testing.T) {
	s := newNode(t, testnode.NewCA(t), "eu-west", func(*node.Config) {})
	s.Start(t)
	cfg := s.Config
	cfg.DataDir = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(cfg.DataDir, ".restoring"), nil, 0o600))
	_, err := node.New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.ErrorContains(t, err, "run 'meridian restore' again")
}

func TestCallsCopyShowsNoPassword(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "calls.db")
	db, err := store.OpenSQLite(t.Context(), file)
	require.NoError(t, err)
	require.NoError(t, db.Close())
	t.Setenv("MERIDIAN_CALLS_DATABASE", "")
	for _, database := range []string{
		"postgres://ada:hunter2@/calls?host=" + dir, "postgres:///calls?password=hunter2&host=" + dir,
		"postgre://ada:hunter2@localhost/calls", "postgres://ada:hunter2@localhost:port/calls", "host=localhost password=hunter2",
	} {
		for _, args := range [][]string{{"--from", file, "--to", database}, {"--from", database, "--to", file}, {file, database}} {
			text, err := run(append([]string{"calls", "copy"}, args...)...)
			require.Error(t, err)
			require.NotContains(t, text+err.Error(), "hunter2")
		}
	}
}

func TestRestoredPostgresGetsTheLaterAuditLines(t *testing.T) {
	former, restored := testdb.Postgres(t), testdb.Postgres(t)
	lines := make([]audit.Line, 2*audit.MaxLimit+1)
	for i := range lines {
		lines[i] = audit.Line{Time: audit.TimeText(time.Unix(int64(1e9+i), 0)), Msg: "audit", Actor: "mesh"}
	}
	logWith := func(url string, lines []audit.Line) sqldb.AuditLog {
		engine, err := sqldb.Open(t.Context(), sqldb.Config{Postgres: url, Create: true})
		require.NoError(t, err)
		t.Cleanup(func() { engine.Close() })
		require.NoError(t, sqldb.AuditLog{Engine: engine}.Write(t.Context(), lines))
		return sqldb.AuditLog{Engine: engine}
	}
	logWith(former, lines[:len(lines)-1])
	log := logWith(restored, append(lines[:3:3], lines[len(lines)-1]))
	for range 2 {
		text, err := run("calls", "copy", "--audit", "--from", former, "--to", restored)
		require.NoError(t, err)
		require.Contains(t, text, fmt.Sprintf("has the %d audit lines", len(lines)-1))
	}
	found := 0
	for q := (audit.Query{Limit: audit.MaxLimit}); found == 0 || q.Before != ""; {
		page, err := log.Find(t.Context(), &q)
		require.NoError(t, err)
		require.NotEmpty(t, page.Lines)
		found, q.Before = found+len(page.Lines), page.Next
	}
	require.Equal(t, len(lines), found)
	_, err := run("calls", "copy", "--audit", "--from", "calls.db", "--to", restored)
	require.ErrorContains(t, err, "the nodes keep the lines")
}

func TestKeysInTheEnvironmentFileAreNotOverlooked(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "meridian.yaml")
	require.NoError(t, os.WriteFile(config, nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "environment"), []byte("# a comment\nMERIDIAN_CALLS_DATABASE='postgres://ada:hunter2@db/calls'\n"), 0o600))
	for _, command := range [][]string{{"backup", filepath.Join(dir, "mesh.tar"), "--from-disk"}, {"restore", config}, {"calls", "copy"}} {
		_, err := run(append(command, "--config", config)...)
		require.ErrorContains(t, err, "sets MERIDIAN_CALLS_DATABASE for the node")
		require.NotContains(t, err.Error(), "hunter2")
	}
}
