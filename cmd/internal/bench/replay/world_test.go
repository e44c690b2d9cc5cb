package replay

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const ms = time.Millisecond

func TestPeopleAreDrawnByPopulation(t *testing.T) {
	require.Len(t, world.Cities(), 4273)
	const n = 20_000
	all := everybody(world.Cities())
	drawn, people := map[geo.Place]float64{}, map[geo.Place]float64{}
	places := drawPlaces(rand.New(rand.NewPCG(1, 1)), world.Cities(), n)
	require.Len(t, places, n)
	for _, p := range places {
		drawn[p]++
	}
	for _, c := range world.Cities() {
		require.True(t, math.Abs(c.Place.Latitude) <= 90 && math.Abs(c.Place.Longitude) <= 180 && c.People >= 100_000, c)
		people[c.Place] += c.People
	}
	for p := range people {
		require.InDelta(t, n*people[p]/all, drawn[p], 2, p.City)
	}
}

func TestMeshesAreSpreadOverTheWorld(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	byPart := map[string]int{}
	for _, r := range drawRegions(random, world.Regions(), 6, false) {
		byPart[r.Part]++
	}
	require.Equal(t, map[string]int{"apac": 2, "americas": 2, "europe": 1, "mea": 1}, byPart)
	for _, anywhere := range []bool{false, true} {
		require.Len(t, slices.Compact(names(drawRegions(random, world.Regions(), len(world.Regions()), anywhere))), len(world.Regions()))
	}
}

// Cairo is next to Israel Central, from which Azure has published 120 and 120 ms to UAE North, and 61 and 60 ms to Germany West Central.
func TestACityEntersAtItsNearestRegion(t *testing.T) {
	cairo := geo.Place{Latitude: 30.06, Longitude: 31.25}
	regions := newReplay(Config{Regions: []string{"israelcentral", "uaenorth", "germanywestcentral"}}, 3, 0).regions
	access := geo.ExpectedRTT(geo.Distance(cairo, regions[0].Place))
	paths, _ := pathsFrom(world.Table{}, cairo, regions)
	require.Equal(t, map[mesh.Region]time.Duration{"israelcentral": access, "uaenorth": access + 120*ms, "germanywestcentral": access + 60*ms + ms/2}, paths)
}

// In this made-up table, the fastest region is only the sixth on the map.
func TestReplayOfAUsersTable(t *testing.T) {
	cfg := small()
	cfg.RTTs = must(world.ParseTable([]byte(",Delhi,Mumbai,Dubai,Chennai,Tel Aviv,Paris,Miami\nLahore,300,300,300,300,300,130,300"), world.Names{}))
	require.ErrorContains(t, cfg.Validate(), "--sizes has 12, must be 2 to 7")
	cfg.Sizes = []int{7}
	r, err := Run(t.Context(), cfg)
	require.NoError(t, err)
	res := r.Results[0]
	require.InDeltaSlice(t, []float64{300, 130, 130, 1}, []float64{res.Map.MeanMs, res.Probing.MeanMs, res.Best.MeanMs, res.Measured}, 1e-6)
}
