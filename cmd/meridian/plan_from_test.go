package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
	plancmd "github.com/meridian-sfu/meridian/cmd/internal/plan"
	"github.com/meridian-sfu/meridian/internal/usage"
)

// meshWithUsage serves the history of a mesh with one sample, in which eu-west has some rooms, and a node of the previous release.
func meshWithUsage(t *testing.T, rooms ...usage.Room) string {
	now, h := time.Date(2026, time.March, 4, 12, 0, 0, 0, time.UTC), usage.NewHistory()
	s := usage.Sample{Level: usage.Level{Nodes: 1}}
	for _, r := range rooms {
		s.AddRoom(&r, false)
		s.AddCountry("JP", r.Here)
		s.Level.Participants, s.Level.CPU = s.Level.Participants+float64(r.Here), 0.3
		s.Sums.Counters = usage.Counters{Rings: 1, AudioPackets: 123_456, AudioBytes: 12_345_678, VideoPackets: 123_456, VideoBytes: 123_456_789}
	}
	h.Add(now, s, s.Level)
	report := usage.Report{Time: now, Regions: map[string]usage.History{"eu-west": h}, Nodes: []usage.Node{
		{ID: "eu-1", Latitude: 53, Longitude: -6, Machine: usage.Machine{Region: "eu-west", Cores: 4}},
		{ID: "us-1", Version: "d655461", Latitude: 39, Longitude: -77, Problem: "not supported by its release", Machine: usage.Machine{Region: "us-east"}},
	}}
	return serveFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer right" {
			http.Error(w, `{"error":"the admin token is missing or wrong"}`, http.StatusUnauthorized)
			return
		}
		json.NewEncoder(w).Encode(report)
	})
}

func serveFunc(t *testing.T, f http.HandlerFunc) string {
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	return server.URL
}

func TestPlanFromAMesh(t *testing.T) {
	url := meshWithUsage(t,
		usage.Room{People: 3, Senders: 3, Here: 3, Joined: 1, Cameras: 2, Regions: []string{"eu-west"}, Recorded: true},
		usage.Room{People: 100, Senders: 1, Here: 100, SendersHere: 1, Microphones: 1, Cameras: 1})
	from := func(args ...string) string {
		out, err := run(append([]string{"plan", "--from", url, "--admin-token", "right"}, args...)...)
		require.NoError(t, err)
		return out
	}
	text := from("--growth", "100%")
	require.Contains(t, text, "| eu-west | 1 × 4 cores | 103 | cpu 30 % | cpu, at 2 times this load | +100.0 %, from --growth | on 2026-04-03 |")
	require.Contains(t, text, "The history of us-1 (d655461) is missing: not supported by its release")
	require.Contains(t, from(), "no date: too little history")

	// The printed scenario gives the same plan.
	file := filepath.Join(t.TempDir(), "mesh.yaml")
	require.NoError(t, os.WriteFile(file, []byte(from("--print-scenario")), 0o600))
	again, err := run("plan", file, "--json")
	require.NoError(t, err)
	var direct, printed plan.Plan
	require.NoError(t, json.Unmarshal([]byte(from("--json")), &direct))
	require.NoError(t, json.Unmarshal([]byte(again), &printed))
	require.Equal(t, direct, printed)

	var chosen plancmd.Result
	require.NoError(t, json.Unmarshal([]byte(from("--choose-regions", "1", "--clouds", "aws", "--json")), &chosen))
	require.Regexp(t, "ap-northeast-[13]", chosen.Choice.Options[0].Regions[0].Place, "its clients are in Japan")
	require.Equal(t, "us-1", chosen.Forecast.Missing[0].ID)

	require.NoError(t, os.WriteFile(file, []byte("utilisation: 25%\nregions: {eu-west: {cloud: hetzner, place: fsn1, machine: ccx23}}"), 0o600))
	require.Regexp(t, `(?s)\*\*now\*\*.*\| eu-west \| ccx23 \|`, from("--scenario", file))
}

func TestPlanFromRefuses(t *testing.T) {
	t.Setenv("MERIDIAN_ADMIN_TOKEN", "right")
	idle := meshWithUsage(t)
	answering := func(text string) string {
		return serveFunc(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) })
	}
	for want, args := range map[string][]string{
		"no participant in 15 seconds":     {"--from", idle},
		"us-1 (d655461) is missing":        {"--from", idle},
		"with --admin-token":               {"--from", idle, "--admin-token", "wrong"},
		"only an upgraded node":            {"--from", serveFunc(t, http.NotFound)},
		"does not answer with JSON":        {"--from", answering("<html>")},
		"names no node":                    {"--from", answering("{}")},
		`--from: "" is not the URL`:        {"--from", ""},
		`such as 10%, not "10"`:            {"--from", idle, "--growth", "10"},
		`such as 10%, not "NaN%"`:          {"--from", idle, "--growth", "NaN%"},
		"--growth has no effect without":   {"--growth", "10%"},
		"only the scenario: leave --json ": {"--from", idle, "--print-scenario", "--json"},
	} {
		_, err := run(append([]string{"plan"}, args...)...)
		require.ErrorContains(t, err, want)
	}
}

// Viewers who are named by their places go to the chosen regions, like the people of calls.
func TestPlanChoosesRegionsForAnAudience(t *testing.T) {
	file := filepath.Join(t.TempDir(), "event.yaml")
	require.NoError(t, os.WriteFile(file, []byte("audiences: [{from: Dublin, cameras: 1, viewers: {Japan: 3000, Ireland: 1000}, minutes: 1h, per_month: 1}]"), 0o600))
	out, err := run("plan", file, "--choose-regions", "2", "--clouds", "aws", "--json")
	require.NoError(t, err)
	var p plan.Plan
	require.NoError(t, json.Unmarshal([]byte(out), &p))
	require.InDeltaSlice(t, []float64{1001, 3000}, []float64{p.Regions[0].Load.Clients, p.Regions[1].Load.Clients}, 1e-6)
}
