package observed

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/internal/usage"
)

const hoursPerMonth = 730

// ErrIdle is wrapped by the error of Scenario for a mesh that has seen nobody.
var ErrIdle = errors.New("the mesh has seen no participant")

// week is the time that a scenario describes: the last seven whole days, or all that a younger mesh has.
type week struct {
	seconds float64               // the longest time for which a region was observed
	rates   map[string]usage.Sums // by region, for a second
	all     usage.Sums            // the sum of rates
	hours   map[string][]usage.Hour
}

func lastWeek(r usage.Report) week {
	today, whole := usage.DayOf(r.Time), false
	for _, h := range r.Regions {
		_, began := h.Hours[(today-usage.DetailDays)*24]
		whole = whole || began && slices.ContainsFunc(slices.Collect(maps.Keys(h.Days)), func(day int64) bool { return day < today && h.Days[day].Seats > 0 })
	}
	w := week{rates: map[string]usage.Sums{}, hours: map[string][]usage.Hour{}}
	for _, name := range sorted(r.Regions) {
		h := r.Regions[name]
		var sums usage.Sums
		var seconds, present float64
		for _, number := range sorted(h.Hours) {
			if hour := h.Hours[number]; !whole || number/24 < today {
				w.hours[name], seconds, present = append(w.hours[name], hour), seconds+hour.Seconds, present+hour.ParticipantSeconds
			}
		}
		for _, day := range sorted(h.Days) {
			if !whole || day < today {
				sums.Add(h.Days[day], 1)
			}
		}
		if seconds == 0 {
			continue
		}
		times := 1.0
		if sums.Seats > 0 { // The clients of nodes that are gone or silent count as those of the others.
			times = max(1, present/sums.Seats)
		}
		var rate usage.Sums
		rate.Add(sums, times/seconds)
		w.rates[name], w.seconds = rate, max(w.seconds, seconds)
		w.all.Add(rate, 1)
	}
	return w
}

// Scenario returns what a mesh does, as far as it knows; the rest has the defaults. The notes say what it is based on, and what it assumes.
func Scenario(r usage.Report, prices plan.Prices) (in plan.Input, notes []string, err error) {
	if len(r.Nodes) == 0 {
		return in, nil, errors.New("the answer names no node, so the server is not a Meridian node: use the URL that 'meridian status' takes")
	}
	w := lastWeek(r)
	if notes = missing(r); total(w.all.Sizes)+w.all.Viewers+w.all.Devices+w.all.Rings == 0 {
		return in, nil, fmt.Errorf("%w in %s of history: ask again after some calls (nodes look every %v), or describe the calls that you expect, "+
			"as 'meridian plan --print-example' shows%s", ErrIdle, span(w.seconds), usage.Interval, strings.Join(append([]string{""}, notes...), "\n"))
	}
	basis := fmt.Sprintf("The scenario comes from %s of the mesh's history.", span(w.seconds))
	if w.seconds < 6*86400 {
		basis += " That is less than a week, so its averages, and the costs of a month, may be far from the usual ones."
	}
	notes = append([]string{basis}, notes...)

	in = plan.DefaultInput()
	var assumed string
	if in.Regions, assumed, err = regionsOf(r, prices); err != nil {
		return in, nil, err
	}
	if notes = append(notes, assumed); len(in.Regions) == 1 {
		in.Redundancy = "node"
	}
	w.addCalls(&in)
	w.addDay(&in)
	w.addAudience(&in)
	w.addPeople(&in)
	w.fitDirect(&in)
	if w.fitMedia(&in); w.all.VideoPackets > 0 {
		notes = append(notes, "Its bitrates are the measured ones. They include the codecs and bitrate ceilings in use, so those cannot save again.")
	}
	return in, append(notes, w.addServices(&in, r)...), nil
}

// missing names the nodes whose histories are missing.
func missing(r usage.Report) (notes []string) {
	byProblem := map[string][]string{}
	for _, n := range r.Lacking() {
		name := n.ID
		if n.Version != "" {
			name += " (" + n.Version + ")"
		}
		byProblem[n.Problem] = append(byProblem[n.Problem], name)
	}
	for _, problem := range sorted(byProblem) {
		way := "Ask again, or see `meridian status`."
		if strings.Contains(problem, "release") {
			way = "Upgrade to get it."
		}
		notes = append(notes, fmt.Sprintf("The history of %s is missing: %s. %s Its load counts only if another node of its region has a history.",
			strings.Join(byProblem[problem], ", "), problem, way))
	}
	return notes
}

func (w week) addCalls(in *plan.Input) {
	people, calls := 0.0, 0.0
	sizes := map[int]float64{}
	for _, size := range sorted(w.all.Sizes) {
		as := min(max(size, 2), 10_000) // Somebody who waits alone counts as half a call of two.
		sizes[as] += w.all.Sizes[size] / float64(as)
		people, calls = people+w.all.Sizes[size], calls+w.all.Sizes[size]/float64(as)
	}
	if people == 0 {
		return
	}
	in.Sizes, in.Calls = map[int]float64{}, map[string]float64{}
	for size, running := range sizes {
		in.Sizes[size] = round(running / calls)
	}
	in.Minutes = round(people / max(w.all.Joins, 1/w.seconds) / 60)
	in.VideoShare, in.Recording.Share = round(min(1, w.all.Cameras/people)), round(min(1, w.all.Recorded/people))
	for _, key := range sorted(w.all.Regions) {
		present := slices.DeleteFunc(strings.Split(key, "/"), func(name string) bool { _, ok := in.Regions[name]; return !ok })
		if len(present) > 0 {
			in.Calls[strings.Join(present, "/")] += w.all.Regions[key] / (people / calls) * 60 / in.Minutes // Little's law
		}
	}
	for key, perHour := range in.Calls {
		in.Calls[key] = round(perHour)
	}
}

// addDay compares the busiest and the quietest time of each region's calls with their average.
func (w week) addDay(in *plan.Input) {
	var mean, peak, trough float64
	for _, name := range sorted(w.rates) {
		most, least := 0.0, math.Inf(1)
		for _, h := range w.hours[name] {
			if most = max(most, h.Peak.Participants-h.Peak.Viewers); h.Seconds > 0 {
				least = min(least, h.ParticipantSeconds/h.Seconds)
			}
		}
		mean, peak, trough = mean+total(w.rates[name].Sizes), peak+most, trough+least
	}
	if mean > 0 {
		in.Peak, in.Trough = round(max(1, peak/mean)), round(min(1, trough/mean))
	}
}

// addAudience adds all events as one kind, of their mean size.
func (w week) addAudience(in *plan.Input) {
	running := w.all.EventSeconds // on average
	if running == 0 || w.all.Viewers == 0 {
		return
	}
	a := plan.Audience{
		Viewers: map[string]float64{}, Microphones: round(w.all.StageMicrophones / running), Cameras: round(w.all.StageCameras / running),
		Recorded: w.all.RecordedEvents > running/2,
	}
	if a.Microphones+a.Cameras == 0 {
		a.Microphones = 1 // All were muted, but an audience has somebody who sends.
	}
	stage, peak := -1.0, 0.0
	for _, name := range sorted(w.rates) {
		rate := w.rates[name]
		if rate.Viewers > 0 {
			a.Viewers[name] = round(rate.Viewers / running)
		}
		if sources := rate.StageMicrophones + rate.StageCameras; sources > stage {
			a.From, stage = name, sources
		}
		most := 0.0
		for _, h := range w.hours[name] {
			most = max(most, h.Peak.Viewers)
		}
		peak += most
	}
	begin := max(w.all.Events, 1/w.seconds) // in a second
	a.Minutes, a.PerMonth = round(running/begin/60), round(begin*3600*hoursPerMonth)
	a.AtOnce = round(max(1, peak/(w.all.Viewers/running+max(a.Microphones, a.Cameras)), 1.02*running)) // The margin is for rounding.
	in.Audiences = []plan.Audience{a}
}

// addPeople gives each region that the scenario uses a group of the same name, with the countries of its clients.
func (w week) addPeople(in *plan.Input) {
	used := map[string]bool{}
	for key := range in.Calls {
		for name := range strings.SplitSeq(key, "/") {
			used[name] = true
		}
	}
	for _, a := range in.Audiences {
		for name := range a.Viewers {
			used[name] = true
		}
	}
	for name := range used {
		countries, group := w.rates[name].Countries, map[string]float64{}
		for code, clients := range countries {
			if _, unknown := world.Find(code); unknown == nil && clients >= total(countries)/1000 && clients > 0 {
				group[code] = round(clients / total(countries))
			}
		}
		if len(group) > 0 {
			if in.People == nil {
				in.People = map[string]map[string]float64{}
			}
			in.People[name] = group
		}
	}
}

func (w week) addServices(in *plan.Input, r usage.Report) (notes []string) {
	if sent := w.all.AudioBytes + w.all.VideoBytes; sent > 0 {
		in.Relayed = math.Round(100*min(1, w.all.RelayedBytes/sent)) / 100
	}
	if in.Rings.Devices, in.Rings.PerHour = round(w.all.Devices), round(3600*w.all.Rings); w.all.Rings > 0 {
		in.Rings.Pushes = round(w.all.Pushes / w.all.Rings)
		notes = append(notes, "It assumes that the calls database is SQLite, and keeps 90 days.")
	}
	if w.all.Recorded+w.all.RecordedEvents == 0 {
		return notes
	}
	note := "It assumes that every recording is composed. The composer's CPU time is in the plan, but not in how full the nodes are now."
	if i := slices.IndexFunc(r.Nodes, func(n usage.Node) bool { return n.KeepRecordings > 0 }); i >= 0 {
		in.Recording.KeepDays = round(r.Nodes[i].KeepRecordings)
	} else {
		in.Recording.KeepDays = 365
		note += " Recordings are kept for ever, so the plan has the storage after a year."
	}
	return append(notes, note)
}

// round keeps three significant digits.
func round(v float64) float64 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64) // It reads all that it writes.
	return rounded
}

func sorted[K int | int64 | string, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

func total[K int | string](m map[K]float64) (sum float64) {
	for _, key := range sorted(m) {
		sum += m[key]
	}
	return sum
}

func span(seconds float64) string {
	switch {
	case seconds >= 48*3600:
		return fmt.Sprintf("%.0f days", seconds/86400)
	case seconds >= 2*3600:
		return fmt.Sprintf("%.0f hours", seconds/3600)
	case seconds >= 120:
		return fmt.Sprintf("%.0f minutes", seconds/60)
	}
	return fmt.Sprintf("%.0f seconds", seconds)
}
