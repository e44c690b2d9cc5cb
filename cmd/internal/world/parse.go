package world

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/geo"
)

const (
	longestMs    = 5000
	lightKmPerMs = 150 // distance to which light in a vacuum goes and returns
	slackKm      = 100 // A data centre may be so far from the city that names it.
	mostProblems = 20  // in one error
)

// Names are the places that a table may name besides those of Find and Regions.
type Names struct {
	Regions map[string]geo.Place // win over a country or city of the same name
	Towns   map[string]geo.Place // count if Find knows no such name
}

// ParseTable reads CSV: a matrix with places in its first row and column, or rows of from, to and milliseconds. A pair gets the median of
// its measurements in both directions. The error names the lines that are wrong.
func ParseTable(data []byte, names Names) (Table, error) {
	rows, err := readSheet(data)
	if err != nil {
		return Table{}, err
	}
	p := newParser(names)
	entries, err := entriesOf(rows, func(name string) bool { _, err := p.find(name); return err == nil })
	if err != nil {
		return Table{}, err
	}
	for _, e := range entries {
		if p.add(e); len(p.problems) >= mostProblems {
			p.problem(e.line, "too many problems to read on")
			break
		}
	}
	switch {
	case len(p.problems) > 0:
		return Table{}, errors.Join(p.problems...)
	case len(p.samples) == 0:
		return Table{}, errNoRTTs
	}
	t := Table{Stations: p.stations, rtt: map[[2]int]time.Duration{}}
	for ends, ms := range p.samples {
		slices.Sort(ms)
		t.rtt[ends] = time.Duration((ms[len(ms)/2] + ms[(len(ms)-1)/2]) / 2 * float64(time.Millisecond))
	}
	for i, s := range t.Stations {
		t.Stations[i].End = t.Locate(s.Place)
	}
	return t, nil
}

// parser collects the entries of a table.
type parser struct {
	known    map[string]geo.Place // by folded name
	indexes  map[string]int       // into stations, by name as written; -1 for a wrong name
	stations []Station
	samples  map[[2]int][]float64
	problems []error
}

func newParser(names Names) *parser {
	p := &parser{known: map[string]geo.Place{}, indexes: map[string]int{}, samples: map[[2]int][]float64{}}
	for name, place := range names.Towns {
		if key := fold(name); theIndex().spellings[key] == "" {
			p.known[key] = place
		}
	}
	for _, r := range Regions() {
		p.known[string(r.Name)] = r.Place
	}
	for name, place := range names.Regions {
		p.known[fold(name)] = place
	}
	return p
}

func (p *parser) add(e entry) {
	if e.from == "" || e.to == "" {
		p.problem(e.line, "a place is missing beside %q: name both ends in each row, without merged cells", e.from+e.to)
		return
	}
	from, to := p.station(e.line, e.from), p.station(e.line, e.to)
	if from < 0 || to < 0 || unmeasured(e.ms) {
		return
	}
	a, b := &p.stations[from], &p.stations[to]
	km := geo.Distance(a.Place, b.Place)
	switch ms, ok := milliseconds(e.ms); {
	case ok && ms == 0 && km < slackKm: // the diagonal of a matrix
	case !ok || ms <= 0 || ms > longestMs:
		p.problem(e.line, "%s to %s: %q is not an RTT: write milliseconds above 0 and up to %d, or leave the cell empty", e.from, e.to, e.ms, longestMs)
	case ms < (km-slackKm)/lightKmPerMs && (ms < 2 || !a.country && !b.country): // parts of a country are nearer than its largest city
		p.problem(e.line, "%s (%s) to %s (%s): %q is faster than light over %.0f km: check the places, and write milliseconds without a thousands separator",
			e.from, a.Place.Country, e.to, b.Place.Country, e.ms, km)
	default:
		a.From, b.To = true, true
		p.samples[pair(from, to)] = append(p.samples[pair(from, to)], ms)
	}
}

// station returns the index of a name, or -1. It reports a wrong name once.
func (p *parser) station(line int, name string) int {
	if i, seen := p.indexes[name]; seen {
		return i
	}
	s, err := p.find(name)
	if err != nil {
		p.problem(line, "%v", err)
		p.indexes[name] = -1
		return -1
	}
	i := slices.IndexFunc(p.stations, func(o Station) bool { return o.Place == s.Place && o.country == s.country })
	if i < 0 {
		i, p.stations = len(p.stations), append(p.stations, s)
	}
	p.indexes[name] = i
	return i
}

func (p *parser) find(name string) (Station, error) {
	s, key := Station{Name: name}, fold(name)
	place, known := p.known[key]
	if !known {
		if x := theIndex(); x.spellings[key] == "" && x.spellings[key+" city"] != "" { // New York
			name += " City"
		}
		cities, err := Find(name)
		if err != nil {
			return s, err
		}
		if key == "world" {
			return s, fmt.Errorf("%q is too large for one RTT: name a country or a city", name)
		}
		place, s.country = cities[0].Place, len(cities) > 1
	}
	place.Country = countryOf(place)
	s.Place = place
	return s, nil
}

func (p *parser) problem(line int, format string, args ...any) {
	p.problems = append(p.problems, fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...)))
}
