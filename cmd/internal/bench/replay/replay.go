package replay

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Both kinds of noise have an exponential distribution with these means.
const (
	callNoise  = 10 * time.Millisecond // A caller's own Wi-Fi or radio adds it to what a node measures.
	probeNoise = 5 * time.Millisecond  // Queues add it to each probe by itself. What all probes of a client have in common changes no choice.
)

// tie is tieMs of the client helper: edges that differ by less keep the mesh's order.
const tie = 10 * time.Millisecond

var firstCall = time.Date(2026, 7, 2, 0, 0, 0, 0, time.UTC)

// Run replays all meshes. It returns the errors of Config.Validate, or that of ctx.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if err := cfg.Validate(); err != nil {
		return Report{}, err
	}
	if len(cfg.Regions) > 0 {
		cfg.Sizes = []int{len(cfg.Regions)}
	}
	report, callers := Report{Config: cfg, Credits: cfg.RTTs.Credits()}, cfg.callers()
	for _, size := range cfg.Sizes {
		meshes, workers := make([]*replay, cfg.Meshes), runtime.GOMAXPROCS(0)
		var wg sync.WaitGroup
		for first := range workers {
			wg.Go(func() {
				for i := first; i < len(meshes) && ctx.Err() == nil; i += workers {
					meshes[i] = newReplay(cfg, size, i)
					meshes[i].run(ctx, callers)
				}
			})
		}
		wg.Wait()
		if err := ctx.Err(); err != nil {
			return Report{}, err
		}
		report.Results = append(report.Results, resultOf(meshes))
	}
	return report, nil
}

// replay is one mesh with its callers.
type replay struct {
	cfg     Config
	regions []*world.Region
	edges   []geo.Edge
	random  *rand.Rand

	byMap, learning, probing, best tally
	measured                       int   // paths from the user's table
	farByCall                      []int // For each call in a network's order, it counts the networks that learning has sent far from their best edge.
}

func newReplay(cfg Config, size, number int) *replay {
	r := &replay{cfg: cfg, random: rand.New(rand.NewPCG(cfg.Seed, uint64(size)<<32|uint64(number))), farByCall: make([]int, cfg.Calls)}
	for _, name := range cfg.Regions {
		r.regions = append(r.regions, regionNamed(cfg.Candidates(), name))
	}
	if r.regions == nil {
		r.regions = drawRegions(r.random, cfg.Candidates(), size, cfg.Anywhere)
	}
	for _, at := range r.regions {
		r.edges = append(r.edges, geo.Edge{Healthy: true, NodeInfo: mesh.NodeInfo{
			ID: mesh.NodeID(at.Name), Region: at.Name, Latitude: at.Place.Latitude, Longitude: at.Place.Longitude,
		}})
	}
	return r
}

// run replays one network after the other, because none learns from another: the database knows their true places, but no AS.
func (r *replay) run(ctx context.Context, callers []world.City) {
	places := drawPlaces(r.random, callers, r.cfg.Networks)
	locate := func(a netip.Addr) (geo.Place, uint32, bool) {
		b := a.As4()
		return places[int(b[1])<<8|int(b[2])], 0, true
	}
	ignorant, learner := must(nearest.New(locate, nil, nil)), must(nearest.New(locate, nil, nearest.NewTable()))
	for network := 0; network < len(places) && ctx.Err() == nil; network++ {
		paths, measured := pathsFrom(r.cfg.RTTs, places[network], r.regions)
		r.measured += measured
		best, now := slices.Min(slices.Collect(maps.Values(paths))), firstCall

		plan := ignorant.Plan(now, nearest.Request{Client: nearest.Host(r.caller(network))}, r.edges)
		ranked := geo.Rank(plan.Query, r.edges)
		probes := plan.Probes(r.edges, ranked)

		for call := range r.cfg.Calls {
			now = now.Add(r.exponential(r.cfg.Interval))
			learned := r.join(learner, now, r.caller(network), paths)
			if learned-best > far {
				r.farByCall[call]++
			}
			if call >= r.cfg.Calls/2 {
				r.byMap.add(paths[ranked[0].Region], best)
				r.learning.add(learned, best)
				r.probing.add(r.probe(probes, paths), best)
				r.best.add(best, best)
			}
		}
	}
}

// caller returns an address in a network's /24.
func (r *replay) caller(network int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(network >> 8), byte(network), byte(r.random.UintN(256))})
}

// join sends a client that cannot measure to the edge that the mesh chooses, which may be a trial, and returns its round trip. The mesh learns from it.
func (r *replay) join(c *nearest.Chooser, now time.Time, client netip.Addr, paths map[mesh.Region]time.Duration) time.Duration {
	plan := c.Plan(now, nearest.Request{Client: nearest.Host(client), Trial: true}, r.edges)
	edge, _ := geo.Best(plan.Query, r.edges)
	rtt := paths[edge.Region]
	c.Learn(now, nearest.Sample{Client: client, Region: edge.Region, RTT: rtt + r.exponential(callNoise)}, r.edges)
	return rtt
}

// probe measures each edge once, and returns the true round trip of the first that ties with the fastest.
func (r *replay) probe(edges []mesh.NodeID, paths map[mesh.Region]time.Duration) time.Duration {
	measured := make([]time.Duration, 0, len(edges))
	for _, id := range edges {
		measured = append(measured, paths[mesh.Region(id)]+r.exponential(probeNoise))
	}
	fastest := slices.Min(measured)
	return paths[mesh.Region(edges[slices.IndexFunc(measured, func(m time.Duration) bool { return m < fastest+tie })])]
}

func (r *replay) exponential(mean time.Duration) time.Duration {
	return time.Duration(r.random.ExpFloat64() * float64(mean))
}
