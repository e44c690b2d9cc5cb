package raft

import (
	"context"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file shares the log between flows of commands, so that a flood delays only its own flow.

const (
	largeBytes   = 8 << 10 // of a command
	commandBytes = 1 << 10 // what a command counts for besides its value

	// What waits of one flow: on the leader, and in calls of one node. Each of those takes a stream.
	maxFlowWaiting = 256
	maxFlowCalls   = 128
	maxFlowBytes   = 4 << 20
)

// flow is a kind of command of one project, or a kind of record. Releases have a flow of their own, so that they never
// wait behind the writes of their project.
type flow struct {
	kind    opKind
	project mesh.Project
	name    string // of a space of the key-value store
	large   bool
}

func (c command) size() int { return commandBytes + len(c.settings) + c.write.Size() }

func (c command) large() bool { return c.size() > largeBytes }

func (c command) flow() flow {
	if c.kind == barrier.kind && c.epoch == barrier.epoch {
		return flow{}
	}
	return flow{c.kind, c.room.Project(), c.write.Space(), c.large()}
}

// fairQueue has the proposals that wait on a leader. Flows get equal bytes, by start-time fair queueing (Goyal, Vin and
// Cheng, 1996). It is safe for concurrent use.
type fairQueue struct {
	changed chan struct{} // signalled when pop may have something new

	mu       sync.Mutex
	flows    map[flow]*flowQueue // guarded by mu
	now      uint64              // guarded by mu; virtual time, in bytes
	inFlight int                 // guarded by mu; bytes of the large commands that are not committed
}

type flowQueue struct {
	waiting []proposal
	start   uint64 // virtual time of its next proposal
}

func newFairQueue() *fairQueue {
	return &fairQueue{changed: make(chan struct{}, 1), flows: map[flow]*flowQueue{}}
}

// push adds a proposal, or has its requester repeat it if too many of its flow wait.
func (q *fairQueue) push(p proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	id := p.cmd.flow()
	// Settings that their node has given up on must not overtake its later ones, which may be in the other flow.
	other := q.flows[flow{id.kind, id.project, id.name, !id.large}]
	if other != nil && id.kind == opDescribe {
		other.waiting = slices.DeleteFunc(other.waiting, func(old proposal) bool {
			return old.requester == p.requester && old.cmd.room == p.cmd.room && old.turnAway()
		})
	}
	f := q.flows[id]
	if f == nil {
		f = &flowQueue{}
		q.flows[id] = f
	}
	f.dropAbandoned()
	if len(f.waiting) == maxFlowWaiting {
		p.turnAway()
		return
	}
	f.waiting, f.start = append(f.waiting, p), max(f.start, q.now)
	wait.Wake(q.changed)
}

// turnAway has the requester repeat a proposal, and returns true.
func (p proposal) turnAway() bool {
	p.reply <- answer{code: ownershippb.Code_CODE_UNAVAILABLE}
	return true
}

func (f *flowQueue) dropAbandoned() {
	for len(f.waiting) > 0 {
		select {
		case <-f.waiting[0].abandoned:
			f.waiting = slices.Delete(f.waiting, 0, 1)
		default:
			return
		}
	}
}

// pop returns the proposal whose turn it is. That is a small one unless large is true and few large ones are in flight.
func (q *fairQueue) pop(large bool) (proposal, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	large = large && q.inFlight < maxLargeInFlight
	var next *flowQueue
	idle := q.inFlight == 0
	for id, f := range q.flows {
		f.dropAbandoned()
		idle = idle && len(f.waiting) == 0
		switch {
		case len(f.waiting) == 0 && f.start <= q.now:
			delete(q.flows, id)
		case len(f.waiting) > 0 && (large || !id.large) && (next == nil || f.start < next.start):
			next = f
		}
	}
	if idle {
		clear(q.flows)
	}
	if next == nil {
		return proposal{}, false
	}
	p := next.waiting[0]
	next.waiting = slices.Delete(next.waiting, 0, 1)
	q.now = max(q.now, next.start)
	next.start = q.now + uint64(p.cmd.size())
	return p, true
}

// begin notes that a command is in flight.
func (q *fairQueue) begin(c command) { q.count(c, c.size()) }

// end notes that a command is no longer in flight.
func (q *fairQueue) end(c command) { q.count(c, -c.size()) }

func (q *fairQueue) count(c command, bytes int) {
	if c.large() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.inFlight += bytes
		wait.Wake(q.changed)
	}
}

// enter waits until this node may call the leader with a command, so that no flow takes all streams or their bandwidth.
func (o *Ownership) enter(ctx context.Context, c command) (leave func(), err error) {
	return o.calls.Take(ctx, c.flow(), max(c.size(), maxFlowBytes/maxFlowCalls), maxFlowBytes)
}
