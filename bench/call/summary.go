package call

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/stage"
)

// summary returns a table of means over the turns that differ only in their trace, or "" if there are none.
func summary(turns []*Turn) string {
	setting := func(t *Turn) string { return strings.TrimPrefix(t.Path, t.Trace+", ") }
	servers := serversOf(turns)
	var b strings.Builder
	for _, name := range distinct(turns, setting) {
		group := slices.DeleteFunc(slices.Clone(turns), func(t *Turn) bool { return setting(t) != name })
		traces := len(distinct(group, func(t *Turn) string { return t.Trace }))
		if traces < 2 {
			continue
		}
		for _, way := range []string{"to", "from"} {
			seen := make([][]*Perceived, len(servers))
			for _, t := range group {
				for _, v := range t.Views {
					if i := slices.Index(servers, t.Server); v.Perceived != nil && (way == "to" && v.To == phone || way == "from" && v.From == phone) {
						seen[i] = append(seen[i], v.Perceived)
					}
				}
			}
			fmt.Fprintf(&b, "| %d traces, %s | %s the phone | %s | %s | %s |\n", traces, name, way,
				compareMeans(seen, "%.1f", func(p *Perceived) float64 { return 100 * (p.Stale - p.Bound.Stale) }),
				compareMeans(seen, "%.0f", func(p *Perceived) float64 { return p.Width }),
				compareMeans(seen, "%.1f", func(p *Perceived) float64 { return 100 * (p.Late - p.Bound.Late) }))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "| " + stage.Label(servers...) + " | direction | stale video beyond the bound, % | width, px | " +
		"late or lost speech beyond the bound, % |\n" +
		"|---|---|---|---|---|\n" + b.String()
}

// compareMeans formats each server's mean, and the ratio of two that have had as many calls.
func compareMeans(seen [][]*Perceived, format string, figure func(*Perceived) float64) string {
	means, cells := make([]float64, len(seen)), make([]string, len(seen))
	for i, all := range seen {
		for _, p := range all {
			means[i] += figure(p) / float64(len(all))
		}
		if cells[i] = "–"; len(all) > 0 {
			cells[i] = fmt.Sprintf(format, means[i])
		}
	}
	text := strings.Join(cells, " / ")
	if len(seen) == 2 && len(seen[0]) == len(seen[1]) && means[1] > 0 {
		text += fmt.Sprintf(" = **%.2f**", means[0]/means[1])
	}
	return text
}
