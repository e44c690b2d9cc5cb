package join

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// row identifies a line of the table.
type row struct {
	situation, source     string
	people, lines, screen int
	rtt                   time.Duration // between the two people
}

func (r row) String() string {
	text := r.situation
	if r.people > DefaultConfig().People {
		text += fmt.Sprintf(", %d participants", r.people)
	}
	if r.source == screen {
		text += fmt.Sprintf(", screen of %d lines", r.screen)
	}
	if r.screen > 0 || r.lines != DefaultConfig().Lines {
		text += fmt.Sprintf(", cameras of %d lines", r.lines)
	}
	if r.rtt > 0 {
		text += fmt.Sprintf(", another region (%v)", r.rtt)
	}
	return text
}

// WriteTable writes a Markdown table with a line for each situation: median, 90th percentile and maximum of the time to the first picture, with the servers
// side by side. Notes below the table name the rounds during which other programs used the machine.
func WriteTable(w io.Writer, turns []*Turn) error {
	var rows []row
	var servers, notes []string
	times := map[row]map[string][]*float64{}
	for _, t := range turns {
		if !slices.Contains(servers, t.Server) {
			servers = append(servers, t.Server)
		}
		if t.Starved != "" {
			notes = append(notes, fmt.Sprintf("%s, round %d with %d participants and %v between regions was on a "+
				"busy machine: %s.", stage.Label(t.Server), t.Round, t.People, t.RTT, t.Starved))
		}
		for _, v := range t.Views {
			r := row{situation: v.Situation, source: v.Source, people: t.People, lines: t.Lines, screen: t.Screen}
			if v.Across {
				r.rtt = t.RTT
			}
			if times[r] == nil {
				rows, times[r] = append(rows, r), map[string][]*float64{}
			}
			times[r][t.Server] = append(times[r][t.Server], v.Picture)
		}
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "| %s | first frame after, ms: p50 | p90 | worst | samples |\n|---|---|---|---|---|\n",
		stage.Label(servers...))
	for _, r := range rows {
		fmt.Fprintf(&b, "| %v |", r)
		for _, share := range []float64{0.5, 0.9, 1} {
			sideBySide(&b, servers, func(s string) string { return quantile(times[r][s], share) })
		}
		sideBySide(&b, servers, func(s string) string { return fmt.Sprint(len(times[r][s])) })
		b.WriteString("\n")
	}
	if len(notes) > 0 {
		b.WriteString("\n" + strings.Join(notes, "\n\n") + "\n")
	}
	_, err := w.Write(b.Bytes())
	return err
}

// sideBySide writes a cell with a value for each server.
func sideBySide(b *bytes.Buffer, servers []string, text func(server string) string) {
	var cells []string
	for _, s := range servers {
		cells = append(cells, text(s))
	}
	fmt.Fprintf(b, " %s |", strings.Join(cells, " / "))
}

// quantile returns the time within which a share of the pictures was on screen, or "never" if fewer came.
func quantile(times []*float64, share float64) string {
	if len(times) == 0 {
		return "–"
	}
	never := math.Inf(1)
	ms := stats.QuantileOf(times, func(t *float64) float64 { return *cmp.Or(t, &never) }, share)
	if ms == never {
		return "never"
	}
	return fmt.Sprintf("%.0f", ms)
}
