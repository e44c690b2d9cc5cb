package raft

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Raft assumes that a voter never forgets what it has acknowledged. A node with an empty data folder, or a restored copy of one, may have.
// It is recovering: it takes entries from a leader, but neither votes nor stands for election, until its log has a barrier that was
// committed after its start. The state is stored with the log, so a restart does not end it.

// completeKey has the fileID of the log's file once the log is complete. So a copy of the file is not.
var completeKey = []byte("meridian-log-complete")

const (
	incomplete  = "no"      // value of completeKey
	unknownFile = "unknown" // fileID where the system offers none

	// never is the election timeout of a recovering node. Holding back its requests would not do: a log that begins with this node as
	// the only voter lets it win without any.
	never       = 10 * 365 * 24 * time.Hour
	catchUpPoll = 50 * time.Millisecond
)

var (
	errRecovering = errors.New("ownership: this node has no vote until it has caught up")
	// errRemoved ends Raft on a former voter, so that it can drop its log.
	errRemoved = errors.New("ownership: this node no longer votes")
)

// loadRecovering finds out whether the log is complete. One of an earlier release, which has no mark, counts as that.
func (s *store) loadRecovering() error {
	if !s.hasState {
		s.recovering.Store(true)
		return nil
	}
	mark, err := s.bolt.Get(completeKey)
	if errors.Is(err, errNoKey) {
		_ = s.setRecovering(false) // on a full disk, the next start marks it
		return nil
	}
	s.recovering.Store(string(mark) != fileID(s.bolt.path))
	return err
}

func (s *store) setRecovering(recovering bool) error {
	err := s.guarded.write(func() error { // The file is not replaced meanwhile.
		if recovering {
			return s.bolt.Set(completeKey, []byte(incomplete))
		}
		return s.bolt.Set(completeKey, []byte(fileID(s.bolt.path)))
	})
	if err != nil {
		return s.explain(s.bolt.path, err)
	}
	s.recovering.Store(recovering)
	return nil
}

// abstains reports whether this node takes no part in elections.
func (s *store) abstains() bool { return s.recovering.Load() || s.starting.Load() }

// endRecovery lets this node vote and stand for election.
func (o *Ownership) endRecovery(r *raft.Raft) error {
	if err := o.store.setRecovering(false); err != nil {
		return err
	}
	c := r.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = o.cfg.HeartbeatTimeout, o.cfg.ElectionTimeout
	return r.ReloadConfig(c)
}

// catchUpLoop catches up with each group that this node joins, and ends its recovery. It returns errRemoved when the node has a log but
// no seat.
func (o *Ownership) catchUpLoop(ctx context.Context, r *raft.Raft) error {
	var first answer     // to the first barrier of this Raft instance in the present group
	seated := time.Now() // when this node last seemed to have a seat
	for pause := time.Duration(0); wait.For(ctx, pause); {
		if pause = o.cfg.StatusInterval; first.index == 0 || first.cluster != o.clusterID() || !o.CaughtUp() {
			if pause = catchUpPoll; o.group(r).leader != "" {
				first = o.trySync(ctx)
			}
			continue
		}
		if o.store.recovering.Load() && o.fsm.index() >= first.index && o.endRecovery(r) == nil {
			o.log.Info("this node has caught up with the log, and may vote", "index", first.index)
		}
		if !o.seemsRemoved(r) {
			seated = time.Now()
		} else if time.Since(seated) > o.silence() && o.confirmRemoval(ctx) && o.seemsRemoved(r) && o.store.setRecovering(true) == nil {
			o.log.Info("this node no longer votes: it drops its log and watches a voter")
			return o.restart(o.clusterID(), errRemoved)
		}
	}
	return nil
}

// trySync returns the answer to a barrier, or the zero answer.
func (o *Ownership) trySync(ctx context.Context) answer {
	ctx, cancel := context.WithTimeout(ctx, 2*o.cfg.RequestTimeout)
	defer cancel()
	a, err := o.sync(ctx)
	if err != nil {
		return answer{}
	}
	return a
}

// seemsRemoved reports whether this node has a log, and the group has a leader that neither counts it as a voter nor sends it entries.
func (o *Ownership) seemsRemoved(r *raft.Raft) bool {
	if r.LastIndex() == 0 || time.Since(r.LastContact()) < o.silence() {
		return false
	}
	g := o.group(r)
	return g.leader != "" && !slices.Contains(g.voters, o.self)
}

// confirmRemoval reports whether a configuration without this node is committed. The one that the leader names with a barrier may not be
// yet, but the next barrier of the same term commits it.
func (o *Ownership) confirmRemoval(ctx context.Context) bool {
	without := func(g groupInfo) bool { return g.leader != "" && !slices.Contains(g.voters, o.self) }
	first, second := o.trySync(ctx).group, o.trySync(ctx).group
	return without(first) && without(second) && first.term == second.term
}

// Consumer implements raft.Transport.
func (t raftTransport) Consumer() <-chan raft.RPC { return t.requests }

// screenLoop passes the requests of other nodes to Raft, except those of elections while this node is recovering.
// Entries and snapshots go through the gate.
func (t raftTransport) screenLoop(ctx context.Context, r *raft.Raft, c gate) {
	pass := func(rpc raft.RPC) {
		select {
		case t.requests <- rpc:
		case <-ctx.Done():
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case rpc := <-t.NetworkTransport.Consumer():
			switch req := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				c.admitEntries(ctx, req)
				pass(rpc)
			case *raft.InstallSnapshotRequest:
				c.install(ctx, rpc, req, pass)
			default:
				if !t.store.abstains() || !abstain(rpc) {
					t.vouch(r, rpc)
					pass(rpc)
				}
			}
		}
	}
}

// vouch lets a candidate with a more recent log pass for a voter. hashicorp/raft v1.7.3 refuses one that does not vote in this node's
// configuration, contrary to Raft §4.1, so a voter that has missed a promotion could block all elections. Only that check reads the
// request's ID: the vote goes to its address.
func (t raftTransport) vouch(r *raft.Raft, rpc raft.RPC) {
	var header *raft.RPCHeader
	var end position
	switch req := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		header, end = &req.RPCHeader, position{req.LastLogTerm, req.LastLogIndex}
	case *raft.RequestVoteRequest:
		header, end = &req.RPCHeader, position{req.LastLogTerm, req.LastLogIndex}
	default:
		return
	}
	if voters := votersOf(r); len(voters) > 0 && end.after(t.store.end(r)) {
		header.ID = []byte(voters[0])
	}
}

// abstain refuses a request that belongs to an election, and reports whether it was one.
func abstain(rpc raft.RPC) bool {
	switch rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		rpc.Respond(&raft.RequestPreVoteResponse{}, nil)
	case *raft.RequestVoteRequest:
		rpc.Respond(&raft.RequestVoteResponse{}, nil)
	case *raft.TimeoutNowRequest:
		rpc.Respond(&raft.TimeoutNowResponse{}, errRecovering)
	default:
		return false
	}
	return true
}
