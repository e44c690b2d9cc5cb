package plan

import (
	"maps"
	"math"
	"slices"
)

// Plan is the number of nodes per region, their cost, and the resources that reach their limits first.
type Plan struct {
	Regions []RegionPlan `json:"regions"`
	Links   []Link       `json:"links"`
	Cost    `json:"cost"`
	Limits  []Limit `json:"limits"`

	Calibration string  `json:"calibrated_on"` // machine on which the costs were measured
	Checks      []Check `json:"held_against"`  // accuracy of the model on that machine

	// OldPrices is the result of Prices.Old, to be set by the caller. In JSON it is "old_prices" inside "cost".
	OldPrices []string `json:"-"`
}

// Link is the traffic from one region to another.
type Link struct {
	From string  `json:"from"`
	To   string  `json:"to"`
	Bps  float64 `json:"bps_at_peak"`
}

// Cost is the monthly cost of a mesh. It can be compared with ==.
type Cost struct {
	Nodes    float64 `json:"nodes"`
	Egress   float64 `json:"egress"` // to clients
	Ocean    float64 `json:"ocean"`  // between regions
	Total    float64 `json:"total"`
	Currency string  `json:"currency"`
	PricesOf string  `json:"prices_of"` // dates in the price table
}

// Limit is the utilization of a region's nodes at peak.
type Limit struct {
	Region string `json:"region"`
	// Usage is the utilization, 0 to 1; First is the resource with the highest.
	Usage Usage  `json:"usage_at_peak"`
	First string `json:"saturates_first"`
	// Worst is the utilization at peak after the loss of the most demanding other region, which is Lost; above 1 the region is
	// overloaded.
	Worst float64 `json:"fullest_after_a_loss"`
	Lost  string  `json:"after_the_loss_of,omitempty"`
}

// RegionPlan is one region of a Plan.
type RegionPlan struct {
	Name    string `json:"name"`
	Machine string `json:"machine"`
	Peak    int    `json:"nodes_at_peak"`
	Trough  int    `json:"nodes_at_trough"`

	Load Load `json:"load_at_peak"`
	Need Need `json:"need_at_peak"`

	Limit `json:"-"` // the region's entry in Plan.Limits

	Nodes  float64 `json:"node_cost_per_month"`
	Egress float64 `json:"egress_cost_per_month"`
	Ocean  float64 `json:"ocean_cost_per_month"`
}

// Usage is the utilization of machines, 0 to 1 each.
type Usage struct {
	CPU     float64 `json:"cpu"`
	Memory  float64 `json:"memory"`
	Network float64 `json:"network"`
}

// fullest returns the highest utilization and its name.
func (u Usage) fullest() (float64, string) {
	most, name := u.CPU, "cpu"
	if u.Memory > most {
		most, name = u.Memory, "memory"
	}
	if u.Network > most {
		most, name = u.Network, "network"
	}
	return most, name
}

const (
	hoursPerMonth = 730
	bytesPerGB    = 1e9
)

// Make creates the plan of a mesh. The input must be valid.
func Make(in Input, c Calibration, prices Prices) Plan {
	// The number of nodes depends on the cost of each, which depends on the number of nodes.
	count := make([]int, len(in.Regions))
	for i := range count {
		count[i] = 1
	}
	for {
		p := in.plan(count, c, prices)
		grown := false
		for i, r := range p.Regions {
			if r.Peak > count[i] {
				count[i], grown = r.Peak, true
			}
		}
		if !grown {
			return p
		}
	}
}

// others returns how many nodes a node keeps in touch with: all in its region, and those elsewhere with which it shares a call.
// calls is the number of concurrent calls shared with each region.
func others(region int, count []int, calls []float64) float64 {
	n := float64(count[region] - 1)
	for i, c := range calls {
		if i != region {
			n += min(float64(count[i]), c/float64(count[region]))
		}
	}
	return n
}

// plan is Make for a given number of nodes in each region.
func (in Input) plan(count []int, alone Calibration, prices Prices) Plan {
	names := slices.Sorted(maps.Keys(in.Regions))
	average, between, shared := in.traffic(names, alone.TrunkOverhead)
	p := Plan{Cost: Cost{Currency: prices.Currency, PricesOf: prices.dates(in)}, Calibration: alone.Machine, Checks: alone.Checks, Links: []Link{}}
	places := make([]place, len(names))
	for i, name := range names {
		places[i], _ = prices.place(in.Regions[name]) // cannot fail for a valid input
	}
	for i, name := range names {
		peak := average[i].Times(in.Peak)
		r := RegionPlan{Name: name, Machine: in.Regions[name].Machine, Load: peak, Limit: Limit{Region: name}}
		machine := places[i].machine
		for j := range shared[i] {
			shared[i][j] *= in.Peak
		}
		c := alone.Among(others(i, count, shared[i]))
		r.Peak = nodes(peak, machine, c, in.Utilisation)
		r.Trough = nodes(average[i].Times(in.Trough), machine, c, in.Utilisation)
		switch in.Redundancy {
		case "node":
			r.Peak, r.Trough = r.Peak+1, r.Trough+1
		case "region":
			for lost := range names {
				if lost != i {
					// For the hours after a loss nodes may be fully used.
					r.Peak = max(r.Peak, nodes(peak.Plus(in.inherited(names, average, lost, i).Times(in.Peak)), machine, c, 1))
					r.Trough = max(r.Trough, nodes(average[i].Plus(in.inherited(names, average, lost, i)).Times(in.Trough), machine, c, 1))
				}
			}
		}
		r.Need = c.Need(peak, float64(r.Peak))
		r.Usage = usage(r.Need, r.Peak, machine)
		_, r.First = r.Usage.fullest()
		for lost := range names {
			if lost == i {
				continue
			}
			after := c.Need(peak.Plus(in.inherited(names, average, lost, i).Times(in.Peak)), float64(r.Peak))
			if full, _ := usage(after, r.Peak, machine).fullest(); full > r.Worst {
				r.Worst, r.Lost = full, names[lost]
			}
		}
		r.Nodes = machine.PerHour * in.nodeHours(average[i], r, machine, c)
		// Traffic included with machines is first used for clients.
		out := monthly(average[i].BytesOut)
		free := places[i].included * in.nodeHours(average[i], r, machine, c) / hoursPerMonth
		r.Egress = places[i].egress.cost(max(0, out-free))
		free = max(0, free-out)
		for j, other := range names {
			price := places[i].abroad
			if in.Regions[name].Cloud == in.Regions[other].Cloud {
				price = places[i].between
			}
			gb := monthly(between[i][j])
			r.Ocean += price * max(0, gb-free)
			free = max(0, free-gb)
		}
		p.Nodes, p.Egress, p.Ocean = p.Nodes+r.Nodes, p.Egress+r.Egress, p.Ocean+r.Ocean
		p.Regions, p.Limits = append(p.Regions, r), append(p.Limits, r.Limit)
	}
	for i, from := range names {
		for j, to := range names {
			if i != j {
				p.Links = append(p.Links, Link{from, to, 8 * in.Peak * between[i][j]})
			}
		}
	}
	p.Total = p.Nodes + p.Egress + p.Ocean
	return p
}

// between returns the traffic from one region to another at peak, in bits per second.
func (p Plan) between(from, to string) float64 {
	for _, l := range p.Links {
		if l.From == from && l.To == to {
			return l.Bps
		}
	}
	return 0
}

// inherited returns the additional load of a region after the loss of another one, in an average hour. Its clients see the same
// pictures, and traffic from other regions to them continues.
func (in Input) inherited(names []string, average []Load, lost, heir int) Load {
	refuge := in.Regions[names[lost]].Refuge
	switch {
	case refuge == names[heir]:
		return average[lost]
	case refuge != "":
		return Load{}
	default:
		return average[lost].Times(1 / float64(len(names)-1))
	}
}

// nodes returns how many machines a load needs, given their maximum utilization. A region has at least one.
func nodes(l Load, m Machine, c Calibration, full float64) int {
	each := m.Cores*full - c.Base
	if each <= 0 {
		each = m.Cores * full / 2 // a machine that a node without clients fills: no realistic plan, but a result
	}
	memory := max(m.Memory*gib*full-c.BaseMemory, m.Memory*gib*full/2)
	need := c.Need(l, 0)
	return max(1, int(math.Ceil(max(need.Cores/each, need.Memory/memory, need.Egress/(m.Network*1e9*full)))))
}

const gib = 1 << 30

// monthly converts bytes per second to GB per month.
func monthly(bytes float64) float64 { return bytes * 3600 * hoursPerMonth / bytesPerGB }

func usage(n Need, nodes int, m Machine) Usage {
	count := float64(nodes)
	return Usage{CPU: n.Cores / m.Cores / count, Memory: n.Memory / (m.Memory * gib) / count, Network: n.Egress / (m.Network * 1e9) / count}
}

// nodeHours returns the machine hours that a region needs per month if nodes are started and stopped with the time of day. The load
// varies as a cosine between trough and peak.
func (in Input) nodeHours(average Load, r RegionPlan, m Machine, c Calibration) float64 {
	spare := r.Peak - nodes(average.Times(in.Peak), m, c, in.Utilisation)
	hours := 0
	for h := range 24 {
		factor := in.Trough + (in.Peak-in.Trough)*(1+math.Cos(2*math.Pi*float64(h)/24))/2
		hours += min(r.Peak, max(r.Trough, nodes(average.Times(factor), m, c, in.Utilisation)+spare))
	}
	return float64(hours) / 24 * hoursPerMonth
}
