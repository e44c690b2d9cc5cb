package plan

import (
	"cmp"
	"math"
	"slices"
)

// This file divides a region's machines into fixed nodes and autoscaled edges, as the Terraform modules run them.

// These are limits of the module mesh.
const (
	leastTargetCPU = 10
	mostTargetCPU  = 90
	quorumNodes    = 3 // So many voters survive the loss of one.
)

// hetzner is the cloud without autoscaling, whose servers include their boot disk.
const hetzner = "hetzner"

// Fleet is the machines of a region.
type Fleet struct {
	Fixed     int     `json:"nodes"`                 // always run
	Edges     int     `json:"edges_at_most"`         // autoscaled; one of them always runs
	TargetCPU int     `json:"target_cpu,omitempty"`  // CPU percentage at which edges are added
	Capacity  int     `json:"participants_per_node"` // clients that fill a node; 0 without planned clients
	Hours     float64 `json:"machine_hours_per_month"`
}

// scaler models the autoscaler of a region.
type scaler struct {
	machine Machine
	costs   Calibration // of a node without links
	link    float64     // cores that a node's links take for each further node of the region
}

// cpu returns the CPU percentage of some machines that share a load.
func (s scaler) cpu(l Load, machines int) float64 {
	n := float64(machines)
	return 100 * (s.costs.Need(l, n).Cores/n + s.link*(n-1)) / s.machine.Cores
}

// running returns the machines that a fleet has under a load.
func (s scaler) running(f Fleet, l Load) int {
	n, most := f.Fixed+min(1, f.Edges), f.Fixed+f.Edges
	for n < most && s.cpu(l, n) > float64(f.TargetCPU) {
		n = int(min(float64(most), max(float64(n+1), math.Ceil(float64(n)*s.cpu(l, n)/float64(f.TargetCPU)))))
	}
	return n
}

// fleet returns the machines of a sized region, without their hours. calm is its load at peak without audiences.
func (in Input) fleet(r RegionPlan, calm Load, s scaler) Fleet {
	f := Fleet{Fixed: max(1, r.Trough-1), TargetCPU: min(mostTargetCPU, nodeOf(r, s.machine, s.costs).targetCPU(in.Utilisation))}
	r.Load.ComposeCores = 0                          // Composing can wait, so it is a reason to add edges but not to turn clients away.
	r.Load.TranscodeCores, r.Load.OriginBytes = 0, 0 // These do not grow with the clients.
	f.Edges, f.Capacity = r.Peak-f.Fixed, nodeOf(r, s.machine, s.costs).capacity()
	if s.running(f, calm) < r.Calm { // An autoscaler keeps spare nodes only with a lower target.
		f.TargetCPU = int(s.cpu(calm, r.Calm))
	}
	if f.TargetCPU < leastTargetCPU { // The CPU does not show the load, so edges are only for audiences.
		f.Fixed, f.TargetCPU = max(1, r.Calm-1), leastTargetCPU
	}
	if f.Edges = r.Peak - f.Fixed; f.Edges < 2 || in.Regions[r.Name].Cloud == hetzner {
		f.fix(f.Edges)
	}
	return f
}

// fix makes fixed nodes of some edges, and of the last one, because a group of one cannot scale.
func (f *Fleet) fix(edges int) {
	if f.Fixed, f.Edges = f.Fixed+edges, f.Edges-edges; f.Edges < 2 {
		f.Fixed, f.Edges, f.TargetCPU = f.Fixed+f.Edges, 0, 0
	}
}

// fixVoters makes fixed nodes of edges until three can vote. With add, it adds those that are still missing.
func fixVoters(regions []RegionPlan, add bool) {
	order := largestFirst(regions)
	missing := func() int {
		n := quorumNodes
		for _, r := range regions {
			n -= r.Fleet.Fixed
		}
		return max(0, n)
	}
	for i := 0; i < quorumNodes*len(order) && missing() > 0; i++ {
		f := &regions[order[i%len(order)]].Fleet
		f.fix(min(1, f.Edges))
	}
	if add {
		regions[order[0]].Fleet.Fixed += missing()
	}
}

// largestFirst returns the indexes of regions, by their clients at peak.
func largestFirst(regions []RegionPlan) []int {
	order := make([]int, len(regions))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(regions[b].Load.Clients, regions[a].Load.Clients) })
	return order
}

// machineHours returns the hours that a region's fleet runs in a month. The load varies as a cosine between trough and peak, and all
// edges run for audiences that need any.
func (in Input) machineHours(d day, region int, r RegionPlan, s scaler) float64 {
	daily := 0
	for h := range 24 {
		factor := in.Trough + (in.Peak-in.Trough)*(1+math.Cos(2*math.Pi*float64(h)/24))/2
		daily += s.running(r.Fleet, d.at(region, moment{factor, false}))
	}
	events := 0.0
	if r.Peak > r.Calm {
		events = in.eventHours()
	}
	return float64(daily)/24*(hoursPerMonth-events) + float64(r.Fleet.Fixed+r.Fleet.Edges)*events
}
