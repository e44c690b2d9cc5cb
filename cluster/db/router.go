package db

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

var limits = cluster.Limits{RequestBytes: 32 << 20, AnswerBytes: 32 << 20, Parallel: 4096}

// Router takes one user's requests to where the database is: this node with PostgreSQL, or else the host of the SQLite file.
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
}

type answer[A any] struct {
	Body    *A     `json:"database,omitempty"`
	Problem string `json:"problem,omitempty"`
	Placement
}

// NewRouter adds a service to the cluster. execute serves a request with DB.Local, and returns either a response or an error.
func NewRouter[Q, A any](d *DB, service string, execute func(context.Context, *Q) (*A, error)) *Router[Q, A] {
	r := &Router[Q, A]{db: d, execute: execute}
	r.method = cluster.NewMethod(d.cluster.Service(service, limits), "ask", 2*OpenTimeout, r.answer)
	return r
}

// Do executes a request, which must bear a repetition. It creates the database if the mesh has none.
func (r *Router[Q, A]) Do(ctx context.Context, q *Q) (*A, error) {
	d, node := r.db, r.db.self
	if !d.IsPostgres() {
		var err error
		if node, err = d.hostOrCandidate(ctx); err != nil {
			return nil, err
		}
	}
	if node == d.self {
		out, err := r.serve(ctx, q)
		if h := d.Host(); err != nil && h != "" && h != node { // This node was only the candidate.
			return r.Do(ctx, q)
		}
		return out, err
	}
	a, err := r.ask(ctx, node, q)
	if err != nil {
		return nil, fmt.Errorf("the node that keeps it: %w", err)
	}
	if a.Body != nil {
		return a.Body, nil
	}
	if h := d.Host(); h != "" && h != node { // Each such turn leads to an earlier host.
		return r.Do(ctx, q)
	}
	return nil, fmt.Errorf("on node %s: %s", node, a.Problem)
}

// ask sends a request to another node, and learns whom that takes for the host.
func (r *Router[Q, A]) ask(ctx context.Context, node mesh.NodeID, q *Q) (*answer[A], error) {
	asked := request[Q]{Body: q, Known: r.db.Placement()}
	if deadline, ok := ctx.Deadline(); ok {
		asked.WaitMs = max(1, time.Until(deadline).Milliseconds())
	}
	a, err := r.method.Call(ctx, node, &asked)
	if err == nil {
		r.db.learn(a.Placement)
	}
	return a, err
}

func (r *Router[Q, A]) answer(ctx context.Context, _ mesh.NodeID, q *request[Q]) (*answer[A], error) {
	a := new(answer[A])
	if q.Body != nil {
		// Requests that nobody waits for any more would pile up before a locked file, and keep the others out.
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(q.WaitMs)*time.Millisecond, OpenTimeout))
		defer cancel()
		r.db.learn(q.Known)
		var err error
		if a.Body, err = r.serve(ctx, q.Body); err != nil {
			a.Problem = err.Error()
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
