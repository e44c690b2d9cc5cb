package admin

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

// distantHosts returns a client for hosts with round trips. Each request needs a new connection, which takes two more. A host without a round trip
// never answers, and the host "unready" answers with 503.
func distantHosts(rtts map[string]time.Duration) *http.Client {
	dial := func(_ context.Context, _, addr string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(addr)
		rtt, status := rtts[host], http.StatusOK
		if host == "unready" {
			status = http.StatusServiceUnavailable
		}
		time.Sleep(2 * rtt)
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			if _, err := http.ReadRequest(bufio.NewReader(far)); err == nil && rtt > 0 {
				time.Sleep(rtt)
				fmt.Fprintf(far, "HTTP/1.1 %d\r\nContent-Length: 0\r\n\r\n", status)
			}
			io.Copy(io.Discard, far)
		}()
		return near, nil
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

func edgesNamed(names ...string) (edges []api.Edge) {
	for _, name := range names {
		edges = append(edges, api.Edge{Node: mesh.NodeID(name), Region: mesh.Region(name), HTTP: "http://" + name})
	}
	return edges
}

func TestProbeEdges(t *testing.T) {
	ownCache(t)
	synctest.Test(t, func(t *testing.T) {
		const ms, home = time.Millisecond, "192.0.2.0/24"
		rtts := map[string]time.Duration{"near": 150 * ms, "fast": 30 * ms, "unready": ms}
		probe := func(network string, refresh bool) (map[string]probeResult, time.Duration) {
			began := time.Now()
			results, err := probeEdges(t.Context(), distantHosts(rtts), edgesNamed("silent", "near", "unready", "fast"), network, refresh)
			require.NoError(t, err)
			return results, time.Since(began)
		}
		results, took := probe(home, false)
		require.Equal(t, probeTimeout, took, "all are measured at once")
		require.InDelta(t, 150, results["http://near"].RTTMs, 0, "the handshakes do not count")
		require.Equal(t, "no answer within 3s", results["http://silent"].Failure)
		require.Equal(t, "not ready: it answered 503", results["http://unready"].Failure)

		rtts["fast"] = 40 * ms
		results, took = probe(home, false)
		require.Zero(t, took, "the next run waits for nothing")
		require.InDelta(t, 30, results["http://fast"].RTTMs, 0)

		measuresAnew := func(why, network string, refresh bool) {
			rtts["fast"] += ms
			results, _ := probe(network, refresh)
			require.InDelta(t, rtts["fast"].Milliseconds(), results["http://fast"].RTTMs, 0, why)
		}
		measuresAnew("--refresh", home, true)
		measuresAnew("another network", "198.51.100.0/24", false)
		measuresAnew("an unknown network", "", false)
		measuresAnew("an unknown network again", "", false)
		time.Sleep(probeExpiry)
		measuresAnew("expired", home, false)
		name, err := probeCacheFile()
		require.NoError(t, err)
		for _, garbage := range []string{"{", "null", "[1]", `{"192.0.2.0/24 http://fast":{"rtt_ms":-1,"at":"` + time.Now().Format(time.RFC3339) + `"}}`} {
			require.NoError(t, os.WriteFile(name, []byte(garbage), 0o600))
			measuresAnew(garbage, home, false)
		}
		require.NoError(t, os.RemoveAll(filepath.Dir(name)))
		require.NoError(t, os.WriteFile(filepath.Dir(name), nil, 0o600))
		measuresAnew("the cache cannot be written", home, false)
	})
}

func TestProbeBounds(t *testing.T) {
	ownCache(t)
	edges := append(make([]api.Edge, 100), edgesNamed("last")...)
	require.Len(t, edgesToProbe(edges), maxProbes)
	require.Contains(t, edgesToProbe(edges), edges[100], "each region is measured")

	cache := probeCache{}
	for i := range 2 * maxRemembered {
		cache[fmt.Sprint(i)] = probeResult{RTTMs: 1, At: time.Now().Add(-time.Duration(i) * time.Microsecond)}
	}
	cache["newest"] = probeResult{RTTMs: 1, At: time.Now().Add(time.Second)}
	require.NoError(t, cache.save())
	require.Len(t, loadProbeCache(), maxRemembered)
	require.Contains(t, loadProbeCache(), "newest")
}

func TestOrderByProbes(t *testing.T) {
	order := func(chosen mesh.Region, roomMs ...float64) (names string) {
		answer := api.Edges{Edges: edgesNamed("a", "b", "c", "d", "silent", "draining")}
		answer.Edges[5].Draining = true
		for i, ms := range roomMs {
			answer.Edges[i].Score = &api.Score{RoomMs: ms}
		}
		orderByProbes(&answer, map[string]probeResult{
			"http://a": {RTTMs: 150}, "http://b": {RTTMs: 31}, "http://c": {RTTMs: 30}, "http://d": {RTTMs: 65}, "http://draining": {RTTMs: 1},
		}, chosen)
		for _, e := range answer.Edges {
			names += " " + string(e.Node)
		}
		return names
	}
	require.Equal(t, " c b d a draining silent", order(""))
	require.Equal(t, " a c b d draining silent", order("a"))
	require.Equal(t, " d c b a draining silent", order("", 0, 200, 200, 100), "a has the room, but is too far")
}

// ownCache gives the test a cache folder of its own, on all systems.
func ownCache(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(name, dir)
	}
}
