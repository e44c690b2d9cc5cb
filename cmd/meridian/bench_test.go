package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/bench/replay"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func TestBenchAudienceUsage(t *testing.T) {
	for want, args := range map[string][]string{
		"--listeners must be 1 to":         {"--listeners", "0"},
		"--rate must be 1 to":              {"--rate", "NaN"},
		"--max-viewers from that":          {"--media", "--viewers", "10", "--max-viewers", "5"},
		"--video-rate:":                    {"--video-rate", "fast"},
		"--max-loss:":                      {"--max-loss", "5"},
		"--regions:":                       {"--regions", ","},
		"--peer must name a binary":        {"--peer", t.TempDir()},
		"'meridian bench audience --help'": {"--patience", "0s"},
	} {
		root := newRootCommand()
		root.SetArgs(append([]string{"bench", "audience"}, args...))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		require.ErrorContains(t, root.Execute(), want)
	}
}

func runBenchEdges(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	root := newRootCommand()
	root.SetArgs(append([]string{"bench", "edges"}, args...))
	root.SetOut(&out)
	root.SetErr(io.Discard)
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

func TestBenchEdges(t *testing.T) {
	figure := filepath.Join(t.TempDir(), "edges.svg")
	out, err := runBenchEdges(t, "--regions", "uaenorth,westeurope", "--meshes", "1", "--calls", "4", "--json", "--figure", figure)
	require.NoError(t, err)
	var report replay.Report
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	require.Len(t, report.Results, 1)
	require.Equal(t, [][]string{{"uaenorth", "westeurope"}}, report.Results[0].Meshes)
	require.Greater(t, report.Results[0].Map.Far, report.Results[0].Probing.Far, "Cairo is nearer to Dubai, but reaches Amsterdam sooner")
	svg, err := os.ReadFile(figure)
	require.NoError(t, err)
	require.Contains(t, string(svg), "2 regions")

	out, err = runBenchEdges(t, "--sizes", "4", "--meshes", "1", "--calls", "4", "--figure", filepath.Join(figure, "below-a-file.svg"))
	require.ErrorContains(t, err, "below-a-file.svg")
	require.Contains(t, out, "4 | learning")
	require.Contains(t, out, "GeoNames")
}

func TestBenchEdgesUsage(t *testing.T) {
	for args, want := range map[string]string{
		"--sizes 1":                          "must be 2 to 46",
		"--sizes 47":                         "must be 2 to 46",
		"--sizes 3,3":                        "has 3 twice",
		"--sizes 2,3,4,5,6,7,8":              "must have 1 to 6",
		"--sizes few":                        "bench edges --help",
		"--regions eastus":                   "name at least two",
		"--regions eastus,mars":              `"mars", must be of australiacentral, `,
		"--regions eastus,eastus":            `"eastus" twice`,
		"--regions=":                         "needs the names",
		"--regions eastus,westus --sizes 3":  "neither --sizes",
		"--regions eastus,westus --anywhere": "nor --anywhere",
		"--meshes 0":                         "--meshes is 0",
		"--networks 70000":                   "--networks is 70000",
		"--calls 1":                          "--calls is 1",
		"--interval 0s":                      "--interval is 0s",
	} {
		_, err := runBenchEdges(t, strings.Fields(args)...)
		require.ErrorContains(t, err, want, args)
		var exit *cli.ExitError
		require.ErrorAs(t, err, &exit, args)
		require.Equal(t, cli.ExitUsage, exit.Code, args)
	}
}

func TestBenchFailoverUsage(t *testing.T) {
	for want, args := range map[string][]string{
		"must be one of [blackhole gateway relay]": {"--scenario", "flood"},
		"write it as 2%":         {"--loss", "lots"},
		"must be 1 to 10000":     {"--trials", "0"},
		"make no sense":          {"--min-rtt", "1s", "--max-rtt", "1ms"},
		"outage is 1ms":          {"--outage", "1ms"},
		"unknown flag: --outtag": {"--outtag"},
	} {
		root := newRootCommand()
		root.SetArgs(append([]string{"bench", "failover"}, args...))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		require.ErrorContains(t, root.Execute(), want)
	}
}

func TestBenchFairnessUsage(t *testing.T) {
	for want, args := range map[string][]string{
		"as 20M":                {"--rate", "fast"},
		"offered is 1":          {"--offered", "1"},
		`neither a time`:        {"--queue", "long"},
		"queue is 1ms":          {"--queue", "bdp", "--rtt", "1ms"},
		"[cubic reno bbr]":      {"--tcp", "vegas"},
		"flows is 0":            {"--flows", "0"},
		"write it as 2%":        {"--loss", "lots"},
		"duration is 1ms":       {"--duration", "1ms"},
		"bench fairness --help": {"--fair"},
	} {
		root := newRootCommand()
		root.SetArgs(append([]string{"bench", "fairness"}, args...))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		err := root.ExecuteContext(t.Context())
		require.ErrorContains(t, err, want)
		var exit *cli.ExitError
		require.True(t, errors.As(err, &exit), want)
		require.Equal(t, cli.ExitUsage, exit.Code)
	}
}

func TestBenchJoinUsage(t *testing.T) {
	for want, args := range map[string][]string{
		"people is 4, must be 2 or 3":  {"--people", "4"},
		"--rounds must be at least 1":  {"--rounds", "0"},
		"--only peer needs":            {"--only", "peer"},
		"--show needs files":           {"--show"},
		"'meridian bench join --help'": {"--lines", "100"},
	} {
		root := newRootCommand()
		root.SetArgs(append([]string{"bench", "join"}, args...))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		require.ErrorContains(t, root.Execute(), want)
	}
}

// The table of several files has the turns of all of them.
func TestBenchJoinShow(t *testing.T) {
	dir := t.TempDir()
	var files []string
	for _, server := range []string{"meridian", "peer"} {
		file := filepath.Join(dir, server)
		require.NoError(t, os.WriteFile(file, []byte(`[{"server":"`+server+`","lines":360,"views":[{"situation":"a late joiner","source":"camera","picture_ms":200}]}]`), 0o600))
		files = append(files, file)
	}
	var out strings.Builder
	root := newRootCommand()
	root.SetArgs(append([]string{"bench", "join", "--show"}, files...))
	root.SetOut(&out)
	require.NoError(t, root.Execute())
	require.Contains(t, out.String(), "| a late joiner | 200 / 200 | 200 / 200 | 200 / 200 | 1 / 1 |")
}

func TestBenchLoadUsage(t *testing.T) {
	good := []string{"--url", "ws://127.0.0.1:1", "--key", "k", "--secret", "s"}
	for name, tc := range map[string]struct {
		args []string
		want string
	}{
		"nowhere": {[]string{"--key", "k", "--secret", "s"}, "no URL"},
		"keys":    {[]string{"--url", "ws://127.0.0.1:1"}, "secret is missing"},
		"address": {[]string{"--url", "127.0.0.1:1", "--key", "k", "--secret", "s"}, "ws://host:port"},
		"rate":    {append(good, "--rate", "fast"), "as 20M"},
		"layout":  {append(good, "--layout", "mosaic"), "speaker, 3x3"},
		"media":   {append(good, "--media", "film"), "video, audio or both"},
		"files":   {append(good, "x.json"), "--show"},
		"show":    {[]string{"--show"}, "--show"},
		"unknown": {append(good, "--lossy"), "bench load --help"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("MERIDIAN_API_KEY", "")
			t.Setenv("MERIDIAN_API_SECRET", "")
			root := newRootCommand()
			root.SetArgs(append([]string{"bench", "load"}, tc.args...))
			root.SetOut(io.Discard)
			root.SetErr(io.Discard)
			err := root.ExecuteContext(t.Context())
			require.ErrorContains(t, err, tc.want)
			var exit *cli.ExitError
			require.True(t, errors.As(err, &exit))
			require.Equal(t, cli.ExitUsage, exit.Code)
		})
	}
}

func TestBenchSoakUsage(t *testing.T) {
	for want, args := range map[string][]string{
		"write it as 2%":      {"--loss", "lots"},
		"as 20M or 500k":      {"--rate", "fast"},
		"duration is 1s":      {"--duration", "1s"},
		"unknown flag: --tim": {"--tim", "3"},
	} {
		root := newRootCommand()
		root.SetArgs(append([]string{"bench", "soak"}, args...))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		require.ErrorContains(t, root.Execute(), want)
	}
}

func TestBenchUsage(t *testing.T) {
	for name, tc := range map[string]struct {
		args []string
		want string
	}{
		"loss":       {[]string{"--loss", "lots"}, "write it as 2%"},
		"whole loss": {[]string{"--loss", "2"}, "write it as 2%"},
		"rate":       {[]string{"--rate", "fast"}, "as 20M"},
		"low rate":   {[]string{"--rate", "20"}, "must be 50k to 200M"},
		"rtt":        {[]string{"--rtt", "150"}, "bench trunk --help"},
		"duration":   {[]string{"--duration", "1ms"}, "must be 500ms to 1h"},
		"contestant": {[]string{"--only", "tcp"}, "meridian quic udp"},
		"bottleneck": {[]string{"--bottleneck", "x"}, "as 20M"},
		"episode":    {[]string{"--bottleneck-from", "5s"}, "a temporary bottleneck needs a rate"},
		"no queue":   {[]string{"--rtt", "80ms", "--bottleneck-queue", "300ms"}, "--bottleneck-queue needs --bottleneck"},
		"quick cell": {[]string{"--quick", "--rtt", "80ms"}, "--quick applies to the matrix"},
		"quick bare": {[]string{"--quick", "--bare"}, "--quick applies to the matrix"},
		"quick long": {[]string{"--quick", "--duration", "3s"}, "remove --duration"},
		"only twice": {[]string{"--only", "meridian,meridian"}, "given twice"},
		"bare":       {[]string{"--bare", "--rtt", "20ms"}, "remove --rtt"},
		"unknown":    {[]string{"--lossy"}, "bench trunk --help"},
	} {
		t.Run(name, func(t *testing.T) {
			root := newRootCommand()
			root.SetArgs(append([]string{"bench", "trunk"}, tc.args...))
			root.SetOut(io.Discard)
			root.SetErr(io.Discard)
			err := root.ExecuteContext(t.Context())
			require.ErrorContains(t, err, tc.want)
			var exit *cli.ExitError
			require.True(t, errors.As(err, &exit))
			require.Equal(t, cli.ExitUsage, exit.Code)
		})
	}
}
