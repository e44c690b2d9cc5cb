package raft

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Question asks a replica for its standing. It is JSON between nodes, as Standing is.
type Question struct {
	Group    string `json:"group"`
	Sync     bool   `json:"sync,omitzero"`     // the leader is to commit an entry first
	Stopping bool   `json:"stopping,omitzero"` // the sender stops
}

// Standing is what a replica knows of itself and its group. It is zero for a node that has none.
type Standing struct {
	Group    string        `json:"group,omitzero"`
	Complete bool          `json:"complete,omitzero"` // it is not recovering
	Stopping bool          `json:"stopping,omitzero"`
	Term     uint64        `json:"term,omitzero"`
	LastTerm uint64        `json:"last_term,omitzero"` // of its last entry
	Last     uint64        `json:"last,omitzero"`      // index of its last entry, in the log or the state
	Applied  uint64        `json:"applied,omitzero"`   // index of the last entry in its state
	Leader   mesh.NodeID   `json:"leader,omitzero"`
	Voters   []mesh.NodeID `json:"voters,omitzero"`
	Copies   []mesh.NodeID `json:"copies,omitzero"`  // the voters, and the nodes that get the log without a vote
	Problem  string        `json:"problem,omitzero"` // why it cannot store entries

	Synced      uint64 `json:"synced,omitzero"`       // for Sync: the entry's index. Copies is committed before it.
	HandingOver bool   `json:"handing_over,omitzero"` // for Stopping: the sender has to wait
}

// Compare orders standings by how much of the group's history they have.
func (s Standing) Compare(o Standing) int {
	if s.LastTerm == 0 || o.LastTerm == 0 { // One has lost its log.
		return cmp.Or(cmp.Compare(s.Last, o.Last), cmp.Compare(s.LastTerm, o.LastTerm))
	}
	return cmp.Or(cmp.Compare(s.LastTerm, o.LastTerm), cmp.Compare(s.Last, o.Last))
}

// Leader returns the leader that this node hears, or "".
func (p *Replica) Leader() mesh.NodeID {
	_, leader := p.raft.LeaderWithID()
	if mesh.NodeID(leader) != p.deps.Self && time.Since(p.raft.LastContact()) > lastContactThreshold {
		return "" // A recovering node has no timeout.
	}
	return mesh.NodeID(leader)
}

// Behind returns the voters that do not keep up with this leader, as while they get a copy of the state.
func (p *Replica) Behind() []mesh.NodeID {
	return slices.DeleteFunc(votersOf(p.raft), func(id mesh.NodeID) bool {
		return id == p.deps.Self || p.progress.healthy(id)
	})
}

// Standing returns what this node knows. It does not wait for others.
func (p *Replica) Standing() Standing {
	s := Standing{
		Group: p.cfg.Group, Complete: !p.store.recovering.Load(), Stopping: p.departing.Load(),
		Term: p.raft.CurrentTerm(), Applied: appliedOf(p.deps.State).Index, Last: p.raft.LastIndex(),
		Leader: p.Leader(), Voters: votersOf(p.raft),
	}
	var last raft.Log
	if note := p.snapshots.latest(); s.Last <= note.Index || p.store.logs.GetLog(s.Last, &last) != nil {
		last.Term = note.Term
	}
	if s.LastTerm = last.Term; s.Applied > s.Last {
		s.LastTerm, s.Last = 0, s.Applied
	}
	for _, server := range serversOf(p.raft) {
		s.Copies = append(s.Copies, mesh.NodeID(server.ID))
	}
	slices.Sort(s.Copies)
	if err := p.fsm.stuck(); err != nil {
		s.Problem = err.Error()
	} else if f := p.store.guarded.failure.Load(); f != nil {
		s.Problem = f.err.Error()
	}
	return s
}

// Answer answers another node, or this one.
func (p *Replica) Answer(ctx context.Context, peer mesh.NodeID, q Question) Standing {
	s, l := p.Standing(), p.Leadership()
	if q.Group != s.Group {
		return s
	}
	if q.Stopping {
		s.HandingOver = l == nil || p.handovers.ask(peer)
	}
	if q.Sync && l != nil {
		s.Synced = l.mark(ctx, 0)
	}
	return s
}

func (p *Replica) ask(ctx context.Context, node mesh.NodeID, q Question) (Standing, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.RequestTimeout)
	defer cancel()
	q.Group = p.cfg.Group
	s, err := p.deps.Ask(ctx, node, q)
	if err == nil && s.Group != q.Group {
		return Standing{}, errors.New("the node has no replica of this group")
	}
	return s, err
}

// followLoop lets this node vote once its log is complete (recovery.go), and ends a replica that the group has removed.
func (p *Replica) followLoop(ctx context.Context) {
	p.start(ctx)
	var synced uint64 // an entry that was committed after this replica began
	var known mesh.NodeID
	for pause, heard := time.Duration(0), time.Now(); wait.For(ctx, pause); {
		pause = p.cfg.StatusInterval
		leader := p.Leader()
		if leader != known {
			known = leader
			p.deps.Changed()
		}
		if leader != "" && leader != p.deps.Self {
			p.ledLast.Store(false)
		}
		if leader == p.deps.Self || time.Since(p.raft.LastContact()) < lastContactThreshold {
			heard = time.Now()
		}
		switch {
		case leader == p.deps.Self && p.fsm.stuck() != nil:
			_ = p.raft.Barrier(leasePoll) // A leader steps down when its log refuses an entry.
		case time.Since(heard) > stageTimeout:
			if heard = time.Now(); p.removed(ctx) {
				p.cancel(ErrRemoved)
			}
		case p.store.recovering.Load() && leader != "":
			if pause = catchUpPoll; synced == 0 {
				s, _ := p.ask(ctx, leader, Question{Sync: true})
				synced = s.Synced
			}
			has := min(appliedOf(p.deps.State).Index, p.raft.LastIndex())
			if synced != 0 && has >= synced && p.store.setRecovering(false) == nil {
				p.allowElections()
			}
		}
	}
}

// start decides whether this node may vote.
func (p *Replica) start(ctx context.Context) {
	s := p.Standing()
	switch {
	case !slices.Equal(s.Voters, []mesh.NodeID{p.deps.Self}):
		wait.For(ctx, p.cfg.HeartbeatTimeout) // Its last process may have given a leader a lease.
	case p.cfg.Seize == 0 && s.Complete && p.outdated(ctx, s):
		p.store.recovering.Store(true)
		_ = p.store.setRecovering(true) // The next start finds it out again.
	}
	if p.store.starting.Store(false); !p.store.recovering.Load() {
		p.allowElections()
	}
	p.deps.Changed()
}

// outdated reports whether a single voter, which needs nobody's vote, has returned with an older disk.
func (p *Replica) outdated(ctx context.Context, own Standing) bool {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.HeartbeatTimeout)
	defer cancel()
	return own.Last < p.cfg.Committed || slices.ContainsFunc(own.Copies, func(id mesh.NodeID) bool {
		s, err := p.ask(ctx, id, Question{})
		return err == nil && s.Last > own.Last
	})
}

func (p *Replica) allowElections() {
	c := p.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = p.cfg.HeartbeatTimeout, p.cfg.ElectionTimeout
	_ = p.raft.ReloadConfig(c) // The times are valid.
}

// removed reports whether a configuration without this node is committed.
func (p *Replica) removed(ctx context.Context) bool {
	leader := p.deps.Leader()
	if leader == "" || leader == p.deps.Self {
		return false
	}
	s, err := p.ask(ctx, leader, Question{Sync: true})
	return err == nil && s.Synced != 0 && !slices.Contains(s.Copies, p.deps.Self)
}
