package replay

import (
	"context"
	"encoding/xml"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func small() Config {
	return Config{Sizes: []int{3, 12}, Meshes: 3, Networks: 40, Calls: 12, Interval: time.Hour, Seed: 1}
}

// This is the replay of the manual with fewer networks. A change to packages nearest or geo that makes it fail sends more people to a slow edge.
func TestLearningAndProbingBeatTheMap(t *testing.T) {
	testneed.WithoutRace(t)
	cfg := DefaultConfig()
	cfg.Networks = 50
	r, err := Run(t.Context(), cfg)
	require.NoError(t, err)
	require.Len(t, r.Results, 3)
	for _, res := range r.Results {
		require.Greater(t, res.Map.Far, 0.02, "%d regions", res.Size)
		require.LessOrEqual(t, res.Probing.Far, 0.02, "%d regions", res.Size)
		require.LessOrEqual(t, res.Learning.Far, res.Map.Far/3, "%d regions", res.Size)
		require.Zero(t, res.Best.Far)
		require.IsIncreasing(t, []float64{res.Best.MeanMs, res.Probing.MeanMs, res.Map.MeanMs})
		require.IsIncreasing(t, []float64{res.Best.MeanMs, res.Learning.MeanMs, res.Map.MeanMs})
		require.InDelta(t, res.Map.Far, res.FarByCall[0], 0.005, "the first call knows only the map")
		require.InDelta(t, res.Learning.Far, mean(res.FarByCall[50:]), 1e-9)
	}
}

// The nearest edge is the best here, but slower than the other's distance suggests. So every call at the other edge is a trial.
func TestTrialsCountAgainstLearning(t *testing.T) {
	cfg := small()
	cfg.Regions = []string{"israelcentral", "uaenorth"}
	r := newReplay(cfg, 2, 0)
	chooser, err := nearest.New(func(netip.Addr) (geo.Place, uint32, bool) { return r.regions[0].Place, 0, true }, nil, nearest.NewTable())
	require.NoError(t, err)
	calls, now := map[time.Duration]int{}, firstCall
	for range 100 {
		now = now.Add(time.Hour)
		calls[r.join(chooser, now, r.caller(0), map[mesh.Region]time.Duration{"israelcentral": 150 * ms, "uaenorth": 300 * ms})]++
	}
	require.Positive(t, calls[300*ms])
	require.Greater(t, calls[150*ms], 80)
}

func TestProbesKeepTheOrderInATie(t *testing.T) {
	r, chosen := newReplay(small(), 3, 0), map[time.Duration]int{}
	for range 1000 {
		chosen[r.probe([]mesh.NodeID{"a", "b", "c"}, map[mesh.Region]time.Duration{"a": 200 * ms, "b": 52 * ms, "c": 50 * ms, "d": ms})]++
	}
	require.Len(t, chosen, 2)
	require.InDelta(t, 900, chosen[52*ms], 40, "the difference of two errors exceeds 8 ms in one probe of ten")
}

func TestTheSeedDecides(t *testing.T) {
	run := func(seed uint64) []Result {
		cfg := small()
		cfg.Seed = seed
		r, err := Run(t.Context(), cfg)
		require.NoError(t, err)
		return r.Results
	}
	require.Equal(t, run(1), run(1))
	require.NotEqual(t, run(1)[0].Meshes, run(2)[0].Meshes)
}

func TestFigures(t *testing.T) {
	var a, b tally
	for i := range time.Duration(50) {
		a.add((i+1)*ms, 20*ms)  // 41 to 50 ms are far.
		b.add((i+51)*ms, 50*ms) // 71 to 100 ms are far.
	}
	require.Equal(t, Figures{Far: 0.4, FarByMesh: []float64{0.2, 0.6}, MeanMs: 50.5, P95Ms: 95}, figuresOf([]tally{a, b}))
}

func TestRunEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Run(ctx, DefaultConfig())
	require.ErrorIs(t, err, context.Canceled)
}

func TestTableAndFigure(t *testing.T) {
	r := Report{Config: Config{Calls: 4}, Credits: []string{world.CreditAzure, world.CreditGeoNames}, Results: []Result{{
		Size: 6, FarByCall: []float64{0.2, 0.2, 0.05, 0.01},
		Map:      Figures{0.2, []float64{0.1, 0.3}, 80, 190},
		Learning: Figures{0.03, []float64{0.03}, 70, 160},
		Probing:  Figures{0.01, []float64{0.01}, 68, 158},
		Best:     Figures{0, []float64{0}, 66, 150},
	}}}
	var table, figure strings.Builder
	require.NoError(t, WriteTable(&table, r))
	for _, want := range []string{
		"Calls 3 to 4", "| 6 | map | 20.0 % | 30.0 % | 80.0 ms | 190 ms |", "| 6 | learning | 3.0 % |", "| 6 | probing | 1.0 % |",
		"| 1 to 3 | 15.0 % |", "| all | 11.5 % |", world.CreditAzure, world.CreditGeoNames,
	} {
		require.Contains(t, strings.Join(strings.Fields(table.String()), " "), want)
	}

	require.NoError(t, WriteFigure(&figure, r))
	var svg struct {
		Texts []string `xml:"text"`
		Lines []struct {
			Points string `xml:"points,attr"`
		} `xml:"polyline"`
	}
	require.NoError(t, xml.Unmarshal([]byte(figure.String()), &svg))
	require.Subset(t, svg.Texts, []string{"6 regions", "20 %", world.CreditAzure + " " + world.CreditGeoNames})
	require.Len(t, svg.Lines, 4)
	require.Equal(t, "56.0,88.0 132.7,88.0 209.3,238.0 286.0,278.0", svg.Lines[1].Points, "20 % is at the top, and 0 is 200 below")
}
