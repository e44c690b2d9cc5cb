package raft

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// maxAsked is the number of nodes asked about a group, in addition to its voters.
const maxAsked = 16

// census has the answers of the nodes that were asked about their groups.
type census struct {
	live    map[mesh.NodeID]bool
	answers map[mesh.NodeID]*ownershippb.Group
	silent  []mesh.NodeID // asked in vain
}

// survey asks some nodes of each group, and then the live voters that they name. All nodes ask the same ones.
func (o *Ownership) survey(ctx context.Context, members []mesh.NodeInfo) census {
	c := census{live: make(map[mesh.NodeID]bool)}
	all := append(slices.Clone(members), mesh.NodeInfo{ID: o.self, RaftCluster: o.clusterID()})
	slices.SortFunc(all, func(a, b mesh.NodeInfo) int { return cmp.Compare(a.ID, b.ID) })
	asked := make(map[string]int)
	var first, second []mesh.NodeID
	for _, m := range all {
		c.live[m.ID] = true
		if m.ID == o.self || m.RaftCluster != "" && asked[m.RaftCluster] < maxAsked {
			asked[m.RaftCluster]++
			first = append(first, m.ID)
		}
	}
	c.answers = o.askAll(ctx, first)
	for _, g := range c.answers {
		for _, v := range groupFromProto(g).voters {
			if c.live[v] && !slices.Contains(first, v) && !slices.Contains(second, v) {
				second = append(second, v)
			}
		}
	}
	maps.Copy(c.answers, o.askAll(ctx, second))
	c.silent = slices.DeleteFunc(append(first, second...), func(id mesh.NodeID) bool { return c.answers[id] != nil })
	return c
}

// groupStatus combines what nodes report about a group.
func (o *Ownership) groupStatus(id string, c census) groupStatus {
	s := groupStatus{id: id, founded: foundedAt(id), refounded: strings.HasPrefix(id, refoundedPrefix)}
	var known groupInfo
	for _, node := range slices.Sorted(maps.Keys(c.answers)) {
		if g := c.answers[node]; g.GetClusterId() == id {
			i := groupFromProto(g)
			s.nodes, s.led, s.index = append(s.nodes, node), s.led || i.leader == node, max(s.index+1, g.GetCouldRefound())-1
			if len(i.voters) > 0 && (known.voters == nil || i.asOf.after(known.asOf)) {
				known = i
			}
		}
	}
	s.voters, s.members = len(known.voters), known.voters
	for _, v := range known.voters {
		if c.live[v] {
			s.here++
		}
		switch g := c.answers[v]; {
		case g.GetClusterId() == id && g.GetLastLogIndex() > 0 && !g.GetRecovering():
			s.logs++
		case g != nil:
			s.recovering = append(s.recovering, v)
		case c.live[v] || o.deps.Dismissed == nil || !o.deps.Dismissed(v):
			s.away = append(s.away, v)
		}
	}
	return s
}

// knows returns the group information of a node, which may be this one.
func (o *Ownership) knows(ctx context.Context, id mesh.NodeID) (*ownershippb.Group, error) {
	if id != o.self {
		return o.probe(ctx, id)
	}
	r, _, err := o.running()
	if err != nil {
		return nil, err
	}
	return o.groupProto(r), nil
}

// askAll asks nodes concurrently for their group information. Nodes that do not answer are missing in the result.
func (o *Ownership) askAll(ctx context.Context, ids []mesh.NodeID) map[mesh.NodeID]*ownershippb.Group {
	answers := make(map[mesh.NodeID]*ownershippb.Group)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() {
			g, err := o.knows(ctx, id)
			if err == nil {
				mu.Lock()
				answers[id] = g
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return answers
}
