package replay

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// parts are the parts of the world into which Azure divides its table, in the order in which a mesh takes its regions from them.
var parts = []string{"apac", "americas", "europe", "mea"}

// must is for errors that no input can cause.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Candidates returns the regions that meshes can have: the places to which the user's table measures, or else Azure's.
func (c Config) Candidates() (all []*world.Region) {
	if c.RTTs.Pairs() == 0 {
		return world.Regions()
	}
	for _, s := range c.RTTs.Stations {
		if s.To {
			all = append(all, &world.Region{Name: mesh.Region(s.Name), Part: s.Part(), Place: s.Place})
		}
	}
	return all
}

// callers returns the places from which the user's table measures, or else the world's cities.
func (c Config) callers() []world.City {
	if c.RTTs.Pairs() == 0 {
		return world.Cities()
	}
	return c.RTTs.Origins()
}

// regionNamed returns nil if there is none of that name.
func regionNamed(all []*world.Region, name string) *world.Region {
	if i := slices.IndexFunc(all, func(r *world.Region) bool { return strings.EqualFold(string(r.Name), name) }); i >= 0 {
		return all[i]
	}
	return nil
}

// drawRegions returns n regions at random: from the parts of the world in turn, as an operator spreads them, or else from anywhere.
func drawRegions(random *rand.Rand, all []*world.Region, n int, anywhere bool) (drawn []*world.Region) {
	left := slices.Clone(all)
	random.Shuffle(len(left), func(i, j int) { left[i], left[j] = left[j], left[i] })
	for turn := 0; len(drawn) < n; turn++ {
		if i := slices.IndexFunc(left, func(r *world.Region) bool { return anywhere || r.Part == parts[turn%len(parts)] }); i >= 0 {
			drawn = append(drawn, left[i])
			left = slices.Delete(left, i, i+1)
		}
	}
	return drawn
}

// drawPlaces returns the cities of n people. They are taken at equal steps from a random start, so each country gets its share.
func drawPlaces(random *rand.Rand, cities []world.City, n int) (places []geo.Place) {
	step, start, passed := everybody(cities)/float64(n), random.Float64(), 0.0
	for _, c := range cities {
		for passed += c.People; len(places) < n && (start+float64(len(places)))*step <= passed; {
			places = append(places, c.Place)
		}
	}
	return places
}

func everybody(cities []world.City) (people float64) {
	for _, c := range cities {
		people += c.People
	}
	return people
}

// pathsFrom returns the round trips from a place to some regions, and how many of them the user's table has.
func pathsFrom(table world.Table, place geo.Place, to []*world.Region) (paths map[mesh.Region]time.Duration, measured int) {
	from, paths := table.Locate(place), make(map[mesh.Region]time.Duration, len(to))
	for _, r := range to {
		if table.Pairs() == 0 {
			paths[r.Name] = from.Through(r)
			continue
		}
		path := table.Path(from, table.Locate(r.Place))
		if paths[r.Name] = path.RTT; path.Basis == world.Measured {
			measured++
		}
	}
	return paths, measured
}
