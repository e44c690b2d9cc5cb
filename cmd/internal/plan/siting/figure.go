package siting

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
)

// Sizes of the figure in pixels.
const (
	figureWidth = 900
	mapTop      = 36
	mapHeight   = 370
	mapCell     = 5 // The places in such a square are drawn as one dot.
	chartTop    = mapTop + mapHeight + 62
	chartWidth  = 226
	chartHeight = 150
)

// Colours of people by their round trip, which are those of the benchmarks' figures.
const (
	nearColour = "#0072b2"
	fairColour = "#e69f00"
	farColour  = "#b2182b"
)

type figure struct{ strings.Builder }

func (f *figure) draw(format string, args ...any) { fmt.Fprintf(&f.Builder, format+"\n", args...) }

// WriteFigure draws the last option on a map of the people, and the delays and the cost of all options below it, as SVG.
func (c *Choice) WriteFigure(w io.Writer) error {
	const height = chartTop + chartHeight + 70
	var f figure
	last := c.last()
	f.draw(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13" role="img">`, figureWidth, height)
	f.draw(`<title>The chosen regions, and RTT and cost for each number of regions</title><rect width="100%%" height="100%%" fill="#fff"/>`)
	f.draw(`<text x="8" y="22" font-weight="bold">Users by their RTT to the nearest region</text>`)
	f.draw(`<text x="%d" y="22" text-anchor="end"><tspan fill="%s">● within %d ms</tspan><tspan dx="14" fill="%s">● within %d ms</tspan><tspan dx="14" fill="%s">● farther</tspan></text>`,
		figureWidth-8, nearColour, near, fairColour, fair, farColour)
	view := c.view()
	f.land(view)
	f.people(view, c)
	f.regions(view, last.Regions)
	f.chart(0, c.Options, fmt.Sprintf("Users within %d and %d ms, %%", near, fair),
		line{fairColour, func(o Option) float64 { return min(100, 100*o.Within100) }}, line{nearColour, func(o Option) float64 { return min(100, 100*o.Within50) }})
	f.chart(1, c.Options, "Mean RTT, ms", line{"#333", func(o Option) float64 { return o.Mean }})
	f.chart(2, c.Options, c.Currency+" a month", line{"#0b6e4f", func(o Option) float64 { return o.Cost }})
	f.draw(`<text x="8" y="%d" font-size="10" fill="#666">%s</text></svg>`, height-8, html.EscapeString(strings.Join(c.Credits, " ")))
	_, err := io.WriteString(w, f.String())
	return err
}

// view is an equirectangular projection onto the map.
type view struct {
	centre geo.Place
	scale  float64 // in pixels per degree
}

// view returns the projection that shows all people and regions.
func (c *Choice) view() view {
	var latitudes, longitudes []float64
	for _, p := range c.people.places {
		latitudes, longitudes = append(latitudes, p.Place.Latitude), append(longitudes, p.Place.Longitude)
	}
	for _, s := range c.last().Regions {
		latitudes, longitudes = append(latitudes, s.Latitude), append(longitudes, s.Longitude)
	}
	south, north, west, east := slices.Min(latitudes), slices.Max(latitudes), slices.Min(longitudes), slices.Max(longitudes)
	const closest = 14
	return view{geo.Place{Latitude: (south + north) / 2, Longitude: (west + east) / 2}, min(closest, (mapHeight-40)/(north-south), (figureWidth-80)/(east-west))}
}

// pixel is a position in the figure.
type pixel struct{ x, y float64 }

func (v view) at(p geo.Place) pixel {
	return pixel{figureWidth/2 + v.scale*(p.Longitude-v.centre.Longitude), mapTop + mapHeight/2 - v.scale*(p.Latitude-v.centre.Latitude)}
}

func (p pixel) snapped() pixel {
	return pixel{math.Round(p.x/mapCell) * mapCell, math.Round(p.y/mapCell) * mapCell}
}

// land draws all cities, which show where the continents are.
func (f *figure) land(v view) {
	f.draw(`<rect x="8" y="%d" width="%d" height="%d" fill="#f6f8fa"/>`, mapTop, figureWidth-16, mapHeight)
	f.WriteString(`<path stroke="#ccd2d9" stroke-width="4" stroke-linecap="round" d="`)
	drawn := map[pixel]bool{}
	for _, c := range world.Cities() {
		if p := v.at(c.Place).snapped(); !drawn[p] && p.x > 10 && p.x < figureWidth-10 && p.y > mapTop+2 && p.y < mapTop+mapHeight-2 {
			drawn[p] = true
			fmt.Fprintf(&f.Builder, "M%.0f %.0fh0", p.x, p.y)
		}
	}
	f.draw(`"/>`)
}

// people draws dots whose areas grow with their shares.
func (f *figure) people(v view, c *Choice) {
	type dot struct {
		pixel
		share, delays float64 // delays weighted by share
	}
	var dots []*dot
	index := map[pixel]*dot{}
	for i, p := range c.people.places {
		if c.people.weights[i] == 0 {
			continue
		}
		at := v.at(p.Place).snapped()
		if index[at] == nil {
			index[at] = &dot{pixel: at}
			dots = append(dots, index[at])
		}
		index[at].share += c.people.weights[i]
		index[at].delays += c.people.weights[i] * c.delays[i]
	}
	slices.SortStableFunc(dots, func(a, b *dot) int { return cmp.Compare(b.share, a.share) })
	f.draw(`<g fill-opacity=".7">`)
	for _, d := range dots {
		colour := farColour
		if delay := d.delays / d.share; delay <= near {
			colour = nearColour
		} else if delay <= fair {
			colour = fairColour
		}
		f.draw(`<circle cx="%.0f" cy="%.0f" r="%.1f" fill="%s"/>`, d.x, d.y, min(16, max(1.6, 45*math.Sqrt(d.share))), colour)
	}
	f.draw(`</g>`)
}

// regions draws each region, with its name in the first place around it that is free. A name without such a place shows only as a tooltip.
func (f *figure) regions(v view, sites []Site) {
	type box struct{ x, y, width, height float64 }
	var taken []box
	for _, s := range sites {
		p := v.at(s.place())
		taken = append(taken, box{p.x - 5, p.y - 5, 10, 10})
		f.draw(`<path d="M%.0f %.0fm0-7l7 7-7 7-7-7z" fill="#111" stroke="#fff" stroke-width="1.5"><title>%s</title></path>`, p.x, p.y, html.EscapeString(s.Name))
	}
	for _, s := range sites {
		p, width := v.at(s.place()), 8*float64(len(s.Name))
		for _, offset := range []pixel{{9, -7}, {-9 - width, -7}, {-width / 2, -22}, {-width / 2, 8}, {6, -21}, {6, 7}, {-6 - width, -21}, {-6 - width, 7}} {
			b := box{p.x + offset.x, p.y + offset.y, width, 14}
			if b.x < 8 || b.x+width > figureWidth-8 || slices.ContainsFunc(taken, func(o box) bool {
				return b.x < o.x+o.width && o.x < b.x+b.width && b.y < o.y+o.height && o.y < b.y+b.height
			}) {
				continue
			}
			taken = append(taken, b)
			f.draw(`<text x="%.0f" y="%.0f" text-anchor="middle" font-weight="bold" stroke="#fff" stroke-width="3" stroke-linejoin="round" paint-order="stroke">%s</text>`,
				b.x+width/2, b.y+11, html.EscapeString(s.Name))
			break
		}
	}
}

// line is a series of a chart.
type line struct {
	colour string
	of     func(Option) float64
}

// chart draws one of the three panels over the number of regions.
func (f *figure) chart(panel int, options []Option, title string, lines ...line) {
	const ticks, mostLabels = 4, 12
	left, most := float64(panel*figureWidth/3+62), 1.0
	for _, l := range lines {
		for _, o := range options {
			most = max(most, l.of(o))
		}
	}
	step := roundUp(most / ticks)
	x := func(i int) float64 { return left + chartWidth*(float64(i)+0.5)/float64(len(options)) }
	y := func(v float64) float64 { return chartTop + chartHeight*(1-v/(ticks*step)) }
	f.draw(`<text x="%g" y="%d" font-weight="bold">%s</text>`, left, chartTop-16, html.EscapeString(title))
	for i := range ticks + 1 {
		v, label := float64(i)*step, "0"
		if i > 0 {
			label = plan.Money(v)
		}
		f.draw(`<path d="M%g %.1fh%d" stroke="#ddd"/><text x="%g" y="%.1f" text-anchor="end" font-size="11">%s</text>`, left, y(v), chartWidth, left-6, y(v)+4, label)
	}
	for i := len(options) - 1; i >= 0; i -= (len(options) + mostLabels - 1) / mostLabels {
		f.draw(`<text x="%.1f" y="%d" text-anchor="middle" font-size="11">%d</text>`, x(i), chartTop+chartHeight+16, len(options[i].Regions))
	}
	f.draw(`<text x="%g" y="%d" text-anchor="middle">regions</text>`, left+chartWidth/2, chartTop+chartHeight+34)
	for _, l := range lines {
		var points []string
		for i, o := range options {
			points = append(points, fmt.Sprintf("%.1f,%.1f", x(i), y(l.of(o))))
			f.draw(`<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`, x(i), y(l.of(o)), l.colour)
		}
		f.draw(`<polyline fill="none" stroke="%s" stroke-width="2" points="%s"/>`, l.colour, strings.Join(points, " "))
	}
}

// roundUp returns the next round whole number, for the lines of a grid.
func roundUp(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(max(v, 1))))
	for _, factor := range []float64{1, 1.5, 2, 2.5, 3, 4, 5, 7.5} {
		if step := factor * power; step >= v && step == math.Trunc(step) {
			return step
		}
	}
	return 10 * power
}
