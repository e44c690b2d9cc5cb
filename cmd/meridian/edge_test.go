package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
)

// ownCache gives the test a cache folder of its own, on all systems.
func ownCache(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(name, dir)
	}
}

// edgeNode answers as a node with the admin token "secret". It lists an edge that is not ready, and then itself.
func edgeNode(t *testing.T, older bool) (node *httptest.Server, probes *atomic.Int32) {
	probes = new(atomic.Int32)
	node = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query, admin := r.URL.Query(), !older && r.Header.Get("Authorization") == "Bearer secret"
		_, malformed := netip.ParseAddr(query.Get("client_ip"))
		answer := api.Edges{Edges: []api.Edge{{Node: "a", Region: "me-central", HTTP: node.URL + "/gone"}, {Node: "b", Region: "eu-central", HTTP: node.URL}}}
		switch {
		case r.URL.Path != "/v1/edges":
			if probes.Add(1); r.URL.Path != "/readyz" || r.Header.Get("Authorization") != "" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			return
		case admin && query.Has("client_ip") && malformed != nil:
			w.WriteHeader(http.StatusBadRequest)
		case !older && !admin && query.Has("room"):
			w.WriteHeader(http.StatusForbidden)
		case !older && query.Get("explain") == "1":
			answer.Client.Network = "192.0.2.0/24"
			answer.Why = &api.Why{Text: fmt.Sprintf("It is best for %q in %q.", query.Get("client_ip"), query.Get("room"))}
			answer.Edges[1].Score = &api.Score{Learned: &api.Learned{RTTMs: 51, SpreadMs: 3, Loss: 0.004, Calls: 14, AgeMs: 120e3, Trusted: true}}
		}
		json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(node.Close)
	return node, probes
}

func TestEdgeSaysWhy(t *testing.T) {
	t.Setenv("MERIDIAN_ADMIN_TOKEN", "")
	node, probes := edgeNode(t, false)
	out, err := run("edge", node.URL, "--client-ip", "41.33.0.7", "--room", "standup", "--admin-token", "secret")
	require.NoError(t, err)
	require.Contains(t, out, `Why: It is best for "41.33.0.7" in "standup".`)
	require.Contains(t, out, "Learned for eu-central: 51 ± 3 ms, 0.4 % loss, 14 calls from this network, the last 2m0s ago\n")
	require.Zero(t, probes.Load())

	_, err = run("edge", node.URL, "--client-ip", "41.33.0.7", "--admin-token", "wrong")
	require.ErrorContains(t, err, "ignores --client-ip: pass http.admin_token")
	_, err = run("edge", node.URL, "--room", "standup")
	require.ErrorContains(t, err, "--admin-token")
	_, err = run("edge", node.URL, "--client-ip", "cairo")
	require.ErrorContains(t, err, `"cairo" is not an IP address`)

	older, _ := edgeNode(t, true)
	out, err = run("edge", older.URL)
	require.NoError(t, err)
	require.Contains(t, out, "eu-central")
	for _, flag := range []string{"--client-ip", "--room"} {
		_, err = run("edge", older.URL, flag, "41.33.0.7", "--admin-token", "secret")
		require.ErrorContains(t, err, "older release")
	}
}

func TestEdgeProbe(t *testing.T) {
	ownCache(t)
	node, probes := edgeNode(t, false)
	out, err := run("edge", node.URL, "--probe", "--json", "--room", "standup", "--admin-token", "secret")
	require.NoError(t, err)
	var answer api.Edges
	require.NoError(t, json.Unmarshal([]byte(out), &answer))
	require.EqualValues(t, "b", answer.Edges[0].Node)
	require.Positive(t, *answer.Edges[0].RTTMs)
	require.Nil(t, answer.Edges[1].RTTMs)

	probes.Store(0)
	out, err = run("edge", node.URL, "--probe")
	require.NoError(t, err)
	require.Regexp(t, `MEASURED RTT.*\nb .* ms .*\na .* none .*not ready: it answered 503\n`, out)
	require.Zero(t, probes.Load(), "the results are remembered")
	_, err = run("edge", node.URL, "--refresh")
	require.NoError(t, err)
	require.Positive(t, probes.Load())
}
