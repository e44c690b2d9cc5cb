package raft

import (
	"context"
	"fmt"
	"log/slog"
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

// autopilot manages the seats of one group. Its maps belong to run.
type autopilot struct {
	self      mesh.NodeID
	cfg       Config
	log       *slog.Logger
	progress  *progress
	handovers *handovers
	standby   bool // see choice

	members  func(servers []raft.Server) []candidate // the live nodes that may vote, with this one
	ask      func(context.Context, []mesh.NodeID) map[mesh.NodeID]readiness
	leads    func() bool // this node may change the configuration
	transfer func()      // is called before the leadership is passed on; may be nil
	settled  func()      // is called when all seats are as they should be; may be nil
	stepped  func()      // is called after each change; may be nil

	known  map[mesh.NodeID]candidate // servers as last seen in gossip
	health map[mesh.NodeID]health    // of servers, while this node leads
	stuck  map[mesh.NodeID]time.Time // when staged servers timed out or drained

	drainAt time.Time // when a fixed server last began to drain
}

// readiness is what a server says of itself.
type readiness struct{ caughtUp, stopping bool }

type health struct {
	healthy bool
	since   time.Time
}

// voterLoop manages the seats of the group that owns rooms.
func (o *Ownership) voterLoop(ctx context.Context) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	p := &autopilot{
		self: o.self, cfg: o.cfg, log: o.log, progress: o.progress, handovers: &o.handovers,
		members: o.candidates, ask: o.askReadiness,
		leads: func() bool { return r.State() == raft.Leader && !o.isFounding() },
	}
	p.run(ctx, r)
}

// candidates returns the live members of this group.
func (o *Ownership) candidates(servers []raft.Server) []candidate {
	cluster, all := o.clusterID(), []candidate{{id: o.self, draining: o.departing.Load()}}
	for _, m := range o.deps.Members() {
		if m.RaftCluster == cluster || m.ID == o.self || isServer(servers, m.ID) {
			all = append(all, candidate{m.ID, m.Region, m.Draining, m.Ephemeral})
		}
	}
	return all
}

func (o *Ownership) askReadiness(ctx context.Context, ids []mesh.NodeID) map[mesh.NodeID]readiness {
	all := map[mesh.NodeID]readiness{}
	for id, a := range o.askAll(ctx, ids) {
		all[id] = readiness{a.GetClusterId() == o.clusterID() && !a.GetRecovering(), a.GetStopping()}
	}
	return all
}

// run changes the Raft configuration, on the leader, to the one that chooseVoters returns.
func (p *autopilot) run(ctx context.Context, r *raft.Raft) {
	p.known, p.health, p.stuck = map[mesh.NodeID]candidate{}, map[mesh.NodeID]health{}, map[mesh.NodeID]time.Time{}
	for pause := p.cfg.VoterInterval; wait.ForWake(ctx, pause, p.handovers.wake); {
		pause = p.cfg.VoterInterval
		if p.leads() {
			if p.reconcile(ctx, r) {
				pause = min(pause, busyInterval)
			}
		} else if servers := serversOf(r); len(servers) > 0 {
			p.candidates(servers) // for the time when this node leads
			clear(p.health)       // a new leader measures absences from the start of its term
			p.handovers.reset()
		}
	}
}

// reconcile takes the steps that are possible now, and reports whether a staged server waits for its seat.
func (p *autopilot) reconcile(ctx context.Context, r *raft.Raft) (busy bool) {
	for range stepsPerTick {
		began := time.Now()
		c := p.choice(ctx, r)
		s := chooseVoters(c)
		if s.kind == stepNone || ctx.Err() != nil {
			p.handovers.review(c, began)
			if busy = c.stages(); !busy && p.settled != nil {
				p.settled()
			}
			return busy
		}
		if (s.kind == stepPromote || s.kind == stepRemove) && time.Since(p.drainAt) < stopTogether {
			break // If the whole mesh is stopping, its fixed voters keep their seats.
		}
		if err := p.applyStep(r, s); err != nil {
			p.log.Warn("raft configuration could not be changed", "node", s.node, "err", err)
			break
		}
		if p.stepped != nil {
			p.stepped()
		}
		if s.kind == stepTransfer {
			break
		}
	}
	return len(serversOf(r)) > len(votersOf(r))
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

// candidates returns the nodes that may vote, and updates what is remembered of servers.
func (p *autopilot) candidates(servers []raft.Server) map[mesh.NodeID]candidate {
	live := map[mesh.NodeID]candidate{}
	for _, m := range p.members(servers) {
		m.draining = m.draining || live[m.id].draining || p.handovers.stops(m.id)
		live[m.id] = m
	}
	for id, m := range live {
		if m.draining && !p.known[id].draining && !m.ephemeral && isServer(servers, id) {
			p.drainAt = time.Now()
		}
		p.known[id] = m
	}
	maps.DeleteFunc(p.known, func(id mesh.NodeID, _ candidate) bool { return !isServer(servers, id) })
	maps.DeleteFunc(p.health, func(id mesh.NodeID, _ health) bool { return !isServer(servers, id) })
	maps.DeleteFunc(p.stuck, func(_ mesh.NodeID, at time.Time) bool { return time.Since(at) > retryStageAfter })
	p.progress.keepOnly(servers)
	return live
}

// choice collects the input for choosing voters.
func (p *autopilot) choice(ctx context.Context, r *raft.Raft) choice {
	servers := serversOf(r)
	var asked []mesh.NodeID // Voters are asked too while a drain is new, because gossip is slow to tell of theirs.
	for _, s := range servers {
		id, wanted := mesh.NodeID(s.ID), s.Suffrage != raft.Voter || time.Since(p.drainAt) < stoppingValid
		if id != p.self && wanted && p.progress.healthy(id) {
			asked = append(asked, id)
		}
	}
	answers, live, now := p.ask(ctx, asked), p.candidates(servers), time.Now()
	c := choice{self: p.self, replaceAfter: p.cfg.VoterReplaceAfter, standby: p.standby}
	for _, rs := range servers {
		id := mesh.NodeID(rs.ID)
		_, here := live[id]
		s := server{candidate: p.known[id], voter: rs.Suffrage == raft.Voter}
		s.id, s.draining = id, live[id].draining || answers[id].stopping
		if s.draining && !s.voter {
			p.stuck[id] = now
		}
		s.caughtUp = answers[id].caughtUp
		healthy := id == p.self || here && p.progress.healthy(id) && (s.voter || s.caughtUp)
		if h, known := p.health[id]; !known || h.healthy != healthy {
			p.health[id] = health{healthy, now}
		}
		switch lasted := now.Sub(p.health[id].since); {
		case healthy:
			s.stable = lasted >= stabilizationTime
		case s.voter || !here:
			s.gone = max(lasted, 1)
		case lasted > stageTimeout && !p.progress.advances(id):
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
func (p *autopilot) applyStep(r *raft.Raft, s step) error {
	id, addr := raft.ServerID(s.node), raft.ServerAddress(s.node)
	timeout := p.cfg.RequestTimeout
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
		if p.transfer != nil {
			p.transfer()
		}
		future = r.LeadershipTransferToServer(id, addr)
	default:
		return fmt.Errorf("ownership: unknown step %d", s.kind)
	}
	if err := future.Error(); err != nil {
		return err
	}
	p.log.Info("raft configuration changed", "step", s.kind.String(), "node", s.node)
	return nil
}
