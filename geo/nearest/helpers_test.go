package nearest

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const ms = time.Millisecond

var (
	cairo  = geo.Place{Latitude: 30.04, Longitude: 31.24}
	client = netip.MustParseAddr("41.33.0.7")
	start  = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
)

// edges are in the order of their distance from Cairo.
func edges() (list []geo.Edge) {
	for _, e := range []struct {
		name     string
		lat, lon float64
	}{{"dubai", 25.20, 55.27}, {"milan", 45.46, 9.19}, {"frankfurt", 50.11, 8.68}, {"mumbai", 19.08, 72.88}, {"virginia", 39.04, -77.49}} {
		list = append(list, geo.Edge{Healthy: true, NodeInfo: mesh.NodeInfo{
			ID: mesh.NodeID(e.name + "-1"), Region: mesh.Region(e.name), Latitude: e.lat, Longitude: e.lon,
		}})
	}
	return list
}

// inCairo places all public addresses there. Those of 197.0.0.0/8 have an AS.
func inCairo(a netip.Addr) (geo.Place, uint32, bool) {
	if netip.MustParsePrefix("197.0.0.0/8").Contains(a) {
		return cairo, 64500, true
	}
	return cairo, 0, a.IsValid() && !a.IsPrivate()
}

type paths map[mesh.Region]time.Duration

func detour() paths {
	return paths{"dubai": 172 * ms, "milan": 160 * ms, "frankfurt": 51 * ms, "mumbai": 190 * ms, "virginia": 140 * ms}
}

// world is one node's chooser with a clock.
type world struct {
	*Chooser
	now   time.Time
	edges []geo.Edge
	rand  *rand.Rand
}

func newWorld(t testing.TB, seed uint64, rules ...Rule) *world {
	c, err := New(inCairo, rules, NewTable())
	require.NoError(t, err)
	return &world{c, start.Add(time.Duration(seed) * time.Hour), edges(), rand.New(rand.NewPCG(seed, 1))}
}

func (w *world) plan(a netip.Addr, trial bool) Plan {
	return w.Plan(w.now, Request{Client: Host(a), Trial: trial}, w.edges)
}

func (w *world) first(a netip.Addr, trial bool) mesh.Region {
	e, _ := geo.Best(w.plan(a, trial).Query, w.edges)
	return e.Region
}

func (w *world) calls(n int, a netip.Addr, r mesh.Region, rtt time.Duration) {
	for range n {
		w.Learn(w.now, Sample{Client: a, Region: r, RTT: rtt}, w.edges)
	}
}

// join sends a client to its edge, where its round trip is up to 4 ms above that of the path.
func (w *world) join(a netip.Addr, p paths) mesh.Region {
	r := w.first(a, true)
	w.calls(1, a, r, p[r]+time.Duration(w.rand.Int64N(int64(4*ms))))
	w.now = w.now.Add(5 * time.Second)
	return r
}

func (w *world) joins(n int, a netip.Addr, p paths) map[mesh.Region]int {
	at := map[mesh.Region]int{}
	for range n {
		at[w.join(a, p)]++
	}
	return at
}
