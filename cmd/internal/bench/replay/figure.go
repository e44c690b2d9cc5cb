package replay

import (
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"
)

// WriteFigure draws the share of people who are far from their best edge over the calls of their network, as SVG. It has a panel for each size.
func WriteFigure(w io.Writer, r Report) error {
	const left, top, width, height, gap, ticks = 56, 88, 230, 200, 28, 4
	series := []struct {
		name, colour, dashes string
		of                   func(Result) []float64 // Its values are spread over the panel's width.
	}{
		{"map", "#666", "7 4", func(r Result) []float64 { return []float64{r.Map.Far, r.Map.Far} }},
		{"learning, with its trials", "#d55e00", "none", func(r Result) []float64 { return r.FarByCall }},
		{"probing", "#0072b2", "none", func(r Result) []float64 { return []float64{r.Probing.Far, r.Probing.Far} }},
		{"best possible", "#000", "2 4", func(r Result) []float64 { return []float64{r.Best.Far, r.Best.Far} }},
	}
	step := 1.0 // distance between two lines of the grid, in percent
	for _, res := range r.Results {
		step = max(step, math.Ceil(100*max(res.Map.Far, slices.Max(res.FarByCall))/ticks))
	}
	y := func(share float64) float64 { return top + height*(1-100*share/(ticks*step)) }

	var b strings.Builder
	draw := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	draw(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`, left+max(3, len(r.Results))*(width+gap), top+height+72)
	draw(`<rect width="100%%" height="100%%" fill="#fff"/><text x="8" y="22" font-weight="bold">Clients more than %d ms from their best edge</text>`, far.Milliseconds())
	x := left
	for _, s := range series {
		draw(`<path d="M%d 44h28" stroke="%s" stroke-dasharray="%s" stroke-width="2"/><text x="%d" y="48">%s</text>`, x, s.colour, s.dashes, x+34, s.name)
		x += 64 + 7*len(s.name)
	}
	for i := range ticks + 1 {
		draw(`<text x="%d" y="%.1f" text-anchor="end">%g %%</text>`, left-8, y(float64(i)*step/100)+4, float64(i)*step)
	}
	for panel, res := range r.Results {
		x, calls := float64(left+panel*(width+gap)), len(res.FarByCall)
		draw(`<text x="%g" y="%d" font-weight="bold">%d regions</text>`, x, top-10, res.Size)
		for i := range ticks + 1 {
			call := max(1, calls*i/ticks)
			draw(`<path d="M%g %.1fh%d" stroke="#ddd"/>`, x, y(float64(i)*step/100), width)
			draw(`<text x="%.1f" y="%d" text-anchor="middle">%d</text>`, x+width*float64(call-1)/float64(calls-1), top+height+18, call)
		}
		draw(`<text x="%g" y="%d" text-anchor="middle">call of the network</text>`, x+width/2, top+height+36)
		for _, s := range series {
			var points []string
			values := s.of(res)
			for i, v := range values {
				points = append(points, fmt.Sprintf("%.1f,%.1f", x+width*float64(i)/float64(len(values)-1), y(v)))
			}
			draw(`<polyline fill="none" stroke="%s" stroke-dasharray="%s" stroke-width="2" points="%s"/>`, s.colour, s.dashes, strings.Join(points, " "))
		}
	}
	draw(`<text x="8" y="%d" font-size="10" fill="#666">%s</text></svg>`, top+height+62, html.EscapeString(strings.Join(r.Credits, " ")))
	_, err := io.WriteString(w, b.String())
	return err
}
