package observed

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/internal/usage"
)

// horizon is the most days ahead for which a forecast gives a date.
const horizon = 730

// Forecast says how full a mesh is, and when it will be full.
type Forecast struct {
	// Utilisation is the share of a resource at which a region counts as full. For limits.participants that share is 1.
	Utilisation float64      `json:"full_at"`
	Regions     []Region     `json:"regions"`
	Missing     []usage.Node `json:"nodes_without_history,omitempty"`
	Notes       []string     `json:"notes"`
}

// Region is one region of a Forecast. Its peak is that of the last eight days.
type Region struct {
	Name         string             `json:"name"`
	Nodes        int                `json:"nodes"`           // now, or at its peak if there were more
	Cores        int                `json:"cores,omitempty"` // of its smallest node
	Participants float64            `json:"participants_at_peak"`
	PeakAt       time.Time          `json:"peak_at,omitzero"`        // the beginning of that hour
	Usage        map[string]float64 `json:"usage_at_peak,omitempty"` // by resource: cpu, memory, network, participants
	First        string             `json:"ends_first,omitempty"`
	Headroom     float64            `json:"headroom,omitempty"` // multiple of the peak at which it is full

	Weeks      int      `json:"weeks_of_history"`
	SeenGrowth *float64 `json:"seen_growth_per_month,omitempty"` // absent with too few weeks
	Growth     float64  `json:"growth_per_month,omitempty"`      // the one that the date comes from
	GrowthFrom string   `json:"growth_from,omitempty"`           // "history" or "flag"

	// State is "full", "dated", "beyond_two_years", "no_growth", "too_little_history", "idle" or "unknown".
	State    string `json:"state"`
	FullOn   string `json:"full_on,omitempty"` // only if dated, like the following
	Earliest string `json:"earliest,omitempty"`
	Latest   string `json:"latest,omitempty"` // absent beyond two years
}

// Foresee returns the forecast of a mesh. in has the machines of its regions. growth is a share in a month, or 0 for that of the history.
func Foresee(r usage.Report, in plan.Input, costs plan.Calibration, prices plan.Prices, growth float64) Forecast {
	f := Forecast{Utilisation: in.Utilisation, Missing: r.Lacking()}
	nodes := map[string][]usage.Node{}
	for _, n := range r.Nodes {
		nodes[n.Region] = append(nodes[n.Region], n)
	}
	for _, name := range sorted(nodes) {
		at, h := in.Regions[name], r.Regions[name]
		region := Region{Name: name}
		region.fill(h, nodes[name], prices.Clouds[at.Cloud].Places[at.Place].Machines[at.Machine], costs, in.Utilisation)
		region.date(h, r.Time, growth)
		f.Regions = append(f.Regions, region)
	}
	return f
}

// fill finds how full the region was at its peak, and the resource that ends first when its load grows.
func (r *Region) fill(h usage.History, nodes []usage.Node, m plan.Machine, costs plan.Calibration, full float64) {
	var peak, busiest usage.Level
	for _, number := range sorted(h.Hours) {
		hour := h.Hours[number]
		if peak.Raise(hour.Peak); hour.Peak.Participants > 0 && hour.Peak.Participants >= busiest.Participants {
			busiest, r.PeakAt = hour.Peak, time.Unix(number*3600, 0).UTC()
		}
	}
	capacity, memory := 0.0, math.Inf(1)
	for _, n := range nodes {
		if n.Draining {
			continue
		}
		if r.Nodes, capacity = r.Nodes+1, capacity+float64(n.Capacity); n.Capacity == 0 {
			capacity = math.Inf(1)
		}
		if n.Memory > 0 {
			memory = min(memory, n.Memory)
		}
		if n.Cores > 0 && (r.Cores == 0 || n.Cores < r.Cores) {
			r.Cores = n.Cores
		}
	}
	if int(busiest.Nodes) > r.Nodes {
		r.Nodes, capacity = int(busiest.Nodes), max(capacity, busiest.Capacity)
	}
	if r.Participants = math.Ceil(peak.Participants * (1 - 1e-9)); r.Participants == 0 || r.Nodes == 0 {
		return
	}
	r.Usage = map[string]float64{}
	resource := func(name string, used, idle, limit float64) {
		if !(used > 0) || math.IsInf(used, 0) { // The mesh does not know it.
			return
		}
		r.Usage[name] = used
		if idle >= min(used, limit) {
			idle = 0
		}
		if times := (limit - idle) / (used - idle); r.First == "" || times < r.Headroom {
			r.First, r.Headroom = name, times
		}
	}
	resource("cpu", peak.CPU/float64(r.Nodes), 0, full)
	resource("memory", peak.Memory/memory, min(costs.BaseMemory, peak.Memory/2)/memory, full)
	resource("network", peak.Egress/float64(r.Nodes)/(m.Network*1e9), 0, full)
	resource("participants", peak.Participants/capacity, 0, 1)
}

// date finds the day on which the region is full.
func (r *Region) date(h usage.History, now time.Time, growth float64) {
	days, means := weeksOf(h.Peaks, usage.DayOf(now))
	var t trend
	var possible []trend
	if r.Weeks = len(days); r.Weeks >= minWeeks {
		possible = trendsOf(days, means)
		t = possible[0]
		r.SeenGrowth = new(t.perMonth())
	}
	if growth > 0 {
		t, r.GrowthFrom = trend{compound: true, slope: math.Log1p(growth) / daysPerMonth}, "flag"
	} else if t.rises() {
		r.GrowthFrom = "history"
	}
	if r.GrowthFrom != "" {
		r.Growth = t.perMonth()
	}
	since := now.Sub(r.PeakAt).Hours() / 24
	on := func(afterPeak float64) string {
		ahead := afterPeak - since
		if !(ahead <= horizon) {
			return ""
		}
		return now.Add(time.Duration(max(0, ahead) * 24 * float64(time.Hour))).UTC().Format(time.DateOnly)
	}
	day := on(t.daysUntil(-since, r.Headroom, 0))
	switch {
	case len(h.Hours) > 0 && r.Participants == 0:
		r.State = "idle"
	case r.First == "":
		r.State = "unknown"
	case r.Headroom <= 1:
		r.State = "full"
	case r.GrowthFrom == "" && r.Weeks < minWeeks:
		r.State = "too_little_history"
	case r.GrowthFrom == "":
		r.State = "no_growth"
	case day == "":
		r.State = "beyond_two_years"
	case r.GrowthFrom == "flag":
		r.State, r.FullOn = "dated", day
	default:
		least, most := rangeOf(possible, -since, r.Headroom)
		r.State, r.FullOn, r.Earliest, r.Latest = "dated", day, on(least), on(most)
	}
}

// WriteTable writes the forecast as Markdown.
func (f Forecast) WriteTable(w io.Writer) error {
	var b bytes.Buffer
	b.WriteString("The mesh as it runs, at each region's peak of the last week:\n\n")
	b.WriteString("| region | nodes | participants | in use | ends first | growth a month | full |\n|---|---|---|---|---|---|---|\n")
	undated := false
	for _, r := range f.Regions {
		nodes, first, used := fmt.Sprint(r.Nodes), "–", []string{}
		if r.Cores > 0 {
			nodes += fmt.Sprintf(" × %d cores", r.Cores)
		}
		for _, name := range sorted(r.Usage) {
			used = append(used, fmt.Sprintf("%s %.0f %%", name, 100*r.Usage[name]))
		}
		if r.First != "" {
			first = fmt.Sprintf("%s, at %s times this load", r.First, strconv.FormatFloat(round(r.Headroom), 'f', -1, 64))
		}
		participants := fmt.Sprintf("%.0f", r.Participants)
		if r.State == "unknown" && r.Participants == 0 {
			participants = "–"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s | %s |\n", r.Name, nodes, participants, cmp.Or(strings.Join(used, ", "), "–"), first, r.growthText(), r.fullText())
		undated = undated || r.State == "too_little_history" || r.State == "no_growth"
	}
	fmt.Fprintf(&b, "\nA region is full when a resource reaches %.0f %% (`utilisation`), or its nodes reach `limits.participants`.", 100*f.Utilisation)
	if undated {
		fmt.Fprintf(&b, " A date needs %d weeks of history with clear growth, or the growth that you expect: `--growth 10%%`.", minWeeks)
	}
	fmt.Fprintf(&b, "\n\n%s\n\nThe plan for this load:\n\n", strings.Join(f.Notes, "\n\n"))
	_, err := b.WriteTo(w)
	return err
}

func (r Region) growthText() string {
	seen := ""
	if r.SeenGrowth != nil {
		seen = fmt.Sprintf("%+.1f %%, seen in %d weeks", 100**r.SeenGrowth, r.Weeks)
	}
	if r.GrowthFrom == "flag" {
		return strings.TrimSuffix(fmt.Sprintf("%+.1f %%, from --growth; %s", 100*r.Growth, seen), "; ")
	}
	return cmp.Or(seen, "unknown")
}

func (r Region) fullText() string {
	if r.State == "dated" {
		if r.Earliest == r.Latest {
			return "on " + r.FullOn
		}
		return fmt.Sprintf("on %s (%s to %s)", r.FullOn, r.Earliest, cmp.Or(r.Latest, "more than two years"))
	}
	return map[string]string{
		"full": "**now**", "beyond_two_years": "not within two years", "no_growth": "no date: no clear growth",
		"too_little_history": "no date: too little history", "idle": "no date: no participants", "unknown": "no date: no figures",
	}[r.State]
}
