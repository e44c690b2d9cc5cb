package raft

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

const (
	// maxInFlight limits the commands in the log that are not committed yet. commitBound depends on it.
	maxInFlight    = 256
	enqueueTimeout = time.Second
	barrierTimeout = 2 * time.Second

	// Large commands wait while so many bytes of them are not committed, because a small one cannot overtake those.
	maxLargeInFlight = 2 << 20
	// While a server is more than maxLagBytes behind, large commands get laggingRate bytes a second, so that it
	// catches up.
	maxLagBytes = 4 << 20
	laggingRate = 1 << 20
)

// proposal is a command to be written to the log.
type proposal struct {
	cmd       command
	requester mesh.NodeID     // verified by its certificate
	reply     chan<- answer   // capacity 1
	abandoned <-chan struct{} // closed when nobody waits for the reply
}

// committing is a command in the log that waits for a majority.
type committing struct {
	cmd    command
	growth load // reserved for its project
	future raft.ApplyFuture
	reply  chan<- answer
}

// answer is the result of a command, executed here or on the leader.
type answer struct {
	code     ownershippb.Code
	entry    Entry
	existing bool
	index    uint64
	leader   mesh.NodeID // the leader, if known; with CODE_NOT_LEADER
	cluster  string      // the group that index refers to
	group    groupInfo   // according to the node that answered, unless that is this one
}

// submit executes a command for requester, if this node is the leader. It returns when the command is committed or rejected, or
// when ctx ends.
func (o *Ownership) submit(ctx context.Context, requester mesh.NodeID, c command) (answer, error) {
	r, loops, err := o.running()
	if err != nil {
		return answer{}, err
	}
	if err := c.validate(); err != nil {
		return answer{}, err
	}
	if r.State() != raft.Leader || o.isFounding() {
		return answer{code: ownershippb.Code_CODE_NOT_LEADER, leader: o.group(r).leader}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, o.cfg.RequestTimeout) // Then the requester repeats it.
	defer cancel()
	reply := make(chan answer, 1)
	o.mu.Lock()
	queue := o.queue
	o.mu.Unlock()
	queue.push(proposal{cmd: c, requester: requester, reply: reply, abandoned: ctx.Done()})
	select {
	case a := <-reply:
		return a, nil
	case <-ctx.Done():
		return answer{}, ctx.Err()
	case <-loops.Done():
		return answer{}, o.ended()
	}
}

// ended returns why the current Raft instance has ended: ErrClosed unless another one follows.
func (o *Ownership) ended() error {
	if _, _, err := o.running(); err != nil {
		return err
	}
	return errGivesWay
}

// proposeLoop writes commands to the log one by one, without waiting for their commits. It stops while compaction lags.
func (o *Ownership) proposeLoop(ctx context.Context, r *raft.Raft, c *compactor) {
	var paced time.Time // until when the latest large command has used up laggingRate
	for c.awaitRoom(ctx, 0) {
		held := time.Now().Before(paced) && o.store.bolt.bytesBetween(o.progress.slowest(), r.LastIndex()) > maxLagBytes
		p, ok := o.queue.pop(!held)
		if !ok {
			var retry <-chan time.Time
			if held {
				retry = time.After(holdPoll)
			}
			select {
			case <-o.queue.changed:
			case <-retry:
			case <-ctx.Done():
			}
			continue
		}
		entry, ok := o.propose(r, p)
		if !ok {
			continue
		}
		if p.cmd.large() {
			paced = time.Now().Add(time.Duration(p.cmd.size()) * time.Second / laggingRate)
		}
		select {
		case o.committed <- entry:
		case <-ctx.Done():
		}
	}
}

// propose passes a command to Raft, or answers it with a refusal and returns false.
func (o *Ownership) propose(r *raft.Raft, p proposal) (committing, bool) {
	refuse := func(result string, a answer) (committing, bool) {
		o.m.commands.WithLabelValues(p.cmd.kind.String(), result).Inc()
		p.reply <- a
		return committing{}, false
	}
	if p.cmd.kind == opReassign && !o.mayReassign(r, p) {
		entry, _ := o.fsm.lookup(p.cmd)
		return refuse(resultOwnerAlive, answer{code: ownershippb.Code_CODE_OWNER_ALIVE, entry: entry})
	}
	b, err := encodeCommand(p.cmd)
	if err != nil {
		return refuse(outcomeInvalid.String(), answer{code: ownershippb.Code_CODE_INVALID})
	}
	growth, err := o.fsm.reserve(p.cmd, o.multiTenant())
	if errors.Is(err, kv.ErrInvalid) {
		return refuse(outcomeInvalid.String(), answer{code: ownershippb.Code_CODE_INVALID})
	} else if err != nil {
		return refuse(outcomeFull.String(), answer{code: ownershippb.Code_CODE_TABLE_FULL})
	}
	o.queue.begin(p.cmd)
	return committing{cmd: p.cmd, growth: growth, future: r.Apply(b, enqueueTimeout), reply: p.reply}, true
}

// mayReassign reports whether a room may be taken from its owner: the owner itself asks, or this leader considers it gone. The
// owner at a given epoch never changes, so any entry with that epoch in the table is sufficient. Stale requests are rejected by the
// table.
func (o *Ownership) mayReassign(r *raft.Raft, p proposal) bool {
	entry, ok := o.fsm.lookup(p.cmd)
	if !ok || entry.Epoch != p.cmd.epoch {
		// A new leader may have the entry in its log, but not yet in its table.
		if r.Barrier(barrierTimeout).Error() != nil {
			return true // no longer the leader: writing to the log will fail
		}
		entry, ok = o.fsm.lookup(p.cmd)
	}
	if !ok || entry.Epoch != p.cmd.epoch {
		return true
	}
	return entry.Owner == p.requester || !o.deps.Alive(entry.Owner)
}

// commitLoop waits for commands in log order and answers them.
func (o *Ownership) commitLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-o.committed:
			a := o.finish(c) // returns when Raft commits, loses its lease or shuts down
			o.fsm.unreserve(c.cmd, c.growth)
			o.queue.end(c.cmd)
			c.reply <- a
			o.spread()
		}
	}
}

func (o *Ownership) finish(c committing) answer {
	kind := c.cmd.kind.String()
	err := c.future.Error()
	res, ok := c.future.Response().(result)
	if err != nil || !ok {
		o.m.commands.WithLabelValues(kind, resultUnavailable).Inc()
		a := answer{code: ownershippb.Code_CODE_UNAVAILABLE}
		if errors.Is(err, raft.ErrNotLeader) {
			a.code = ownershippb.Code_CODE_NOT_LEADER
		}
		return a
	}
	o.m.commands.WithLabelValues(kind, res.outcome.String()).Inc()
	a := answer{entry: res.entry, index: res.index, cluster: o.clusterID(), code: ownershippb.Code_CODE_INVALID}
	switch res.outcome {
	case outcomeOK:
		a.code = ownershippb.Code_CODE_OK
	case outcomeExisting:
		a.code, a.existing = ownershippb.Code_CODE_OK, true
	case outcomeStale:
		a.code = ownershippb.Code_CODE_STALE_EPOCH
	case outcomeFull:
		a.code = ownershippb.Code_CODE_TABLE_FULL
	case outcomeSpent:
		a.code = ownershippb.Code_CODE_TOKEN_SPENT
	case outcomeInvalid:
	}
	return a
}
