package nearest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A client measures so many regions. That costs the mesh no memory, so they are more than its Candidates: the nearest regions on the map
// may all be behind a border without peering.
const probedRegions = 12

// Learned returns what is known of the path to a region.
func (p *Plan) Learned(r mesh.Region) Learned {
	if c := p.candidate(r); c != nil {
		return c.learned()
	}
	return Learned{}
}

// Probes returns the edges that a client should measure if it can: the best one of each of the first regions, and of each candidate. There are none if
// its region was chosen by itself or by the operator, or if there is no choice. ranked is the result of geo.Rank for edges.
func (p *Plan) Probes(edges []geo.Edge, ranked []geo.RankedEdge) []mesh.NodeID {
	if len(ranked) == 0 || !p.trial && ranked[0].Region == p.Query.Region {
		return nil
	}
	p.findCandidates(edges)
	nodes, regions := make([]mesh.NodeID, 0, probedRegions), make([]mesh.Region, 0, probedRegions)
	for i := range ranked {
		e := &ranked[i]
		if !e.Draining && e.Load < 1 && (len(nodes) < probedRegions || p.candidate(e.Region) != nil) && !slices.Contains(regions, e.Region) {
			nodes, regions = append(nodes, e.ID), append(regions, e.Region)
		}
	}
	if len(nodes) < 2 {
		return nil
	}
	return nodes
}

// Reason names what has decided the first edge.
type Reason string

// The reasons.
const (
	ByRequest  Reason = "requested" // The client asked for the region.
	ByRule     Reason = "rule"      // The operator has placed the client in the region.
	ByTrial    Reason = "trial"     // The client tries the region for its network.
	ByAsking   Reason = "asked"     // The client has no place, and gets the node that it asked.
	ByLoad     Reason = "load"      // A nearer edge is busy, full or draining.
	ByRoom     Reason = "room"      // shortens the delay to those who talk
	ByLearning Reason = "learned"   // measured as faster than the nearest on the map
	ByDistance Reason = "distance"
)

// Explain says why the first edge is the first. ranked is the result of geo.Rank for the plan's query, and is not empty.
func (p *Plan) Explain(ranked []geo.RankedEdge) (Reason, string) {
	first := ranked[0]
	least := func(cost func(e geo.RankedEdge) float64) geo.RankedEdge {
		return slices.MinFunc(ranked, func(a, b geo.RankedEdge) int { return cmp.Compare(cost(a), cost(b)) })
	}
	unloaded := least(func(e geo.RankedEdge) float64 { return float64(e.Score - e.LoadCost) })
	alone := least(func(e geo.RankedEdge) float64 { return float64(e.Score - e.LoadCost - e.RoomCost) })
	onMap := least(func(e geo.RankedEdge) float64 { return e.Distance })
	chosen := first.Region == p.Query.Region
	switch {
	case chosen && p.trial:
		return ByTrial, fmt.Sprintf("Calls from this network are slower than their distance explains, so a few of its clients try %s.", first.Region)
	case chosen && p.Rule != nil && p.Rule.Region == first.Region:
		return ByRule, fmt.Sprintf("%s sends this address to %s.", p.ruleName(), first.Region)
	case chosen:
		return ByRequest, fmt.Sprintf("The client asked for %s.", first.Region)
	case !p.Query.Known && first.Region == p.Query.Asked.Region:
		return ByAsking, fmt.Sprintf("This address has no known place, so it gets %s, which it asked. geo.networks can place it.", first.Region)
	case unloaded.Region != first.Region && unloaded.Draining:
		return ByLoad, fmt.Sprintf("%s would be better, but is draining.", unloaded.ID)
	case unloaded.Region != first.Region && unloaded.LoadCost > first.LoadCost:
		return ByLoad, fmt.Sprintf("%s would be better, but has a load of %.0f %%.", unloaded.ID, 100*unloaded.Load)
	case alone.Region != first.Region && alone.RoomCost > first.RoomCost:
		return ByRoom, fmt.Sprintf("%s is nearer to the client, but %s has less delay to those who talk in the room.", alone.Region, first.Region)
	case !p.Query.Known:
		return ByAsking, fmt.Sprintf("This address has no known place, so it gets %s, which is near the node that it asked.", first.Region)
	case onMap.Region != first.Region && p.Learned(first.Region).Trusted():
		return ByLearning, fmt.Sprintf("%s answers in %s. %s is nearer on the map, but answers in %s.",
			first.Region, p.describe(first), onMap.Region, p.describe(onMap))
	}
	text := fmt.Sprintf("%s is the nearest on the map, %.0f km away.", first.Region, first.Distance)
	if onMap.Region != first.Region {
		text = fmt.Sprintf("%s is %.0f km away, and as good as the nearest on the map.", first.Region, first.Distance)
	}
	if p.Rule != nil && p.Rule.Place != nil {
		text += fmt.Sprintf(" %s gives the place.", p.ruleName())
	}
	if p.Learned(first.Region).Calls > 0 {
		text += fmt.Sprintf(" It answers in %s.", p.describe(first))
	}
	return ByDistance, text
}

func (p *Plan) ruleName() string {
	if p.Rule.Name == "" {
		return "A rule of geo.networks"
	}
	return fmt.Sprintf("The rule %q of geo.networks", p.Rule.Name)
}

// describe returns an edge's round trip, and where that is known from.
func (p *Plan) describe(e geo.RankedEdge) string {
	l := p.Learned(e.Region)
	if l.Calls == 0 {
		return fmt.Sprintf("%d ms (by its distance)", e.ExpectedRTT.Round(time.Millisecond).Milliseconds())
	}
	calls, whose := fmt.Sprintf("%.0f calls", l.Calls), "this network"
	if l.Calls < 1.5 {
		calls = "1 call"
	}
	if l.OfProvider {
		whose = "this network's provider"
	}
	return fmt.Sprintf("%d ms (%s from %s)", l.RTT.Round(time.Millisecond).Milliseconds(), calls, whose)
}
