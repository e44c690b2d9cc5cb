package plan

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The nodes of these regions have 300 clients each.
func TestNodesAndEdgesAddUpToThePeak(t *testing.T) {
	type region struct {
		cloud        string
		peak, trough int
		cpu, network float64
	}
	s := scaler{machine: Machine{Cores: 4, Memory: 8, Network: 1}, costs: Calibration{AudioOut: 1}}
	for _, c := range []struct {
		why     string
		regions []region
		want    [][3]int // fixed, edges, target
	}{
		{"one edge belongs to the trough", []region{{"aws", 9, 4, 0.3, 0.6}}, [][3]int{{3, 6, 30}}},
		{"three nodes vote", []region{{"aws", 9, 1, 0.3, 0.6}}, [][3]int{{3, 6, 30}}},
		{"in different regions, the largest first", []region{{"aws", 4, 1, 0.3, 0.6}, {"aws", 9, 1, 0.3, 0.6}}, [][3]int{{1, 3, 30}, {2, 7, 30}}},
		{"spare nodes run at peak", []region{{"aws", 9, 4, 0.205, 0.41}}, [][3]int{{3, 6, 20}}},
		{"a group of one is a node", []region{{"aws", 4, 1, 0.3, 0.6}}, [][3]int{{4, 0, 0}}},
		{"an even load", []region{{"aws", 4, 4, 0.3, 0.6}}, [][3]int{{4, 0, 0}}},
		{"the CPU does not show the load", []region{{"aws", 8, 2, 0.05, 0.6}}, [][3]int{{8, 0, 0}}},
		{"Hetzner does not scale", []region{{"hetzner", 7, 1, 0.3, 0.6}}, [][3]int{{7, 0, 0}}},
	} {
		var regions []RegionPlan
		for _, r := range c.regions {
			load := Load{Clients: 300, AudioOut: 4e6 * r.cpu, BytesOut: 1e9 / 8 * r.network}.Times(float64(r.peak))
			p := RegionPlan{Name: "a", Peak: r.peak, Calm: r.peak, Trough: r.trough, Load: load}
			p.Fleet = Input{Utilisation: 0.6, Regions: map[string]Region{"a": {Cloud: r.cloud}}}.fleet(p, load, s)
			require.InDelta(t, 300/r.network, p.Fleet.Capacity, 1, "a full network")
			regions = append(regions, p)
		}
		fixVoters(regions, false)
		for i, r := range regions {
			require.Equal(t, c.want[i], [3]int{r.Fleet.Fixed, r.Fleet.Edges, r.Fleet.TargetCPU}, c.why)
		}
	}
}

// What an idle node takes is not the work of its few clients.
func TestCapacityIsThatOfAFullNode(t *testing.T) {
	costs, machine := Calibration{Base: 1, Client: 1e6 / 128.0}, Machine{Cores: 4, Memory: 8, Network: 1}
	few := nodeOf(RegionPlan{Peak: 2, Load: Load{Clients: 1}}, machine, costs)
	require.InDelta(t, 3*128, few.capacity(), 1)
	require.Equal(t, 60, few.targetCPU(0.6))
	require.Zero(t, nodeOf(RegionPlan{Peak: 1}, machine, costs).capacity())
}

func TestComposingAddsEdgesButLimitsNobody(t *testing.T) {
	load := Load{Clients: 100, BytesOut: 1e9 / 8 / 4, ComposeCores: 23}
	f := Input{Utilisation: 0.6}.fleet(RegionPlan{Peak: 10, Calm: 10, Trough: 1, Load: load}, load, scaler{machine: Machine{Cores: 4, Memory: 8, Network: 1}})
	require.InDelta(t, 400, f.Capacity, 1)
	require.Equal(t, 60, f.TargetCPU)
}

func TestNodesForAQuorumArePriced(t *testing.T) {
	in := three()
	in.Regions, in.Calls, in.Redundancy = map[string]Region{"one": in.Regions["one"]}, map[string]float64{"one": 1}, "none"
	require.InDelta(t, 73, Make(in, costs(), prices()).Nodes, 1e-9)
	in.Quorum = true
	require.InDelta(t, 3*73, Make(in, costs(), prices()).Nodes, 1e-9)
}
