package agents

import (
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file tells the other nodes of the workers here, and learns of theirs.

// heard notes what workers another node has.
func (a *Agents) heard(peer mesh.NodeID, s *pb.Supply) {
	groups := make(map[group]float32)
	for i, g := range s.GetGroups() {
		if i < maxGroups {
			in, agent := mesh.Unqualify(g.GetAgent())
			groups[group{in, dispatch.Kind(g.GetKind()), agent, g.GetDeployment()}] = g.GetFree() // #nosec G115 -- a small number
		}
	}
	a.stockUp(peer, groups)
}

func (a *Agents) stockUp(node mesh.NodeID, groups map[group]float32) {
	now := time.Now()
	a.mu.Lock()
	better := a.supply.update(node, groups)
	a.mu.Unlock()
	if len(better) == 0 {
		return
	}
	owned := a.deps.Rooms.Owned() // some of them may have waited for such workers
	a.mu.Lock()
	for i := range owned {
		room := &owned[i]
		if !slices.ContainsFunc(better, func(g group) bool { return wanted(room, g, now) }) {
			continue
		}
		a.due[room.Name] = now
		if p := a.plans[room.Name]; p != nil {
			p.hurry(now)
		}
	}
	a.mu.Unlock()
	wait.Wake(a.wake)
}

// wanted reports whether a room may need such workers.
func wanted(room *mesh.Room, g group, now time.Time) bool {
	if room.Name.Project() != g.project {
		return false
	}
	return room.Agents != "" || (g.agent == "" && (g.kind != dispatch.ForRoom || now.Sub(room.CreatedAt) <= freshFor))
}

// forget drops the workers of a node that is gone.
func (a *Agents) forget(node mesh.NodeID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.supply.nodes[node] == nil {
		return
	}
	a.supply.update(node, nil)
	for room := range a.plans {
		a.due[room] = time.Time{}
	}
}

// announceDue reports whether the workers here have to be looked at. since is the time since the last look.
func (a *Agents) announceDue(since time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return since >= announceGap && (a.announce || (since >= announceEvery && len(a.told) > 0))
}

// announceWorkers tells the other nodes what workers this one has, if that has changed enough to matter.
func (a *Agents) announceWorkers() {
	a.mu.Lock()
	all := make([]*record, 0, len(a.workers))
	for _, w := range a.workers {
		all = append(all, &w.record)
	}
	mine := groups(all)
	if a.announce = false; !maps.EqualFunc(mine, a.told, alike) {
		a.told = mine
		a.announceLocked(a.cluster.Others())
	}
	a.mu.Unlock()
	a.stockUp(a.self, mine)
}

// announceAgain tells a node that may not know of the workers here, or of their end.
func (a *Agents) announceAgain(node mesh.NodeID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.told != nil {
		a.announceLocked([]mesh.NodeID{node})
	}
}

// announceLocked sends a.told.
func (a *Agents) announceLocked(nodes []mesh.NodeID) {
	s := new(pb.Supply)
	for g, free := range a.told {
		if len(s.Groups) < maxGroups {
			s.Groups = append(s.Groups, &pb.Group{Kind: uint32(g.kind), Agent: g.project.Qualify(g.agent), Deployment: g.deployment, Free: free})
		}
	}
	encoded := cluster.Encode(s)
	for _, node := range nodes {
		a.supplies.SendEncoded(node, encoded)
	}
}
