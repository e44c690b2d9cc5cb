package raft

import (
	"context"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// gate is what a leader's entries and snapshots pass on their way to Raft. It knows the latest snapshot.
type gate interface {
	admitEntries(ctx context.Context, req *raft.AppendEntriesRequest)
	install(ctx context.Context, rpc raft.RPC, req *raft.InstallSnapshotRequest, pass func(raft.RPC))
}

// skipCovered takes the entries out of a request that a snapshot covers.
//
// A repeated request may begin before the snapshot. Raft would refuse it for want of the preceding entry, and the
// leader would go further back for ever. What the snapshot covers is committed, and so matches the log of any later
// leader.
func skipCovered(req *raft.AppendEntriesRequest, covered uint64) {
	if covered == 0 || req.PrevLogEntry > covered {
		return
	}
	if req.PrevLogEntry+uint64(len(req.Entries)) <= covered { // It says nothing about the entries after the snapshot.
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, covered)
	}
	req.PrevLogEntry, req.PrevLogTerm = 0, 0
	req.Entries = slices.DeleteFunc(req.Entries, func(l *raft.Log) bool { return l.Index <= covered })
}

// passSnapshot gives a leader's snapshot to Raft, unless this node has all of it. It calls then before it answers.
func passSnapshot(
	ctx context.Context, r *raft.Raft, covered uint64, rpc raft.RPC, req *raft.InstallSnapshotRequest,
	pass func(raft.RPC), then func(installed bool),
) {
	if term := r.CurrentTerm(); req.LastLogIndex <= max(covered, r.CommitIndex()) {
		// Raft would go back to it, and miss the entries that follow.
		_, err := io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: term == req.Term}, err)
		return
	}
	answers, inner := make(chan raft.RPCResponse, 1), rpc
	inner.RespChan = answers
	pass(inner)
	select {
	case <-ctx.Done():
	case a := <-answers:
		res, _ := a.Response.(*raft.InstallSnapshotResponse)
		then(res != nil && res.Success)
		rpc.Respond(a.Response, a.Error)
	}
}
