package plan

import "math"

// node is the use of one machine of a region.
type node struct {
	idle    Usage   // use without clients, but with the devices that wait for a ring
	planned Usage   // what the clients of the peak add
	clients float64 // So many are on the node at peak.
}

func nodeOf(p RegionPlan, m Machine, costs Calibration) node {
	nodes := float64(p.Peak)
	usage := func(n Need) Usage {
		return Usage{CPU: n.Cores / nodes / m.Cores, Memory: n.Memory / nodes / (m.Memory * gib), Network: n.Egress / nodes / (m.Network * 1e9)}
	}
	waiting, calling := Load{Devices: p.Load.Devices}, p.Load
	calling.Devices = 0
	return node{usage(costs.Need(waiting, nodes)), usage(costs.Need(calling, 0)), p.Load.Clients / nodes}
}

// growth returns the multiple of the planned clients at which the first resource has a given utilisation.
func (n node) growth(full float64) float64 {
	return min((full-n.idle.CPU)/n.planned.CPU, (full-n.idle.Memory)/n.planned.Memory, full/n.planned.Network)
}

// capacity returns the number of clients that fill the node, or 0 if the plan does not tell.
func (n node) capacity() int {
	if n.clients == 0 {
		return 0
	}
	return int(max(1, math.Ceil(n.clients), min(n.clients*n.growth(1), math.MaxInt32)))
}

// targetCPU returns the load of the processors, in percent, at which the first resource has a given utilisation. Clouds scale by the
// processors, although another resource may fill first.
func (n node) targetCPU(utilisation float64) int {
	if n.clients == 0 {
		return 0
	}
	return int(math.Round(100 * (n.idle.CPU + n.planned.CPU*n.growth(utilisation))))
}
