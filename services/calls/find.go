package calls

import (
	"context"
	"time"
	"uuid"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file finds a call that this node does not have, by its ID.

const (
	findTimeout = 3 * time.Second // longer than it takes to notice that a node is gone
	findRetry   = 100 * time.Millisecond
)

// find makes this node follow a call, if it exists. It reports false if it has found none and cannot rule out that there is one.
//
// The primary of the ID may lack a call while calls move to their new shard nodes, and is then asked again. If patient
// is set, that also holds for a call that may have just started, and on a node that has not joined its mesh yet; and
// the next shard node is asked too.
func (rp *replicator) find(ctx context.Context, id string, patient bool) (sure bool) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	for !rp.knows(id) {
		settled := rp.isSettled(id, patient)
		found, err := rp.records.Find(ctx, id)
		if patient && err == nil && len(found) == 0 {
			found, _ = rp.records.Search(ctx, id) // The shard node has answered, and no other node has to.
		}
		rp.mu.Lock()
		for _, v := range found {
			rp.takeLocked(rp.cluster.Homes(id, 1)[0], v)
		}
		rp.mu.Unlock()
		if len(found) > 0 || err == nil && settled && rp.isSettled(id, patient) {
			break
		}
		if !wait.For(ctx, findRetry) {
			return false
		}
	}
	return true
}

func (rp *replicator) knows(id string) bool {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	return rp.board.calls[id] != nil
}

// isSettled reports whether the primary of an ID has had the time to get its call.
func (rp *replicator) isSettled(id string, patient bool) bool {
	if patient && (rp.isYoung(id) || !rp.joined()) {
		return false
	}
	rp.mu.Lock()
	defer rp.mu.Unlock()
	return !rp.messenger.movesLocked(id)
}

// isYoung reports whether an ID was made so recently that the first version of its call may still be on its way.
func (rp *replicator) isYoung(id string) bool { return rp.startedWithin(id, settleAfter) }

func (rp *replicator) startedWithin(id string, d time.Duration) bool {
	parsed, err := uuid.Parse(id)
	return err == nil && rp.clock.Now().Sub(timeOf(parsed)).Abs() < d
}

// catchUp makes sure that this node has the latest version of a call, unless done returns true for an earlier one. A token or a push can be faster
// than the version that it follows from. It calls done last with what this node knows in the end, and reports false if that may be outdated.
func (dc *decider) catchUp(ctx context.Context, id string, patient bool, done func() bool) (sure bool) {
	if done() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	if sure = dc.replicas.find(ctx, id, patient); done() || !dc.replicas.knows(id) {
		return sure
	}
	_, err := dc.decide(ctx, command{Call: id, Verb: read})
	return done() || err == nil
}

// awaitInvitation reports whether a call is in the memory of the mesh and has a user. sure is false if other nodes may know better.
func (dc *decider) awaitInvitation(ctx context.Context, id, user string) (invited, sure bool) {
	sure = dc.catchUp(ctx, id, true, func() bool {
		dc.mu.Lock()
		defer dc.mu.Unlock()
		invited = dc.board.calls[id] != nil && dc.board.calls[id].record.Of(user) != nil
		return invited
	})
	return invited, sure
}

// latestOf returns a call from the database as it is now. It fails if the call had not ended there, and its nodes cannot be asked.
func (rp *replicator) latestOf(ctx context.Context, stored *call.Record) (*call.Record, error) {
	if stored.State == call.Ended {
		return stored, nil
	}
	sure := rp.find(ctx, stored.ID, true)
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if e := rp.board.calls[stored.ID]; e != nil {
		return e.record, nil
	} else if !sure {
		return nil, errUndecided
	}
	ended(stored)
	return stored, nil
}
