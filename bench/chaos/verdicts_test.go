package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

func TestEachFaultNeedsExactlyOneVerdict(t *testing.T) {
	during := func(from, to int64, v verdict.Verdict) verdict.Verdict {
		v.From, v.To, v.Text = time.Unix(from, 0), time.Unix(to, 0), "text"
		return v
	}
	upload := verdict.Verdict{Cause: verdict.Upload, Identity: "Bob"}
	link := verdict.Verdict{Cause: verdict.Link, Regions: []mesh.Region{"us", "eu"}}
	busy := verdict.Verdict{Cause: verdict.BusyNode, Node: "eu-1"}
	report := func(change func([]verdict.Verdict) []verdict.Verdict) *VerdictReport {
		return &VerdictReport{
			Scenes: []Played{
				{Name: "clean", Want: during(0, 90, verdict.Verdict{})},
				{Name: "upload", Want: during(100, 120, upload)},
				{Name: "link", Want: during(140, 160, link)},
				{Name: "starve", Want: during(180, 200, busy)},
			},
			Verdicts: change([]verdict.Verdict{
				during(95, 125, upload), during(141, 158, verdict.Verdict{Cause: verdict.Link, Regions: []mesh.Region{"eu", "us"}}), during(180, 200, busy),
			}),
		}
	}
	for want, change := range map[string]func(*verdict.Verdict){
		"cause":     func(v *verdict.Verdict) { v.Cause = verdict.Unknown },
		"culprit":   func(v *verdict.Verdict) { v.Identity, v.Node, v.Regions = "Alice", "us-1", []mesh.Region{"us", "ap"} },
		"beginning": func(v *verdict.Verdict) { v.From = v.From.Add(-7 * time.Second) },
		"end":       func(v *verdict.Verdict) { v.To = v.To.Add(8 * time.Second) },
	} {
		for i, name := range []string{"upload", "link", "starve"} {
			r := report(func(all []verdict.Verdict) []verdict.Verdict { change(&all[i]); return all })
			require.ErrorContains(t, r.Err(), name+": ", want)
		}
	}
	for _, extra := range []verdict.Verdict{during(10, 20, upload), during(110, 120, upload)} {
		r := report(func(all []verdict.Verdict) []verdict.Verdict { return append(all, extra) })
		require.EqualError(t, r.Err(), "one diagnosis too many: "+period(&extra)+": text")
	}

	right := report(func(all []verdict.Verdict) []verdict.Verdict { return all })
	require.NoError(t, right.Err())
	var table strings.Builder
	require.NoError(t, right.WriteTable(&table))
	require.Contains(t, table.String(), "| text | +1.0 s | -2.0 s |")
}

func TestSoundIsBackAfterItsLastGap(t *testing.T) {
	p, other := new(person), &person{name: "Bob"}
	for i, packets := range []int64{10, 20, 20, 0, 5, 15} {
		p.browser.Add(stage.Sample{At: int64(i), Sources: []stage.Source{{Who: "Bob", Kind: "audio", Packets: packets}}})
	}
	since, hears := p.hearsSince(other)
	require.True(t, hears)
	require.Equal(t, time.UnixMilli(3), since)
	early := p.browser.Messages()[:3]
	p.browser.Clear()
	p.browser.Add(early...)
	_, hears = p.hearsSince(other)
	require.False(t, hears)
}
