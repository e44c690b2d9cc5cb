package replay

import (
	"math/rand/v2"
	"slices"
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

// regionNamed returns nil if there is none of that name.
func regionNamed(name string) *world.Region {
	if i := slices.IndexFunc(world.Regions(), func(r *world.Region) bool { return string(r.Name) == name }); i >= 0 {
		return world.Regions()[i]
	}
	return nil
}

// drawRegions returns n regions at random: from the parts of the world in turn, as an operator spreads them, or else from anywhere.
func drawRegions(random *rand.Rand, n int, anywhere bool) (drawn []*world.Region) {
	left := slices.Clone(world.Regions())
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
func drawPlaces(random *rand.Rand, n int) (places []geo.Place) {
	step, start, passed := everybody()/float64(n), random.Float64(), 0.0
	for _, c := range world.Cities() {
		for passed += c.People; len(places) < n && (start+float64(len(places)))*step <= passed; {
			places = append(places, c.Place)
		}
	}
	return places
}

func everybody() (people float64) {
	for _, c := range world.Cities() {
		people += c.People
	}
	return people
}

// pathsFrom returns the round trips from a place to some regions.
func pathsFrom(place geo.Place, to []*world.Region) map[mesh.Region]time.Duration {
	from, paths := world.Locate(place), make(map[mesh.Region]time.Duration, len(to))
	for _, r := range to {
		paths[r.Name] = from.Through(r)
	}
	return paths
}
