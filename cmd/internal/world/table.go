package world

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/geo"
)

// A measurement also counts for places in the same countries, if their distances to its two ends add up to at most so many kilometres.
const (
	reachOverEstimate = 150
	reachOverGuess    = 1500
)

// countryKm ranks a whole country among the cities near a place: behind the place's own city.
const countryKm = 50

// Basis is what an RTT rests on.
type Basis uint8

// The bases, from the least certain.
const (
	Guessed   Basis = iota // across a border of a country without measurements
	Estimated              // within a country, or between two with measured regions
	Measured               // in the user's Table
)

// Path is the way between a person and a node.
type Path struct {
	RTT   time.Duration
	Basis Basis
}

// Table is a user's measured RTTs. The zero value has none, and gives the built-in estimates.
type Table struct {
	File     string
	Stations []Station
	rtt      map[[2]int]time.Duration // by indexes of Stations, the lower first
}

// Station is a place that a Table names.
type Station struct {
	End
	Name     string // as first written
	From, To bool   // sides on which the table has it

	country bool // stands for all of its country; End is the largest city
}

// End is a place that is prepared for Table.Path.
type End struct {
	Point
	toHubs []time.Duration
	near   []nearby // stations of its country, nearest first
}

type nearby struct {
	station int
	km      float64
}

// Pairs returns the number of pairs of places with a measurement.
func (t Table) Pairs() int { return len(t.rtt) }

// Credits names the sources of the table's results.
func (t Table) Credits() []string {
	if t.Pairs() == 0 {
		return []string{CreditAzure, CreditGeoNames}
	}
	return []string{fmt.Sprintf("Measured RTTs: %s (pairs of places: %d).", t.File, t.Pairs()), "Other " + CreditAzure, CreditGeoNames}
}

// Locate returns the End of a place, with its country.
func (t Table) Locate(p geo.Place) End {
	p.Country = countryOf(p)
	e := End{Point: Locate(p)}
	for _, hub := range hubs() {
		e.toHubs = append(e.toHubs, RoundTrip(e.Point, hub))
	}
	for i, s := range t.Stations {
		switch {
		case s.Place.Country != p.Country:
		case s.country:
			e.near = append(e.near, nearby{i, countryKm})
		default:
			e.near = append(e.near, nearby{i, geo.Distance(p, s.Place)})
		}
	}
	slices.SortStableFunc(e.near, func(a, b nearby) int { return cmp.Compare(a.km, b.km) })
	return e
}

// Path returns the RTT between a person and a node: the nearest measurement plus the way to its ends, or else an estimate.
func (t Table) Path(person, node End) Path {
	path, reach := estimate(person, node), float64(reachOverEstimate)
	if path.Basis == Guessed {
		reach = reachOverGuess
	}
	for _, from := range person.near {
		for _, to := range node.near {
			if from.km+to.km >= reach {
				break
			}
			if rtt, ok := t.rtt[pair(from.station, to.station)]; ok {
				path, reach = Path{rtt + t.way(from) + t.way(to), Measured}, from.km+to.km
			}
		}
	}
	if path.Basis == Guessed && len(person.near) > 0 {
		path.RTT += t.excess(person.near[0].station, node)
	}
	return path
}

func (t Table) way(n nearby) time.Duration {
	if t.Stations[n.station].country {
		return 0
	}
	return geo.ExpectedRTT(n.km) - lastMile
}

// excess returns how much slower than its estimate the measured path from a station is that ends nearest to a node. Without it, a region
// would win over its neighbour only because nobody has measured it.
func (t Table) excess(from int, node End) (by time.Duration) {
	least := math.Inf(1)
	for to, s := range t.Stations {
		if rtt, ok := t.rtt[pair(from, to)]; ok {
			if km := geo.Distance(s.Place, node.Place); km < least {
				by, least = rtt-estimate(t.Stations[from].End, s.End).RTT, km
			}
		}
	}
	return max(0, by)
}

// Origins returns the stations from which the table measures. Each has the people of its country for whom it is the nearest.
func (t Table) Origins() (origins []City) {
	people := make([]float64, len(t.Stations))
	for _, c := range Cities() {
		near := t.Locate(c.Place).near
		if i := slices.IndexFunc(near, func(n nearby) bool { return t.Stations[n.station].From }); i >= 0 {
			people[near[i].station] += c.People
		}
	}
	for i, s := range t.Stations {
		if s.From {
			origins = append(origins, City{s.Place, max(1, people[i])})
		}
	}
	return origins
}

func pair(a, b int) [2]int { return [2]int{min(a, b), max(a, b)} }
