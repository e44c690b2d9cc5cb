package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

// This file measures edges for 'meridian edge --probe'.

const (
	maxProbes     = 64 // So many edges are measured, all at once.
	probeRequests = 3  // The fastest of so many requests counts.
	probeTimeout  = 3 * time.Second
	probeExpiry   = 10 * time.Minute
	maxRemembered = 1024 // limits the entries of the cache
	roomReachMs   = 40   // A client goes no farther out of its way for a room, as in package geo.
)

// probeResult is what has been measured of an edge.
type probeResult struct {
	RTTMs   float64   `json:"rtt_ms,omitempty"`
	Failure string    `json:"failure,omitempty"` // why there is no RTT
	At      time.Time `json:"at"`
}

// probeEdge times requests to the node at an HTTP URL. Each is timed from the moment at which its connection is open.
func probeEdge(ctx context.Context, client *http.Client, base string) probeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var trips []time.Duration
	var err error
	for len(trips) < probeRequests && err == nil {
		var rtt time.Duration
		if rtt, err = timeRequest(ctx, client, strings.TrimRight(base, "/")+"/readyz"); err == nil {
			trips = append(trips, rtt)
		}
	}
	result := probeResult{At: time.Now()}
	var failed *url.Error
	switch {
	case len(trips) > 0:
		result.RTTMs = max(0.1, math.Round(slices.Min(trips).Seconds()*1e4)/10)
	case ctx.Err() != nil:
		result.Failure = fmt.Sprintf("no answer within %v", probeTimeout)
	case errors.As(err, &failed):
		result.Failure = failed.Err.Error()
	default:
		result.Failure = err.Error()
	}
	return result
}

func timeRequest(ctx context.Context, client *http.Client, target string) (time.Duration, error) {
	var connected time.Time
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = time.Now() }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return 0, err
	}
	res, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	rtt := time.Since(connected)
	defer func() { _ = res.Body.Close() }()
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, 64<<10)) // The next request can then use the connection.
	if res.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("not ready: it answered %d", res.StatusCode)
	}
	return rtt, nil
}

// edgesToProbe returns at most maxProbes edges. The first of each region have precedence.
func edgesToProbe(edges []api.Edge) []api.Edge {
	var firsts, others []api.Edge
	seen := map[mesh.Region]bool{}
	for _, e := range edges {
		if seen[e.Region] {
			others = append(others, e)
		} else {
			firsts, seen[e.Region] = append(firsts, e), true
		}
	}
	return append(firsts, others...)[:min(len(edges), maxProbes)]
}

// probeEdges returns the results by the edges' HTTP URLs. If network is not empty, they are remembered for it, and remembered ones are used unless
// refresh is set.
func probeEdges(ctx context.Context, client *http.Client, edges []api.Edge, network string, refresh bool) (map[string]probeResult, error) {
	cache := probeCache{}
	if network != "" {
		cache = loadProbeCache()
	}
	edges = edgesToProbe(edges)
	found := make([]probeResult, len(edges))
	var wg sync.WaitGroup
	for i, e := range edges {
		var known bool
		if found[i], known = cache[network+" "+e.HTTP]; !known || refresh {
			wg.Go(func() { found[i] = probeEdge(ctx, client, e.HTTP) })
		}
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	results := map[string]probeResult{}
	for i, e := range edges {
		results[e.HTTP], cache[network+" "+e.HTTP] = found[i], found[i]
	}
	if network != "" && slices.ContainsFunc(found, func(r probeResult) bool { return r.RTTMs > 0 }) {
		_ = cache.save() // Without a cache, the next run measures again.
	}
	return results, nil
}

// orderByProbes sets the round trips of an answer's edges, and sorts by them and by the room. A region that the client or the operator has chosen stays
// first. Full and draining edges follow the others, and those without a figure come last.
func orderByProbes(answer *api.Edges, results map[string]probeResult, chosen mesh.Region) {
	fastest := math.Inf(1)
	for i := range answer.Edges {
		if e, rtt := &answer.Edges[i], results[answer.Edges[i].HTTP].RTTMs; rtt > 0 {
			if e.RTTMs = &rtt; !e.Draining && e.Load < 1 {
				fastest = min(fastest, rtt)
			}
		}
	}
	rank := func(e api.Edge) (tier int, ms float64) {
		switch {
		case e.RTTMs == nil:
			return 4, 0
		case e.Draining || e.Load >= 1:
			return 3, *e.RTTMs
		case e.Region == chosen:
			return 0, *e.RTTMs
		case *e.RTTMs > fastest+roomReachMs:
			return 2, *e.RTTMs
		case e.Score != nil:
			return 1, *e.RTTMs + e.Score.RoomMs
		}
		return 1, *e.RTTMs
	}
	slices.SortStableFunc(answer.Edges, func(a, b api.Edge) int {
		tierA, msA := rank(a)
		tierB, msB := rank(b)
		return cmp.Or(cmp.Compare(tierA, tierB), cmp.Compare(msA, msB))
	})
}

// probeCache holds results by the client's network, a space, and the edge's HTTP URL.
type probeCache map[string]probeResult

func probeCacheFile() (string, error) {
	dir, err := os.UserCacheDir()
	return filepath.Join(dir, "meridian", "edges.json"), err
}

// loadProbeCache returns the results that have not expired. A file that is missing or damaged has none.
func loadProbeCache() probeCache {
	var cache probeCache
	if name, err := probeCacheFile(); err != nil || cli.ReadJSON(name, &cache) != nil || cache == nil {
		return probeCache{}
	}
	maps.DeleteFunc(cache, func(_ string, r probeResult) bool {
		return time.Since(r.At).Abs() >= probeExpiry || r.RTTMs <= 0 && r.Failure == ""
	})
	return cache
}

// save writes the newest results. If two commands do so at once and damage the file, the next one measures again.
func (c probeCache) save() error {
	newest := slices.SortedFunc(maps.Keys(c), func(a, b string) int { return c[b].At.Compare(c[a].At) })
	for _, key := range newest[min(len(newest), maxRemembered):] {
		delete(c, key)
	}
	name, err := probeCacheFile()
	if err != nil {
		return err
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o600)
}
