package siting

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
)

// The round trips by which people are counted.
const (
	near = 50
	fair = 100
)

// tie is added to the delays of a candidate once for each candidate before it, so that the cheaper of two in one city is chosen.
const tie = 1e-5

// Request says among which regions to choose, and how many.
type Request struct {
	Regions  int      // including those of Keep
	Clouds   []string // empty: all
	Keep     []string // regions of the scenario, places of the price table, or patterns of either
	Exclude  []string // like Keep, or "opt-in"
	Machines []string // A region gets the first of these types that it offers, else a type that the scenario uses, else its cheapest.

	// Progress is called with each number of regions before its plan is made. It may be nil.
	Progress func(regions int)
}

// Choice is the best regions for each number of regions.
type Choice struct {
	Candidates int      `json:"candidates"`
	Options    []Option `json:"options"` // The last has as many regions as were requested.
	Currency   string   `json:"currency"`
	Guessed    bool     `json:"people_known_only_by_region"`
	Credits    []string `json:"credits"`

	people *people
	delays []float64 // RTT of each place with the last option
}

// Option is a set of regions, with its cost and the round trips of the people to their nearest region.
type Option struct {
	Regions   []Site  `json:"regions"` // ordered by their share of the people
	Cost      float64 `json:"cost_per_month"`
	Nodes     int     `json:"nodes_at_peak"`
	Mean      float64 `json:"mean_round_trip_ms"`
	Within50  float64 `json:"share_within_50_ms"`
	Within100 float64 `json:"share_within_100_ms"`
}

// RequestError is a problem of a Request, as opposed to one of the scenario. It names the flag.
type RequestError struct{ error }

// Choose returns the choice, and the valid scenario of its last option. Its errors are a RequestError, or the problems of the scenario.
func Choose(in plan.Input, r Request, costs plan.Calibration, prices plan.Prices) (*Choice, plan.Input, error) {
	own, p, err := read(in, prices)
	if err != nil {
		return nil, in, err
	}
	sites, kept, err := r.candidates(own, prices)
	if err != nil {
		return nil, in, RequestError{err}
	}
	problem := problemOf(p, sites, kept)
	c := &Choice{Candidates: len(sites), Currency: prices.Currency, Guessed: p.guessed, Credits: []string{world.CreditAzure, world.CreditGeoNames}, people: p}
	var placed plan.Input
	for _, set := range problem.solve(r.Regions) {
		if r.Progress != nil {
			r.Progress(len(set))
		}
		slices.Sort(set)
		var o Option
		for _, i := range set {
			o.Regions = append(o.Regions, sites[i])
		}
		s := problem.serve(set)
		o.Regions, c.delays = named(o.Regions), s.first
		for place, weight := range p.weights {
			o.count(s.nearest[place], s.first[place], weight)
		}
		placed = moved(in, p.spread(o.Regions, s.nearest))
		if placed.Regions = regionsOf(o.Regions, problem, set); len(set) == 1 && placed.Redundancy == "region" {
			placed.Redundancy = "node" // no other region could take over
		}
		if err := placed.Validate(prices); err != nil {
			return nil, in, err
		}
		o.price(plan.Make(placed, costs, prices))
		slices.SortStableFunc(o.Regions, func(a, b Site) int { return cmp.Compare(b.People, a.People) })
		c.Options = append(c.Options, o)
	}
	return c, placed, nil
}

// Assign moves the calls of groups and places to the nearest of the scenario's own regions. Calls that name a region stay there.
func Assign(in plan.Input, prices plan.Prices) (plan.Input, error) {
	elsewhere := slices.ContainsFunc(usesOf(in), func(u use) bool { _, ok := in.Regions[u.name]; return !ok })
	switch {
	case !elsewhere && len(in.People) == 0:
		return in, nil
	case len(in.Regions) == 0:
		return in, errors.New("regions: none; write them, or let the planner choose: --choose-regions 3")
	}
	own, p, err := read(in, prices)
	if err != nil {
		return in, err
	}
	all := make([]int, len(own))
	for i := range all {
		all[i] = i
	}
	spread := p.spread(own, problemOf(p, own, len(own)).serve(all).nearest)
	for name := range in.Regions {
		spread[name] = shares{name: 1}
	}
	return moved(in, spread), nil
}

// read returns the regions and the people of a scenario.
func read(in plan.Input, prices plan.Prices) ([]Site, *people, error) {
	if names := slices.Sorted(maps.Keys(in.Regions)); len(names) > 0 {
		bare := plan.DefaultInput() // with it, only the regions can be wrong
		bare.Regions, bare.Calls, bare.Redundancy = in.Regions, map[string]float64{names[0]: 1}, "none"
		if err := bare.Validate(prices); err != nil {
			return nil, nil, err
		}
	}
	own, err := ownSites(in, prices)
	if err != nil {
		return nil, nil, err
	}
	p, err := peopleOf(in, own)
	return own, p, err
}

func problemOf(p *people, sites []Site, kept int) medians {
	m := medians{weights: p.weights, delays: p.delaysTo(sites), kept: kept}
	for rank, row := range m.delays {
		for i := range row {
			row[i] += tie * float64(rank)
		}
	}
	return m
}

// count adds some people to one of the option's regions.
func (o *Option) count(region int, delay, share float64) {
	o.Regions[region].People += share
	o.Mean += share * delay
	if delay <= near {
		o.Within50 += share
	}
	if delay <= fair {
		o.Within100 += share
	}
}

func (o *Option) price(p plan.Plan) {
	o.Cost = p.Total
	for _, r := range p.Regions {
		o.Nodes += r.Peak
	}
}

// regionsOf returns the sites of a set as regions of a scenario. The refuge of each is the one to which most of its people would go.
func regionsOf(sites []Site, m medians, set []int) map[string]plan.Region {
	regions, nearest := map[string]plan.Region{}, m.serve(set).nearest
	for i, s := range sites {
		r := plan.Region{Cloud: s.Cloud, Place: s.Place, Machine: s.Machine}
		if len(set) > 1 {
			heirs := make([]float64, len(set)-1)
			for place, heir := range m.serve(slices.Delete(slices.Clone(set), i, i+1)).nearest {
				if nearest[place] == i {
					heirs[heir] += m.weights[place]
				}
			}
			r.Refuge = slices.Delete(slices.Clone(sites), i, i+1)[slices.Index(heirs, slices.Max(heirs))].Name
		}
		regions[s.Name] = r
	}
	return regions
}
