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
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// sumTimeout is for a request that may read millions of legs.
const sumTimeout = 30 * time.Second

// Timelines executes a request for the timelines of sessions, wherever the database is. It fails if the database is away.
func (d *DB) Timelines(ctx context.Context, r *session.Request) (*session.Response, error) {
	timeout := Timeout
	if r.Sum != nil {
		timeout = sumTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if len(r.Write) == 0 && d.Unplaced() && d.awaitedInterim() == "" { // Only a write founds the database.
		return new(session.Response), nil
	}
	for _, pin := range r.Pins {
		if err := d.checkInside(pin); err != nil {
			return nil, err
		}
	}
	out, err := d.bulk.Do(ctx, &bulkRequest{Project: r.Project, Timelines: r})
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, fmt.Errorf("the database has not answered in time: %w", err)
	case err != nil:
		return nil, err
	}
	return cmp.Or(out.Timelines, new(session.Response)), nil
}

func (d *DB) checkInside(pin mesh.Pin) error {
	for _, node := range d.Holders() {
		if !d.cluster.Inside(pin, node) {
			return fmt.Errorf("node %s keeps the database, and is outside the regions of a pinned room", node)
		}
	}
	return nil
}

func (d *DB) serveTimelines(ctx context.Context, r *session.Request) (*session.Response, error) {
	if d.deps.ErasedAt != nil && slices.ContainsFunc(r.Write, d.isErased) { // Its node has missed the erasure.
		r = new(*r)
		if r.Write = slices.DeleteFunc(slices.Clone(r.Write), d.isErased); len(r.Write) == 0 {
			return new(session.Response), nil
		}
	}
	if len(r.Write) > 0 {
		if err := d.checkRoomForCopies(1); err != nil {
			return nil, err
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
