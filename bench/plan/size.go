package plan

import "math"

// This file finds the number of nodes of a region.

// day is the load of all regions at any time of the day.
type day struct {
	hourly, events flows
	steady         []Load
}

func newDay(d *demand) day { return day{d.hourly.total(), d.events.total(), d.steady} }

// moment is a time with a multiple of the average hour's load, during the audiences or not.
type moment struct {
	factor float64
	events bool
}

func (d day) at(region int, m moment) Load {
	l := d.hourly.loads[region].Times(m.factor).Plus(d.steady[region])
	if m.events {
		l = l.Plus(d.events.loads[region])
	}
	return l
}

// sizer holds a load against the nodes of one region.
type sizer struct {
	machine Machine
	disk    float64 // bytes a second; it may be 0 if nothing is recorded
	costs   Calibration
}

// nodes returns how many machines a load needs, given their maximum utilization. A region has at least one.
func (s sizer) nodes(l Load, full float64) int {
	m, c := s.machine, s.costs
	each := m.Cores*full - c.Base
	if each <= 0 {
		each = m.Cores * full / 2 // a machine that a node without clients fills: no realistic plan, but a result
	}
	memory := max(m.Memory*gib*full-c.BaseMemory, m.Memory*gib*full/2)
	need := c.Need(l, 0)
	one := s.usage(need, 1)
	return max(1, int(math.Ceil(max(need.Cores/each, need.Memory/memory, need.Egress/(m.Network*1e9*full), one.Disk/full, one.Joins/full))))
}

func (s sizer) usage(n Need, nodes int) Usage {
	m, count := s.machine, float64(nodes)
	u := Usage{CPU: n.Cores / m.Cores / count, Memory: n.Memory / (m.Memory * gib) / count, Network: n.Egress / (m.Network * 1e9) / count}
	u.Joins = n.ViewerJoins / min(joinsPerRoom, joinsPerCore*m.Cores) / count
	if n.Disk > 0 {
		u.Disk = n.Disk / s.disk / count
	}
	return u
}

// size returns the plan of a region without its costs.
func (in Input) size(names []string, region int, d day, s sizer) RegionPlan {
	name, peak := names[region], moment{in.Peak, true}
	r := RegionPlan{Name: name, Machine: in.Regions[name].Machine, Load: d.at(region, peak), Limit: Limit{Region: name}}
	r.Peak, r.Trough = in.nodesAt(names, region, d, s, peak), in.nodesAt(names, region, d, s, moment{in.Trough, false})
	r.Calm = in.nodesAt(names, region, d, s, moment{in.Peak, false})
	r.Need = s.costs.Need(r.Load, float64(r.Peak))
	r.Usage = s.usage(r.Need, r.Peak)
	_, r.First = r.Usage.Fullest()
	for lost := range names {
		if lost == region {
			continue
		}
		after := s.costs.Need(in.afterLoss(names, d, lost, region, peak), float64(r.Peak))
		if full, _ := s.usage(after, r.Peak).Fullest(); full > r.Worst {
			r.Worst, r.Lost = full, names[lost]
		}
	}
	return r
}

// nodesAt returns the nodes of a region at a moment, including the spare ones.
func (in Input) nodesAt(names []string, region int, d day, s sizer, m moment) int {
	n := s.nodes(d.at(region, m), in.Utilisation)
	switch in.Redundancy {
	case "node":
		n++
	case "region":
		for lost := range names {
			if lost != region {
				n = max(n, s.nodes(in.afterLoss(names, d, lost, region, m), 1)) // For the hours after a loss nodes may be fully used.
			}
		}
	}
	return n
}

// afterLoss returns the load of a region after the loss of another one. The clients of that see the same pictures, and traffic from
// other regions to them continues.
func (in Input) afterLoss(names []string, d day, lost, heir int, m moment) Load {
	part := 1 / float64(len(names)-1)
	if refuge := in.Regions[names[lost]].Refuge; refuge == names[heir] {
		part = 1
	} else if refuge != "" {
		part = 0
	}
	return d.at(heir, m).Plus(d.at(lost, m).Times(part))
}
