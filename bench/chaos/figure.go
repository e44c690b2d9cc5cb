package chaos

import (
	"fmt"
	"io"
	"math"
	"strings"
)

// WriteFigure draws the media gap of every trial as a dot on a logarithmic scale, as SVG.
func WriteFigure(w io.Writer, reports ...Report) error {
	const left, width, top, step = 110, 560, 44, 36
	const least, most = 40.0, 50_000.0
	x := func(ms float64) float64 {
		return left + width*math.Log(min(max(ms, least), most)/least)/math.Log(most/least)
	}
	series := []struct {
		name, colour string
		of           figure
	}{{"helper", "#0072b2", helperMedia}, {"plain SDK", "#d55e00", plainMedia}, {"others", "#666", othersMedia}}
	rows := rowsOf(reports)
	for _, r := range nativeRows(reports) {
		r.name = fmt.Sprintf("%s, native %d", r.name, r.connections)
		rows = append(rows, r)
	}
	bottom := top + step*len(rows)

	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`+"\n", left+width+20, bottom+30)
	b.WriteString(`<rect width="100%" height="100%" fill="#fff"/><text x="8" y="22" font-weight="bold">Longest gap in audio or video</text>` + "\n")
	for i, s := range series {
		fmt.Fprintf(&b, `<text x="%d" y="22" fill="%s">● %s</text>`+"\n", left+width-280+100*i, s.colour, s.name)
	}
	for _, ms := range []float64{100, 300, 1000, 3000, 10_000, 30_000} {
		fmt.Fprintf(&b, `<path d="M%.0f %dV%d" stroke="#ddd"/><text x="%.0f" y="%d" text-anchor="middle">%g s</text>`+"\n", x(ms), top, bottom, x(ms), bottom+18, ms/1000)
	}
	for i, r := range rows {
		y := top + step*i
		fmt.Fprintf(&b, `<path d="M8 %dH%d" stroke="#eee"/><text x="8" y="%d">%s</text>`+"\n", y, left+width, y+22, r.name)
		for j, s := range series {
			if r.plain && j == withHelper {
				continue
			}
			fmt.Fprintf(&b, `<path stroke="%s" stroke-width="6" stroke-linecap="round" opacity=".8" d="`, s.colour)
			for _, t := range r.trials {
				fmt.Fprintf(&b, "M%.0f %dh0", x(s.of(t)), y+9+9*j)
			}
			b.WriteString(`"/>` + "\n")
		}
	}
	_, err := io.WriteString(w, b.String()+"</svg>\n")
	return err
}
