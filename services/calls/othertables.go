package calls

import (
	"context"
	"errors"
	"io"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file gives programs outside this module the database's other tables. A node uses package db itself.

// HasDatabase reports whether the mesh has a database, or has had one. Without one, Usage makes a node its host.
func (s *Service) HasDatabase() bool { return !s.db.Unplaced() }

// Usage executes a request for the usage of projects, wherever the database is. It fails if the database is away.
func (s *Service) Usage(ctx context.Context, r *store.UsageRequest) (*store.UsageResponse, error) {
	out, err := s.db.Usage(ctx, r)
	if errors.Is(err, db.ErrUnconfirmed) {
		err = errNoQuorum
	}
	return out, err
}

// SessionsNode returns the node that gets the next request of Sessions. It is empty with PostgreSQL.
func (s *Service) SessionsNode() mesh.NodeID {
	return s.db.TimelinesNode()
}

// Sessions executes a request for the timelines of sessions, wherever the database is. It fails if the database is away.
func (s *Service) Sessions(ctx context.Context, r *timeline.Request) (*timeline.Response, error) {
	return s.db.Timelines(ctx, r)
}

// DumpDatabase writes all rows of the database as they were at one moment. With SQLite, only the node that keeps the file can do that.
func (s *Service) DumpDatabase(ctx context.Context, w io.Writer) (store.Summary, error) {
	return s.db.Dump(ctx, w)
}
