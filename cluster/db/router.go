package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// failoverTime is how long a request looks for a leader.
const failoverTime = 4 * time.Second

var limits = cluster.Limits{RequestBytes: 32 << 20, AnswerBytes: 32 << 20, Parallel: 4096}

// Router takes one user's requests to where the database is: this node with PostgreSQL, or else the leader.
type Router[Q, A any] struct {
	db      *DB
	method  *cluster.Method[request[Q], answer[A]]
	execute func(context.Context, *Q) (*A, error)
}

// request and answer are JSON between nodes: fields may be added, but not changed.
type request[Q any] struct {
	Body   *Q        `json:"database,omitempty"`
	Known  Placement `json:"known,omitzero"`    // for a receiver that has lost its disk, and is in a Raft group of its own
	WaitMs int64     `json:"wait_ms,omitempty"` // the sender's timeout; 0 if unknown
	Seeks  bool      `json:"seeks,omitzero"`    // the sender looks for the leader itself, which release 0.4 does not
}

type answer[A any] struct {
	Body      *A     `json:"database,omitempty"`
	Problem   string `json:"problem,omitempty"`
	Elsewhere bool   `json:"elsewhere,omitzero"` // another node may lead, or this one soon
	Placement
}

// NewRouter adds a service to the cluster. execute serves a request with DB.Local, and returns either a response or an error.
func NewRouter[Q, A any](d *DB, service string, execute func(context.Context, *Q) (*A, error)) *Router[Q, A] {
	r := &Router[Q, A]{db: d, execute: execute}
	r.method = cluster.NewMethod(d.cluster.Service(d.cfg.named(service), limits), "ask", 2*OpenTimeout, r.answer)
	return r
}

// elsewhere reports whether a request that has failed may succeed soon, on this node or another.
func elsewhere(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, errNotCaughtUp) || errors.Is(err, cluster.ErrDown)
}

// tells ranks errors by what they say of the cause: a node is silent, it does not lead, or more.
func tells(err error) int {
	switch {
	case errors.Is(err, cluster.ErrDown):
		return 0
	case strings.HasSuffix(err.Error(), raft.ErrNotLeader.Error()): // Another node's error arrives as text.
		return 1
	}
	return 2
}

// Do executes a request, which must bear a repetition. It founds the database if the mesh has none.
func (r *Router[Q, A]) Do(ctx context.Context, q *Q) (*A, error) {
	d := r.db
	if d.IsPostgres() {
		return r.serve(ctx, q)
	}
	if d.Host() == "" {
		if err := d.awaitCaughtUp(ctx); err != nil {
			return nil, err
		}
	}
	first := d.hostOrFounder()
	if first == "" {
		return nil, fmt.Errorf("no node of its regions (%s) answers", d.cfg.Regions)
	}
	var until time.Time
	var told error // the latest of those that tell most
	for node, attempt := first, 0; ; attempt++ {
		out, again, err := r.ask(ctx, node, q)
		if err == nil {
			return out, nil
		}
		if told == nil || tells(err) >= max(tells(told), 1) && ctx.Err() == nil {
			told = err
		}
		if attempt == 0 {
			until = time.Now().Add(failoverTime)
		}
		next, voters := d.hostOrFounder(), d.Status().Voters
		live := slices.DeleteFunc(slices.Clone(voters), func(id mesh.NodeID) bool { return !d.answers(id) })
		switch {
		case time.Now().After(until) || ctx.Err() != nil || next == "":
			return nil, told
		case next != first:
			node, first = next, next
		case !again || len(voters) > 0 && 2*len(live) <= len(voters) && (attempt > 0 || len(live) == 0):
			return nil, told
		case len(live) > 0 && 2*len(live) <= len(voters): // One of those that are left can say what to do.
			node = live[0]
		case !wait.For(ctx, pollInterval):
			return nil, told
		case len(live) > 0:
			node = live[attempt%len(live)]
		}
	}
}

// ask sends a request to a node, and learns whom that takes for the leader. again is as for elsewhere.
func (r *Router[Q, A]) ask(ctx context.Context, node mesh.NodeID, q *Q) (out *A, again bool, err error) {
	if node == r.db.self {
		out, err = r.serve(ctx, q)
		return out, elsewhere(err), err
	}
	asked := request[Q]{Body: q, Known: r.db.Placement(), Seeks: true}
	if deadline, ok := ctx.Deadline(); ok {
		asked.WaitMs = max(1, time.Until(deadline).Milliseconds())
	}
	a, err := r.method.Call(ctx, node, &asked)
	if err != nil {
		return nil, elsewhere(err), fmt.Errorf("the node that keeps it: %w", err)
	}
	if r.db.learn(a.Placement); a.Body == nil {
		return nil, a.Elsewhere, fmt.Errorf("on node %s: %s", node, a.Problem)
	}
	return a.Body, false, nil
}

func (r *Router[Q, A]) answer(ctx context.Context, _ mesh.NodeID, q *request[Q]) (*answer[A], error) {
	a := new(answer[A])
	if q.Body != nil {
		// Requests that nobody waits for any more would pile up before a locked file, and keep the others out.
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(q.WaitMs)*time.Millisecond, OpenTimeout))
		defer cancel()
		r.db.learn(q.Known)
		serve := r.serve
		if !q.Seeks {
			serve = r.Do
		}
		var err error
		if a.Body, err = serve(ctx, q.Body); err != nil {
			a.Body, a.Problem, a.Elsewhere = nil, err.Error(), elsewhere(err)
		}
	}
	a.Placement = r.db.Placement()
	return a, nil
}

func (r *Router[Q, A]) serve(ctx context.Context, q *Q) (*A, error) {
	ctx, cancel := context.WithTimeout(ctx, OpenTimeout)
	defer cancel()
	return r.execute(ctx, q)
}
