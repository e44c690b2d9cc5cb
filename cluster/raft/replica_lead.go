package raft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	// MaxAppended is how many commands a Leadership may have whose done was not called. More could fill the queue
	// before the state, and then Raft would wait for whoever waits for it.
	MaxAppended = 100

	leasePoll = 10 * time.Millisecond
)

// ErrNotLeader means that this node does not lead its replicas, or has ceased to. A command may yet be committed.
var ErrNotLeader = errors.New("this node is not the leader")

// Leadership is a time in which this node leads, its state has all that was committed before, and none of its
// commands has failed.
type Leadership struct {
	p        *Replica
	id, term uint64
	ctx      context.Context //nolint:containedctx // ends with the leadership
	end      context.CancelFunc

	mu       sync.Mutex
	commands uint64         // guarded by mu
	waiting  sync.WaitGroup // for commits; it grows only while mu is held and ctx lasts
}

// Leadership returns nil unless this node leads.
func (p *Replica) Leadership() *Leadership {
	if l := p.leadership.Load(); l != nil && l.ctx.Err() == nil && p.raft.State() == raft.Leader {
		return l
	}
	return nil
}

// leadLoop begins a Leadership whenever this node leads and has none.
func (p *Replica) leadLoop(ctx context.Context) {
	for ctx.Err() == nil {
		if p.raft.State() == raft.Leader {
			p.lead(ctx)
			wait.For(ctx, leasePoll)
			continue
		}
		select {
		case <-ctx.Done():
		case <-p.raft.LeaderCh():
		}
	}
}

func (p *Replica) lead(ctx context.Context) {
	l := &Leadership{p: p, id: rand.Uint64(), term: p.raft.CurrentTerm()} // #nosec G404 -- it is no secret
	l.ctx, l.end = context.WithCancel(ctx)
	defer l.end()
	if _, err := outcomeOf(p.raft.Apply(encodeEntry(entryBegin, l.id, 0, nil), 0)); err != nil {
		return
	}
	p.ledLast.Store(true)
	p.leadership.Store(l)
	p.deps.Changed()
	wait.Wake(p.handovers.wake)
	for l.ctx.Err() == nil && p.raft.State() == raft.Leader && p.raft.CurrentTerm() == l.term {
		select {
		case <-l.ctx.Done():
		case <-p.raft.LeaderCh():
		}
	}
	l.mu.Lock()
	l.end()
	l.mu.Unlock()
	p.deps.Changed()
	l.waiting.Wait()
}

// outcomeOf waits until an entry is applied.
func outcomeOf(f raft.ApplyFuture) (any, error) {
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	if r, ok := f.Response().(failed); ok {
		return nil, r.err
	}
	return f.Response(), nil
}

// Append adds a command to the log, after those of earlier calls. It is executed only if all of those are. done gets
// the result of State.Apply once a majority has the command, in a goroutine of its own.
func (l *Leadership) Append(command []byte, done func(result any, err error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return ErrNotLeader
	}
	l.commands++
	future := l.p.raft.Apply(encodeEntry(entryCommand, l.id, l.commands, command), 0)
	l.waiting.Go(func() {
		result, err := outcomeOf(future)
		if err != nil {
			l.end()
		}
		done(result, err)
	})
	return nil
}

// Confirm returns nil if no other node has become the leader before the call. As a rule it waits for nothing.
func (l *Leadership) Confirm(ctx context.Context) error {
	for l.p.Leadership() == l {
		if l.leased() {
			return nil
		}
		if err := wait.Sleep(ctx, leasePoll); err != nil {
			return err
		}
	}
	return ErrNotLeader
}

// leased reports whether a majority has accepted this leader within its lease (Raft §6.4.1). A follower gives no vote
// for HeartbeatTimeout after that, also if it restarts, except in a transfer of the leadership.
func (l *Leadership) leased() bool {
	p := l.p
	if at := p.transferAt.Load(); at != nil && time.Since(*at) < 2*p.cfg.ElectionTimeout {
		return false
	}
	since, voters, following := time.Now().Add(-p.cfg.HeartbeatTimeout*9/10), votersOf(p.raft), 0
	for _, id := range voters {
		if id == p.deps.Self || p.progress.follows(id, l.term, since) {
			following++
		}
	}
	return 2*following > len(voters)
}
