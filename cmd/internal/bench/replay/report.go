package replay

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// far is how much slower than its best edge a caller's edge may be before it counts as wrong.
const far = 20 * time.Millisecond

// Report is the outcome of Run.
type Report struct {
	Config  Config   `json:"config"`
	Results []Result `json:"results"`
	Credits []string `json:"credits"`
}

// Result has the figures of all meshes of one size. Those of the four choices are of the second half of each network's calls.
type Result struct {
	Size      int        `json:"size"`
	Map       Figures    `json:"map"`
	Learning  Figures    `json:"learning"`
	Probing   Figures    `json:"probing"`
	Best      Figures    `json:"best"`
	FarByCall []float64  `json:"learning_far_by_call"` // Learning.Far for a network's first call, its second, and so on
	Meshes    [][]string `json:"meshes"`               // regions of each mesh

	Measured float64 `json:"share_measured,omitempty"` // paths from the user's table
}

// Figures describe one way to choose. Round trips are those of the paths, without noise.
type Figures struct {
	Far       float64   `json:"far"` // share of people whose edge is more than 20 ms slower than their best
	FarByMesh []float64 `json:"far_by_mesh"`
	MeanMs    float64   `json:"mean_ms"`
	P95Ms     int       `json:"p95_ms"`
}

// tally counts the calls of one mesh for one way to choose.
type tally struct {
	calls, far int
	sumMs      float64
	byMs       map[int]int // calls by rounded RTT
}

func (t *tally) add(rtt, best time.Duration) {
	if t.byMs == nil {
		t.byMs = map[int]int{}
	}
	ms := float64(rtt) / float64(time.Millisecond)
	t.calls++
	t.sumMs += ms
	t.byMs[int(math.Round(ms))]++
	if rtt-best > far {
		t.far++
	}
}

func figuresOf(tallies []tally) (f Figures) {
	calls, byMs := 0, map[int]int{}
	for _, t := range tallies {
		calls, f.MeanMs = calls+t.calls, f.MeanMs+t.sumMs
		f.FarByMesh = append(f.FarByMesh, float64(t.far)/float64(t.calls))
		for ms, n := range t.byMs {
			byMs[ms] += n
		}
	}
	f.Far, f.MeanMs = mean(f.FarByMesh), f.MeanMs/float64(calls)
	below := 0
	for _, f.P95Ms = range slices.Sorted(maps.Keys(byMs)) {
		if below += byMs[f.P95Ms]; below*100 >= calls*95 {
			break
		}
	}
	return f
}

func resultOf(meshes []*replay) Result {
	cfg := meshes[0].cfg
	res := Result{Size: len(meshes[0].regions), FarByCall: make([]float64, cfg.Calls)}
	var byMap, learning, probing, best []tally
	for _, m := range meshes {
		byMap, learning, probing, best = append(byMap, m.byMap), append(learning, m.learning), append(probing, m.probing), append(best, m.best)
		res.Meshes = append(res.Meshes, names(m.regions))
		res.Measured += float64(m.measured) / float64(cfg.Meshes*cfg.Networks*res.Size)
		for call, n := range m.farByCall {
			res.FarByCall[call] += float64(n) / float64(cfg.Meshes*cfg.Networks)
		}
	}
	res.Map, res.Learning, res.Probing, res.Best = figuresOf(byMap), figuresOf(learning), figuresOf(probing), figuresOf(best)
	return res
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

func percent(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) }

// WriteTable writes a report as Markdown: the four choices, and then how learning goes on.
func WriteTable(w io.Writer, r Report) error {
	var b strings.Builder
	c := r.Config
	fmt.Fprintf(&b, "Calls %d to %d of each network (networks a mesh: %d, meshes of each size: %d):\n\n", c.Calls/2+1, c.Calls, c.Networks, c.Meshes)
	fmt.Fprintf(&b, "| regions | choice   | over %d ms from the best edge | in the worst mesh |        mean RTT |    p95 |\n", far.Milliseconds())
	b.WriteString("|--------:|----------|------------------------------:|------------------:|----------------:|-------:|\n")
	for _, res := range r.Results {
		row := func(name string, f Figures) {
			fmt.Fprintf(&b, "| %7d | %-8s | %29s | %17s | %12.1f ms | %3d ms |\n", res.Size, name, percent(f.Far), percent(slices.Max(f.FarByMesh)), f.MeanMs, f.P95Ms)
		}
		row("map", res.Map)
		row("learning", res.Learning)
		row("probing", res.Probing)
		row("best", res.Best)
	}

	fmt.Fprintf(&b, "\nClients over %d ms from their best edge while the mesh learns:\n\n| calls of the network |", far.Milliseconds())
	for _, res := range r.Results {
		fmt.Fprintf(&b, " %2d regions |", res.Size)
	}
	b.WriteString("\n|----------------------|" + strings.Repeat("-----------:|", len(r.Results)))
	row := func(name string, from, to int) {
		fmt.Fprintf(&b, "\n| %-20s |", name)
		for _, res := range r.Results {
			fmt.Fprintf(&b, " %10s |", percent(mean(res.FarByCall[from:to])))
		}
	}
	from := 0
	for _, to := range []int{3, 10, 20, 50, 100, 200, 500, c.Calls} {
		if to = min(to, c.Calls); to > from {
			row(fmt.Sprintf("%d to %d", from+1, to), from, to)
			from = to
		}
	}
	row("all", 0, c.Calls)
	if c.RTTs.Pairs() > 0 {
		var shares []float64
		for _, res := range r.Results {
			shares = append(shares, res.Measured)
		}
		fmt.Fprintf(&b, "\n\nYour table has %s of the paths. Any others are estimates.", percent(mean(shares)))
	}
	_, err := fmt.Fprintf(w, "%s\n\n%s\n", b.String(), strings.Join(r.Credits, " "))
	return err
}
