package load

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Ours and Peer are the suffixes of run names that WriteComparison compares: "video-200-1-meridian", "video-200-1-peer".
const (
	Ours = "-meridian"
	Peer = "-peer"
	// Floor is that of a run of bench/floor, which is optional.
	Floor = "-floor"
)

// WriteComparison writes a Markdown table with a line for each scenario that both servers completed: the minimum and maximum of all
// rounds, and the ratio of the costs over all rounds. A single round says little on a shared machine.
func WriteComparison(w io.Writer, rows []Row) error {
	var b bytes.Buffer
	b.WriteString("| Meridian / peer | rounds | CPU µs a packet | to the floor | kB a subscriber | latency p50, ms | latency p99, ms | first frame p50, ms | lost | freezes |\n|---|---|---|---|---|---|---|---|---|---|\n")
	for _, c := range compare(rows) {
		fmt.Fprintf(&b, "| %s | %d | %s | %s | %s | %s | %s | %s | %s | %s |\n", c.scenario, len(c.ours),
			c.cost("%.1f", func(r *Result) *float64 { return r.CPUPerPacket }),
			c.overFloor(),
			c.cost("%.0f", func(r *Result) *float64 {
				if r.RSSPerSubscriber == nil || *r.RSSPerSubscriber < 0 { // A server that has shrunk has freed what it took before.
					return nil
				}
				return new(float64(*r.RSSPerSubscriber) / 1000)
			}),
			c.spreads(number("%.1f"), func(r *Result) *float64 { return &r.DelayP50 }),
			c.spreads(number("%.1f"), func(r *Result) *float64 { return &r.DelayP99 }),
			c.spreads(number("%.0f"), func(r *Result) *float64 { return &r.FirstFrameP50 }),
			c.spreads(percent, func(r *Result) *float64 { return &r.Loss }),
			c.spreads(number("%.0f"), func(r *Result) *float64 { return new(float64(r.Freezes)) }))
	}
	_, err := w.Write(b.Bytes())
	return err
}

// comparison holds all rounds of a scenario; ours[i] and peer[i] belong to the same round.
type comparison struct {
	scenario   string
	ours, peer []*Result
	floor      []*Result // of the rounds that have one
}

// compare returns the rounds that both servers completed. The name of a run consists of scenario, round and server.
func compare(rows []Row) (all []*comparison) {
	for i := range rows {
		name, ok := strings.CutSuffix(rows[i].Name, Ours)
		if !ok {
			continue
		}
		j := slices.IndexFunc(rows, func(r Row) bool { return r.Name == name+Peer })
		if j < 0 {
			continue
		}
		if n := strings.LastIndexByte(name, '-'); n > 0 {
			name = name[:n]
		}
		k := slices.IndexFunc(all, func(c *comparison) bool { return c.scenario == name })
		if k < 0 {
			k = len(all)
			all = append(all, &comparison{scenario: name})
		}
		all[k].ours, all[k].peer = append(all[k].ours, &rows[i].Result), append(all[k].peer, &rows[j].Result)
		if f := slices.IndexFunc(rows, func(r Row) bool { return r.Name == strings.TrimSuffix(rows[i].Name, Ours)+Floor }); f >= 0 {
			all[k].floor = append(all[k].floor, &rows[f].Result)
		}
	}
	return all
}

// cost formats the mean of a value for both servers and their ratio, over the rounds in which both have it.
func (c *comparison) cost(format string, figure func(*Result) *float64) string {
	var ours, peer float64
	for i := range c.ours {
		if a, b := figure(c.ours[i]), figure(c.peer[i]); a != nil && b != nil {
			ours, peer = ours+*a, peer+*b
		}
	}
	s := c.spreads(number(format), figure)
	if peer > 0 {
		s += fmt.Sprintf(" = **%.2f**", ours/peer)
	}
	return s
}

// overFloor formats Meridian's CPU beside the floor's, if all rounds have that.
func (c *comparison) overFloor() string {
	if len(c.floor) != len(c.ours) {
		return "–"
	}
	return (&comparison{ours: c.ours, peer: c.floor}).cost("%.1f", func(r *Result) *float64 { return r.CPUPerPacket })
}

// spreads formats the minimum and maximum of a value for both servers.
func (c *comparison) spreads(write func(float64) string, figure func(*Result) *float64) string {
	return spread(c.ours, write, figure) + " / " + spread(c.peer, write, figure)
}

func spread(results []*Result, write func(float64) string, figure func(*Result) *float64) string {
	var known []float64
	for _, r := range results {
		if f := figure(r); f != nil {
			known = append(known, *f)
		}
	}
	if len(known) == 0 {
		return "–"
	}
	least, greatest := write(slices.Min(known)), write(slices.Max(known))
	if least == greatest {
		return least
	}
	return least + "–" + greatest
}

func number(format string) func(float64) string {
	return func(x float64) string { return fmt.Sprintf(format, x) }
}
