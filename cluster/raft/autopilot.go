package raft

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	stepsPerTick = 8                      // consecutive changes of the configuration per tick, each committed before the next
	busyInterval = 100 * time.Millisecond // between ticks while a server is staged
	// A staged server that has not caught up after stageTimeout, and makes no progress, is passed over for retryStageAfter.
	stageTimeout    = 5 * time.Second
	retryStageAfter = 15 * time.Second
)

// autopilot is what voterLoop remembers.
type autopilot struct {
	known  map[mesh.NodeID]candidate // servers as last seen in gossip
	health map[mesh.NodeID]health    // of servers, while this node leads
	stuck  map[mesh.NodeID]time.Time // when staged servers timed out or drained

	drainAt time.Time // when a fixed server last began to drain
}

type health struct {
	healthy bool
	since   time.Time
}

// voterLoop changes the Raft configuration, on the leader, to the one that chooseVoters returns.
func (o *Ownership) voterLoop(ctx context.Context) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	p := &autopilot{known: map[mesh.NodeID]candidate{}, health: map[mesh.NodeID]health{}, stuck: map[mesh.NodeID]time.Time{}}
	for pause := o.cfg.VoterInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-o.handovers.wake:
		case <-time.After(pause):
		}
		pause = o.cfg.VoterInterval
		if r.State() == raft.Leader && !o.isFounding() {
			if o.reconcile(ctx, r, p); len(serversOf(r)) > len(votersOf(r)) {
				pause = min(pause, busyInterval)
			}
		} else if servers := serversOf(r); len(servers) > 0 {
			o.candidates(p, servers) // for the time when this node leads
			clear(p.health)          // a new leader measures absences from the start of its term
			o.handovers.reset()
		}
	}
}

// reconcile takes the steps that are possible now.
func (o *Ownership) reconcile(ctx context.Context, r *raft.Raft, p *autopilot) {
	for range stepsPerTick {
		began := time.Now()
		c := o.choice(ctx, r, p)
		s := chooseVoters(c)
		if s.kind == stepNone || ctx.Err() != nil {
			o.handovers.review(c, began)
			return
		}
		if (s.kind == stepPromote || s.kind == stepRemove) && time.Since(p.drainAt) < stopTogether {
			return // If the whole mesh is stopping, its fixed voters keep their seats.
		}
		if err := o.applyStep(r, s); err != nil {
			o.log.Warn("raft configuration could not be changed", "node", s.node, "err", err)
			return
		}
		if s.kind == stepTransfer {
			return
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

// candidates returns the live members of this group, and updates what is remembered of servers.
func (o *Ownership) candidates(p *autopilot, servers []raft.Server) map[mesh.NodeID]candidate {
	cluster := o.clusterID()
	live := map[mesh.NodeID]candidate{o.self: {id: o.self, draining: o.departing.Load()}}
	for _, m := range o.deps.Members() {
		if m.RaftCluster == cluster || m.ID == o.self || isServer(servers, m.ID) {
			live[m.ID] = candidate{m.ID, m.Region, m.Draining || live[m.ID].draining || o.handovers.stops(m.ID), m.Ephemeral}
			if live[m.ID].draining && !p.known[m.ID].draining && !m.Ephemeral && isServer(servers, m.ID) {
				p.drainAt = time.Now()
			}
			p.known[m.ID] = live[m.ID]
		}
	}
	maps.DeleteFunc(p.known, func(id mesh.NodeID, _ candidate) bool { return !isServer(servers, id) })
	maps.DeleteFunc(p.health, func(id mesh.NodeID, _ health) bool { return !isServer(servers, id) })
	maps.DeleteFunc(p.stuck, func(_ mesh.NodeID, at time.Time) bool { return time.Since(at) > retryStageAfter })
	o.progress.keepOnly(servers)
	return live
}

// choice collects the input for choosing voters.
func (o *Ownership) choice(ctx context.Context, r *raft.Raft, p *autopilot) choice {
	servers := serversOf(r)
	var asked []mesh.NodeID // Voters are asked too while a drain is new, because gossip is slow to tell of theirs.
	for _, s := range servers {
		if id := mesh.NodeID(s.ID); id != o.self && (s.Suffrage != raft.Voter || time.Since(p.drainAt) < stoppingValid) && o.progress.healthy(id) {
			asked = append(asked, id)
		}
	}
	answers, live, now := o.askAll(ctx, asked), o.candidates(p, servers), time.Now()
	c := choice{self: o.self, replaceAfter: o.cfg.VoterReplaceAfter}
	for _, rs := range servers {
		id := mesh.NodeID(rs.ID)
		_, here := live[id]
		s := server{candidate: p.known[id], voter: rs.Suffrage == raft.Voter}
		s.id, s.draining = id, live[id].draining || answers[id].GetStopping()
		if s.draining && !s.voter {
			p.stuck[id] = now
		}
		s.caughtUp = answers[id].GetClusterId() == o.clusterID() && !answers[id].GetRecovering()
		healthy := id == o.self || here && o.progress.healthy(id) && (s.voter || s.caughtUp)
		if h, known := p.health[id]; !known || h.healthy != healthy {
			p.health[id] = health{healthy, now}
		}
		switch lasted := now.Sub(p.health[id].since); {
		case healthy:
			s.stable = lasted >= stabilizationTime
		case s.voter || !here:
			s.gone = max(lasted, 1)
		case lasted > stageTimeout && !o.progress.advances(id):
			s.gone, p.stuck[id] = lasted, now
		}
		c.servers = append(c.servers, s)
	}
	for id, m := range live {
		if _, stuck := p.stuck[id]; !stuck {
			c.live = append(c.live, m)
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
		// hashicorp/raft v1.7.3 sends the entry before it counts the new voter (appendConfigurationEntry), and so can miss its answer. If the
		// quorum needs that, only a further entry commits the promotion.
		r.Barrier(timeout)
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
