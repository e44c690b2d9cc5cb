package call

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// Sizes in pixels.
const panelWidth, panelHeight, margin = 600, 140, 50

// series is a line in a panel.
type series struct {
	name   string
	points []point
}

var colours = [...]string{"#8d99ae", "#0b6e4f", "#d1495b"}

// figure returns an SVG with a column for each direction.
func figure(title string, ways []*direction, from time.Time, length time.Duration) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">`+
		`<rect width="100%%" height="100%%" fill="#fff"/>`, 2*panelWidth+3*margin, 3*panelHeight+4*margin)
	for column, w := range ways {
		var capacity, widths, ages []point
		frames := w.perceived.frames
		for at := time.Duration(0); at < length; at += sampleEvery {
			const half = 250 * time.Millisecond
			now := from.Add(at)
			passing := w.link.Trace.Before(now.Add(half)) - w.link.Trace.Before(now.Add(-half))
			capacity = append(capacity, point{at, float64(passing*testnet.TraceBytes*8) / milliseconds(2*half)})
			for len(frames) > 1 && !frames[1].Shown.After(now) {
				frames = frames[1:]
			}
			if len(frames) > 0 && !frames[0].Shown.After(now) {
				widths, ages = append(widths, point{at, float64(frames[0].Width)}), append(ages, point{at, milliseconds(now.Sub(frames[0].Captured))})
			}
		}
		speech, _ := w.perceived.delays(from)
		fmt.Fprintf(&b, `<g transform="translate(%d)"><text y="20" font-weight="bold">%s: %s the phone</text>`,
			margin+column*(panelWidth+margin), html.EscapeString(title), [...]string{"to", "from"}[column])
		panel(&b, 0, length, []float64{10, 100, 1000, 10000}, series{"capacity, kbit/s", capacity}, series{"estimate", w.estimate})
		panel(&b, 1, length, []float64{160, 320, 640, 1280}, series{"layer: width, px", widths})
		panel(&b, 2, length, []float64{30, 100, 400, 1000, 5000}, series{"queue delay, ms", w.queue}, series{"frame age", ages}, series{"mouth to ear", speech})
		b.WriteString("</g>\n")
	}
	return append(b.Bytes(), "</svg>\n"...)
}

// panel draws lines on a logarithmic scale from the first mark to the last. A line has gaps where points are over a second apart.
func panel(b *bytes.Buffer, row int, length time.Duration, marks []float64, lines ...series) {
	low, high := marks[0], marks[len(marks)-1]
	x := func(at time.Duration) float64 { return panelWidth * float64(at) / float64(length) }
	y := func(v float64) float64 {
		return panelHeight * math.Log(high/min(max(v, low), high)) / math.Log(high/low)
	}
	fmt.Fprintf(b, `<g transform="translate(0 %d)">`, margin+row*(panelHeight+margin))
	for _, m := range marks {
		fmt.Fprintf(b, `<path d="M0 %.1fh%d" stroke="#e3e6ea"/><text x="-4" y="%.1f" text-anchor="end">%g</text>`, y(m), panelWidth, y(m)+4, m)
	}
	for at := time.Duration(0); at < length; at += max((length / 12).Round(time.Second), time.Second) {
		fmt.Fprintf(b, `<text x="%.1f" y="%d" text-anchor="middle">%g s</text>`, x(at), panelHeight+16, at.Seconds())
	}
	for i, l := range lines {
		fmt.Fprintf(b, `<text x="%d" y="-8" fill="%s">%s</text><path fill="none" stroke="%[2]s" stroke-width="1.5" d="`, 130*i, colours[i], l.name)
		last := -time.Hour
		for _, p := range l.points {
			if p.at < 0 || p.at > length {
				continue
			}
			if p.at-last > time.Second {
				b.WriteByte('M')
			}
			fmt.Fprintf(b, "%.1f %.1f ", x(p.at), y(p.value))
			last = p.at
		}
		b.WriteString("\"/>\n")
	}
	b.WriteString("</g>")
}
