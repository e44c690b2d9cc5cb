package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

// Unambiguous mistakes are corrected.
func TestArgumentsAreCorrected(t *testing.T) {
	scenario := filepath.Join(t.TempDir(), "mesh.yaml")
	example, err := run("plan", "--print-example")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(scenario, []byte(example), 0o600))
	want, err := run("plan", "--scenario", scenario)
	require.NoError(t, err)
	for _, args := range [][]string{
		{"plan", scenario},
		{"Plan", "-s", scenario},
		{"plan", "-scenario", scenario},
		{"plan", "—scenario=" + scenario},
		{"plan", "--Scenario", scenario},
	} {
		got, err := run(args...)
		require.NoError(t, err, args)
		require.Equal(t, want, got, args)
	}
	for _, args := range [][]string{
		{"token", "--no_publish", "--room", "a", "--identity", "b", "--ttl", "1d"}, {"--version"}, {"help", "serve"}, {"ca", "help"}, {"serve", "help"},
	} {
		_, err := run(args...)
		require.NoError(t, err, args)
	}
}

func TestArgumentErrors(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none.yaml")
	for line, want := range map[string]string{
		"srve":                                "did you mean 'meridian serve'?",
		"stauts --url x":                      "did you mean 'meridian status'?",
		"projects lsit --url x":               "did you mean 'meridian projects list'?",
		"projects keys revoke shop k":         "takes only the key",
		"validate":                            "did you mean 'meridian check-config'?",
		"frobnicate":                          "the commands are backup, backups, bench, ca, calls, chaos, check-config",
		"ca isuer":                            "did you mean 'meridian ca issuer'?",
		"help srve":                           "did you mean 'meridian serve'?",
		"serve":                               "--config is missing: configuration file",
		"serve a b":                           "takes one argument",
		"serve a --config b":                  "exclude each other",
		"serve " + none:                       "no configuration file " + none,
		"drain --config a --url b":            "use only one of --config and --url",
		"edge --regoin eu":                    "did you mean --region?",
		"edge --url foo,bar":                  "write it as https://",
		"status now":                          `"now" is not the URL of a node`,
		"sessions reprot":                     "did you mean 'meridian sessions report'?",
		"sessions alice":                      "name a person with --user",
		"sessions --at noon":                  "write it as 14:02",
		"sessions --at 14:02 --since 1h":      "use only one of --at and --since",
		"sessions --from now --to 2020-01-01": "--from is after --to",
		"sessions --limit 0":                  "from 1 to 200",
		"sessions report":                     "name a room with --room",
		"sessions report --room a --call b":   "use only one of",
		"sessions show":                       "takes the ID of one session",
		"sessions overview --since 90m":       "whole hours",
		"projects lst":                        "did you mean 'meridian projects list'?",
		"projects show":                       "takes the ID of one project",
		"projects show Shop":                  "only a-z, 0-9 and inner hyphens",
		"projects set shop":                   "nothing to change",
		"projects set shop --max-romos 1":     "did you mean --max-rooms?",
		"projects set shop --keep-users 36h":  "whole days",
		"projects set shop --remove limits":   "none of oidc, apns",
		"projects set shop --webhook-key k":   "needs --webhook",
		"projects keys withdraw shop k":       "takes only the key",
		"projects usage a b":                  "takes the ID of one project",
		"projects usage --month may":          "write it as 2026-12",
		"projects usage --month 1 --to 2":     "either --month, or",
		"projects usage --csv --json":         "only one of --csv and --json",
		"edge --project shop":                 "--project needs --room",
		"dev port":                            "did you mean --port?",
		"dev --port many":                     `--port: "many" is not a number`,
		"dev --port 99999999999999999999":     "is out of range",
		"status --json=maybe":                 "not true or false",
		"token --ttl 3600":                    "needs a unit",
		"ca token":                            "--region is missing",
		"bench verdicts uplod":                "choose from clean, upload, download",
		"bench soak --duration 1fortnigh":     "write it as 90s, 15m, 12h or 7d",
	} {
		_, err := run(strings.Fields(line)...)
		require.ErrorContains(t, err, want, line)
		var exit *cli.ExitError
		require.ErrorAs(t, err, &exit, line)
		require.Equal(t, cli.ExitUsage, exit.Code, line)
	}
}

// Errors of a running node are shown as text instead of JSON.
func TestRefusalsAreForPeople(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/edges" {
			_, _ = w.Write([]byte(`{"edges":[{"node":"a","region":"eu-west"},{"node":"b","region":"us-east"}]}`))
			return
		}
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write([]byte(`{"error":"the admin token is missing or wrong","hint":"send the admin token as 'Authorization: Bearer …'"}`))
	}))
	defer node.Close()
	_, err := run("status", "--url", node.URL)
	require.ErrorContains(t, err, "--admin-token or MERIDIAN_ADMIN_TOKEN")
	require.NotContains(t, err.Error(), "{")
	require.NotContains(t, err.Error(), "check that a node is running")
	_, err = run("edge", node.URL, "--region", "eu-wst")
	require.ErrorContains(t, err, `no edge in "eu-wst": did you mean eu-west? Its regions are eu-west, us-east`)
	out, err := run("edge", node.URL, "--region", "EU-West")
	require.NoError(t, err)
	require.Contains(t, out, "eu-west")
	_, err = run("edge", strings.Replace(node.URL, "http", "https", 1))
	require.ErrorContains(t, err, "use http://")
}

func TestTildeInAFlagIsTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	require.Equal(t, []string{"dev", "--dir=" + filepath.Join(home, "dev")}, arguments(newRootCommand(), []string{"dev", "--dir=~/dev"}))
}
