package siting

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// regionRadius is the distance in kilometres within which the people of a region live, if the scenario says no more about them.
const regionRadius = 1000

// people are the places of a scenario's participants.
type people struct {
	table   world.Table
	places  []world.End
	weights []float64           // shares of the places in all minutes of all participants
	groups  map[string][]member // Each name that the calls use has one.
	guessed bool                // Some are known only by their region.

	index map[geo.Place]int // index into places
}

// member is a place with its share of a group.
type member struct {
	place int
	share float64
}

// peopleOf finds the places of the names in a scenario's calls. A name is a group, else one of the own regions, else a place.
func peopleOf(in plan.Input, own []Site, table world.Table) (*people, error) {
	p := &people{table: table, groups: map[string][]member{}, index: map[geo.Place]int{}}
	var errs []error
	uses, total := usesOf(in), 0.0
	for _, u := range uses {
		if _, done := p.groups[u.name]; !done {
			members, err := p.find(u, in, own)
			p.groups[u.name], errs = members, append(errs, err)
		}
		if u.minutes < 0 {
			errs = append(errs, fmt.Errorf("%s must not be negative", u.key))
		}
		total += u.minutes
	}
	for _, name := range slices.Sorted(maps.Keys(in.People)) {
		if _, used := p.groups[name]; !used {
			errs = append(errs, fmt.Errorf("people.%s: no calls are theirs: add '%[1]s: 100' or the like to calls_per_hour", name))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if !(total > 0 && total < 1e18) {
		return nil, errors.New("calls_per_hour: none, or too many, to plan for: write the calls of each place, such as 'Germany: 1200'")
	}
	for _, u := range uses {
		for _, m := range p.groups[u.name] {
			p.weights[m.place] += m.share * u.minutes / total
		}
	}
	return p, nil
}

func (p *people) find(u use, in plan.Input, own []Site) ([]member, error) {
	if group, ok := in.People[u.name]; ok {
		return p.group(u.name, group)
	}
	if i := slices.IndexFunc(own, func(s Site) bool { return s.Name == u.name }); i >= 0 {
		p.guessed = true
		return p.add(world.Around(own[i].place(), regionRadius), 1), nil
	}
	cities, err := world.Find(u.name)
	if err != nil {
		names := slices.Concat(slices.Sorted(maps.Keys(in.People)), slices.Sorted(maps.Keys(in.Regions)))
		if near := userinput.Nearest(u.name, names); near != "" {
			return nil, fmt.Errorf("%s: %q is not among the regions or the people: did you mean %q?", u.key, u.name, near)
		}
		if len(names) > 0 {
			return nil, fmt.Errorf("%s: %q is not among the regions or the people (%s), and %w", u.key, u.name, strings.Join(names, ", "), err)
		}
		return nil, fmt.Errorf("%s: %w", u.key, err)
	}
	return p.add(cities, 1), nil
}

func (p *people) group(name string, shares map[string]float64) (members []member, err error) {
	if len(shares) == 0 {
		return nil, fmt.Errorf("people.%s has no places: write them with their shares, such as {Germany: 60%%, Paris: 40%%}", name)
	}
	places, most, total := slices.Sorted(maps.Keys(shares)), slices.Max(slices.Collect(maps.Values(shares))), 0.0
	for _, place := range places {
		total += shares[place] / most // the sum of the shares themselves may overflow
	}
	for _, place := range places {
		cities, notFound := world.Find(place)
		switch {
		case shares[place] <= 0:
			err = errors.Join(err, fmt.Errorf(`people.%s: %q needs a share above 0; put a name with a comma in quotes: "Portland, US": 5`, name, place))
		case notFound != nil:
			err = errors.Join(err, fmt.Errorf("people.%s: %w", name, notFound))
		default:
			members = append(members, p.add(cities, shares[place]/most/total)...)
		}
	}
	return members, err
}

// add divides a share among cities by their population.
func (p *people) add(cities []world.City, share float64) (members []member) {
	total := 0.0
	for _, c := range cities {
		total += c.People
	}
	for _, c := range cities {
		i, known := p.index[c.Place]
		if !known {
			i = len(p.places)
			p.index[c.Place], p.places, p.weights = i, append(p.places, p.table.Locate(c.Place)), append(p.weights, 0)
		}
		members = append(members, member{i, share * c.People / total})
	}
	return members
}

// delaysTo returns the round trips of all places to each site.
func (p *people) delaysTo(sites []Site) (delays [][]float64) {
	for _, s := range sites {
		at, row := p.table.Locate(s.place()), make([]float64, len(p.places))
		for i, from := range p.places {
			row[i] = p.table.Path(from, at).RTT.Seconds() * 1000
		}
		delays = append(delays, row)
	}
	return delays
}

// spread returns for each group its shares in some regions. nearest has the region of each place.
func (p *people) spread(sites []Site, nearest []int) map[string]shares {
	all := map[string]shares{}
	for name, members := range p.groups {
		all[name] = shares{}
		for _, m := range members {
			all[name][sites[nearest[m.place]].Name] += m.share
		}
	}
	return all
}
