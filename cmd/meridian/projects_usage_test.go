package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
)

func TestUsageOfProjectsAsTableAndCSV(t *testing.T) {
	row := api.UsageRow{Project: "shop", Name: "=\x1b[2J", Day: "2026-11-02", Region: "eu", ParticipantMinutes: 90.5, BytesIn: 2e6, BytesOut: 3e9, Recordings: 1, RecordingMinutes: 20, Pushes: 7, DirectMinutes: 30}
	answers := map[string]api.ProjectUsage{
		"/v1/projects/-/usage?from=2026-11-01":                  {From: "2026-11-01", To: "2026-11-30", Complete: true, Usage: []api.UsageRow{row, row}},
		"/v1/projects/shop/usage?from=2026-11-02&to=2026-11-03": {From: "2026-11-02", To: "2026-11-03"},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _ = json.NewEncoder(w).Encode(answers[r.RequestURI]) }))
	defer server.Close()
	usage := func(args ...string) (string, error) {
		return run(append([]string{"projects", "usage", "--url", server.URL}, args...)...)
	}

	out, err := usage("--month", "2026-11")
	require.NoError(t, err)
	require.Equal(t, `Usage from 2026-11-01 to 2026-11-30 (UTC)
DAY         PROJECT  REGION  MINUTES  GB IN  GB OUT  RECORDINGS  RECORDED MINUTES  PUSHES  DIRECT MINUTES
2026-11-02  shop     eu      90.5     0.002  3.000   1           20.0              7       30.0
2026-11-02  shop     eu      90.5     0.002  3.000   1           20.0              7       30.0
total                        181.0    0.004  6.000   2           40.0              14      60.0
`, out)

	out, err = usage("--month", "2026-11", "--csv")
	require.NoError(t, err)
	require.Contains(t, out, "\r\n"+`shop,'=\u001b[2J,2026-11-02,eu,90.500,2000000,3000000000,1,20.000,7`+"\r\n")

	out, err = usage("shop", "--from", "2026-11-02", "--to", "2026-11-03")
	require.ErrorContains(t, err, "may still grow")
	require.Contains(t, out, "Nothing was used from 2026-11-02 to 2026-11-03 (UTC).")
}
