package ownership

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	stepsPerTick  = 8  // consecutive changes of the configuration per tick, each committed before the next
	caughtUpDelta = 16 // a staged server may lag by this many log entries and still become a voter
)

// balancer remembers, on the leader, the regions of servers and when missing ones were last seen.
type balancer struct {
	region map[mesh.NodeID]mesh.Region
	gone   map[mesh.NodeID]time.Time
}

// voterLoop changes the Raft configuration, on the leader, to the one that chooseVoters returns.
func (o *Ownership) voterLoop(ctx context.Context) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	b := &balancer{region: make(map[mesh.NodeID]mesh.Region)}
	for wait.For(ctx, o.cfg.VoterInterval) {
		if r.State() != raft.Leader || o.isFounding() {
			b.gone = make(map[mesh.NodeID]time.Time) // a new leader measures absences from the start of its term
			continue
		}
		for range stepsPerTick {
			s := chooseVoters(o.choice(ctx, r, b))
			if s.kind == stepNone || ctx.Err() != nil {
				break
			}
			if err := o.applyStep(r, s); err != nil {
				o.log.Warn("raft configuration could not be changed", "node", s.node, "err", err)
				break
			}
		}
	}
}

// warmLoop keeps a connection open from each voter to every other.
func (o *Ownership) warmLoop(ctx context.Context) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	for wait.For(ctx, o.cfg.VoterInterval) {
		voters := votersOf(r)
		if !slices.Contains(voters, o.self) {
			continue
		}
		round, cancel := context.WithTimeout(ctx, o.cfg.RequestTimeout)
		var wg sync.WaitGroup
		for _, id := range voters {
			if id != o.self {
				wg.Go(func() { o.layer.warm(round, id) })
			}
		}
		wg.Wait()
		cancel()
	}
}

// choice collects the input for choosing voters.
func (o *Ownership) choice(ctx context.Context, r *raft.Raft, b *balancer) choice {
	now, cluster := time.Now(), o.clusterID()
	if b.gone == nil {
		b.gone = make(map[mesh.NodeID]time.Time)
	}
	c := choice{self: o.self, replaceAfter: o.cfg.VoterReplaceAfter}
	live := make(map[mesh.NodeID]mesh.NodeInfo)
	for _, m := range o.deps.Members() {
		live[m.ID] = m
		b.region[m.ID] = m.Region
		if m.RaftCluster == cluster || m.ID == o.self {
			c.live = append(c.live, candidate{m.ID, m.Region, m.Draining})
		}
	}
	known := make(map[mesh.NodeID]bool)
	for _, rs := range r.GetConfiguration().Configuration().Servers {
		s := server{id: mesh.NodeID(rs.ID), voter: rs.Suffrage == raft.Voter}
		m, here := live[s.id]
		s.region, s.draining = b.region[s.id], m.Draining
		known[s.id] = true
		switch since, missing := b.gone[s.id]; {
		case here || s.id == o.self:
			delete(b.gone, s.id)
		case missing:
			s.gone = max(now.Sub(since), 1)
		default:
			b.gone[s.id] = now
			s.gone = 1
		}
		if !s.voter && s.gone == 0 {
			g, err := o.probe(ctx, s.id)
			s.caughtUp = err == nil && g.GetClusterId() == cluster && g.GetLastLogIndex()+caughtUpDelta >= r.LastIndex()
		}
		c.servers = append(c.servers, s)
	}
	for id := range b.region { // forget nodes that are neither live nor servers
		if _, here := live[id]; !here && !known[id] {
			delete(b.region, id)
			delete(b.gone, id)
		}
	}
	return c
}

// applyStep performs one step and returns when it is committed.
func (o *Ownership) applyStep(r *raft.Raft, s step) error {
	id, addr := raft.ServerID(s.node), raft.ServerAddress(s.node)
	timeout := o.cfg.RequestTimeout
	var future raft.Future
	switch s.kind {
	case stepStage:
		future = r.AddNonvoter(id, addr, 0, timeout)
	case stepPromote:
		future = r.AddVoter(id, addr, 0, timeout)
	case stepRemove:
		future = r.RemoveServer(id, 0, timeout)
	case stepTransfer:
		future = r.LeadershipTransferToServer(id, addr)
	default:
		return fmt.Errorf("ownership: unknown step %d", s.kind)
	}
	if err := future.Error(); err != nil {
		return err
	}
	o.log.Info("raft configuration changed", "step", s.kind.String(), "node", s.node)
	return nil
}
