package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// sumTimeout is for a request that may read millions of legs.
const sumTimeout = 30 * time.Second

// TimelinesNode returns the node that gets the next request of Timelines. It is empty with PostgreSQL.
func (d *DB) TimelinesNode() mesh.NodeID {
	if d.IsPostgres() {
		return ""
	}
	if node := d.Host(); node != "" {
		return node
	}
	if node := d.presentInterim(); node != "" {
		return node
	}
	return d.firstMember()
}

// Timelines executes a request for the timelines of sessions, wherever the database is. It fails if the database is away.
func (d *DB) Timelines(ctx context.Context, r *session.Request) (*session.Response, error) {
	timeout := Timeout
	if r.Sum != nil {
		timeout = sumTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	node := d.TimelinesNode()
	out, err := d.timelinesOn(ctx, node, r)
	if learned := d.TimelinesNode(); err != nil && learned != node {
		out, err = d.timelinesOn(ctx, learned, r)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("the database has not answered in time: %w", err)
	}
	return out, err
}

func (d *DB) timelinesOn(ctx context.Context, node mesh.NodeID, r *session.Request) (*session.Response, error) {
	if node != "" && slices.ContainsFunc(r.Pins, func(pin mesh.Pin) bool { return !d.cluster.Inside(pin, node) }) {
		return nil, fmt.Errorf("node %s keeps the database, and is outside the regions of a pinned room", node)
	}
	if cmp.Or(node, d.self) == d.self {
		return d.serveTimelines(ctx, r)
	}
	a, err := d.bulk.ask(ctx, node, &bulkRequest{Project: r.Project, Timelines: r})
	switch {
	case err != nil:
		return nil, fmt.Errorf("node %s keeps the database: %w", node, err)
	case a.Body == nil || a.Body.Timelines == nil:
		return nil, fmt.Errorf("on node %s: %s", node, a.Problem)
	}
	return a.Body.Timelines, nil
}

func (d *DB) serveTimelines(ctx context.Context, r *session.Request) (*session.Response, error) {
	if d.deps.ErasedAt != nil && slices.ContainsFunc(r.Write, d.isErased) { // Its node has missed the erasure.
		r = new(*r)
		if r.Write = slices.DeleteFunc(slices.Clone(r.Write), d.isErased); len(r.Write) == 0 {
			return new(session.Response), nil
		}
	}
	if len(r.Write) > 0 && !d.IsPostgres() {
		// Timelines must not take the space that Raft, recordings and calls need.
		if err := disk.CheckRoom(d.cfg.Dir, 0); err != nil {
			return nil, err
		}
	}
	if d.Unplaced() {
		// The mesh may get its database meanwhile.
		if out, err := d.serveInterim(ctx, r); err == nil || d.Unplaced() {
			return out, err
		}
	}
	engine, err := d.Local(ctx)
	if err != nil {
		return nil, err
	}
	return sqldb.Scope{Engine: engine, Project: r.Project}.Timelines(ctx, r)
}

// isErased reports whether the person of a leg was erased after it began.
func (d *DB) isErased(p session.Part) bool {
	people := []string{p.User, string(p.Identity)}
	if i := strings.LastIndex(string(p.Identity), "#"); i >= 0 && p.Call != "" && p.User == "" { // a device in a call
		people = append(people, string(p.Identity[:i]))
	}
	return slices.ContainsFunc(people, func(id string) bool {
		return id != "" && p.Began.Before(d.deps.ErasedAt(p.Room.Project(), id))
	})
}
