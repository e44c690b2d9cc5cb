package calls

import (
	"context"

	"github.com/meridian-sfu/meridian/calls/store"
)

// HasDatabase reports whether the mesh has a database, or has had one. Without one, Usage makes a node its keeper.
func (s *Service) HasDatabase() bool { return !s.db.unplaced() }

// Usage executes a request for the usage of projects, wherever the database is. It fails if the database is away. No ring waits for this, so its
// outcome is not noted as the state of the database.
func (s *Service) Usage(ctx context.Context, r *store.UsageRequest) (*store.UsageResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	out, err := s.db.route(ctx, &store.Request{Usage: r})
	if err != nil {
		return nil, err
	}
	if out.Unconfirmed {
		return nil, errNoQuorum
	}
	return out.Usage, nil
}
