package raft

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file replaces a lost leader sooner than Raft's own election, which takes a random timeout and two round trips, and more if
// candidates split the votes. A voter that has not heard its leader for Config.SuccessionAfter tells the other voters. When all live
// ones have done so, each finds the same successor, and that one asks for votes at once, as after a transfer of leadership. The
// reports take the place of the pre-vote: a leader that one voter still hears keeps its role. If a report is missing, Raft's own
// election follows. Raft alone decides who may lead.

const (
	successionPoll = 20 * time.Millisecond  // while the leader is silent
	silenceRepeat  = 100 * time.Millisecond // between two reports of a voter
	silenceValid   = 3 * silenceRepeat
)

// silence is the report of a voter that does not hear the leader of a term.
type silence struct {
	term, lastIndex uint64
	at              time.Time
}

// silences holds the latest report of each voter. It is safe for concurrent use.
type silences struct {
	mu sync.Mutex
	by map[mesh.NodeID]silence // guarded by mu
}

func (s *silences) note(from mesh.NodeID, report silence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.by == nil {
		s.by = make(map[mesh.NodeID]silence)
	}
	s.by[from] = report
}

// successor returns the one of the live voters with the longest log, or of several the first. It is empty unless they are a majority
// of all voters, and each has just reported silence in the term.
func (s *silences) successor(live []mesh.NodeID, voters int, term uint64, now time.Time) (best mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if 2*len(live) <= voters {
		return ""
	}
	for _, id := range live {
		report, ok := s.by[id]
		if !ok || report.term != term || now.Sub(report.at) > silenceValid {
			return ""
		}
		if best == "" || report.lastIndex > s.by[best].lastIndex {
			best = id
		}
	}
	return best
}

// noteSilence takes the report of another node, if that is a voter.
func (o *Ownership) noteSilence(from mesh.NodeID, m *ownershippb.Silence) {
	if r, _, err := o.running(); err == nil && slices.Contains(votersOf(r), from) {
		o.silences.note(from, silence{m.GetTerm(), m.GetLastIndex(), time.Now()})
	}
}

// successionLoop reports a silent leader, and starts an election if this node is its successor.
func (o *Ownership) successionLoop(ctx context.Context, transport *raft.NetworkTransport) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	var reports sync.WaitGroup
	defer reports.Wait()
	var reported time.Time
	for pause := o.cfg.SuccessionAfter; wait.For(ctx, pause); {
		g, led := o.own(r)
		if pause = o.cfg.SuccessionAfter; !led || r.State() != raft.Follower {
			continue
		}
		if pause -= time.Since(r.LastContact()); pause > 0 {
			continue
		}
		pause = successionPoll
		now, live := time.Now(), o.liveFollowers(g)
		if now.Sub(reported) >= silenceRepeat {
			reported = now
			m := &ownershippb.Silence{Term: g.term, LastIndex: r.LastIndex()}
			o.silences.note(o.self, silence{m.Term, m.LastIndex, now})
			for _, id := range live {
				if id != o.self {
					reports.Go(func() { o.layer.report(id, m, silenceValid) })
				}
			}
		}
		if o.silences.successor(live, len(g.voters), g.term, now) == o.self {
			o.log.Info("no voter hears the leader: this node stands for election", "node", g.leader, "term", g.term)
			transport.CloseStreams() // pooled ones may lead to a voter's process before its restart, and the request for its vote would be lost
			self := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(o.self), Addr: []byte(o.self)}
			// If this fails, Raft's own election follows.
			_ = transport.TimeoutNow(raft.ServerID(o.self), raft.ServerAddress(o.self), &raft.TimeoutNowRequest{RPCHeader: self}, &raft.TimeoutNowResponse{})
			pause = o.cfg.SuccessionAfter
		}
	}
}

// liveFollowers returns the voters that gossip knows, except the leader, sorted.
func (o *Ownership) liveFollowers(g groupInfo) []mesh.NodeID {
	members := o.deps.Members()
	return slices.DeleteFunc(slices.Clone(g.voters), func(id mesh.NodeID) bool {
		return id == g.leader || id != o.self && !slices.ContainsFunc(members, func(m mesh.NodeInfo) bool { return m.ID == id })
	})
}
