package report

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// group returns legs of ten minutes each.
func group(region mesh.Region, sdk, version string, legs int64, mos float64) session.Group {
	ms := legs * 600_000
	return session.Group{Region: region, SDK: sdk, Version: version, Legs: legs, Totals: session.Totals{MeasuredMs: ms, Score: mos * float64(ms)}}
}

func overviewOf(t *testing.T, before, now []session.Group) *Overview {
	groups := map[session.Period][]session.Group{minutes(-120, -60): before, minutes(-60, 0): now}
	o, err := New(func(_ context.Context, r *session.Request) (*session.Response, error) {
		require.Contains(t, groups, *r.Sum)
		return &session.Response{Groups: groups[*r.Sum]}, nil
	}).OverviewOf(t.Context(), []mesh.Project{""}, time.Hour, t0)
	require.NoError(t, err)
	return o
}

func names(rows []Row) (all []string) {
	for _, r := range rows {
		if r.Worse {
			r.Name += "!"
		}
		all = append(all, r.Name)
	}
	return all
}

func TestOverview(t *testing.T) {
	o := overviewOf(t,
		[]session.Group{group("eu", "js", "1", 900, 4.25), group("us", "js", "1", 100, 4.25), group("gone", "", "", 50, 4)},
		[]session.Group{group("eu", "js", "1", 900, 4.25), group("us", "js", "2", 100, 3.5), group("new", "go", "", 50, 3)},
	)
	require.Equal(t, []string{"us!", "eu", "new", "gone"}, names(o.Regions))
	require.Equal(t, []string{"unknown"}, names(o.Networks))
	require.Equal(t, []string{"js", "go", "unknown"}, names(o.SDKs))
	require.Equal(t, []string{"js 2!", "js 1", "go unknown", "unknown"}, names(o.Versions))
	require.Equal(t, Row{"us", figures(100, 1000, 3.5, 0), figures(100, 1000, 4.25, 0), true}, o.Regions[0])
	require.EqualValues(t, 1050, o.Total.Now.Sessions)
	require.False(t, o.Total.Worse)
}

func TestOverviewIsBounded(t *testing.T) {
	groups := []session.Group{group("eu", "js", "real", 100, 4)}
	for i := range 1000 {
		groups = append(groups, group("eu", "js", fmt.Sprint(i), 1, 4))
	}
	rows := overviewOf(t, nil, groups).Versions
	require.Len(t, rows, maxRows+1)
	require.Equal(t, "js real", rows[0].Name)
	require.Equal(t, Row{Name: others, Now: figures(951, 9510, 4, 0)}, rows[maxRows])
}

func TestWorse(t *testing.T) {
	for name, c := range map[string]struct {
		before, now Figures
		worse       bool
	}{
		"a clear drop":              {figures(20, 200, 4.3, 0), figures(20, 200, 3.8, 0), true},
		"better":                    {figures(20, 200, 3.8, 0.3), figures(20, 200, 4.3, 0), false},
		"few sessions now":          {figures(500, 5000, 4.3, 0), figures(9, 200, 2, 0.9), false},
		"few sessions before":       {figures(9, 200, 4.3, 0), figures(500, 5000, 2, 0.9), false},
		"few minutes":               {figures(20, 200, 4.3, 0), figures(20, 5, 2, 0.9), false},
		"one bad session in twenty": {figures(20, 200, 4.3, 0), figures(20, 200, 4.15, 0.05), false},
		"the same share of many":    {figures(2000, 20_000, 4.3, 0), figures(2000, 20_000, 4.15, 0.05), true},
		"a drop that may be chance": {figures(10, 200, 4.3, 0), figures(10, 200, 4, 0), false},
		"certain, but too small":    {figures(1e6, 1e7, 4.3, 0.01), figures(1e6, 1e7, 4.2, 0.02), false},
	} {
		require.Equal(t, c.worse, c.now.worseThan(c.before), name)
	}
}

func figures(sessions int64, minutes, mos, badShare float64) Figures {
	return Figures{Sessions: sessions, Minutes: minutes, MOS: mos, BadShare: badShare}
}
