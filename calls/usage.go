package calls

import (
	"context"
	"fmt"

	"github.com/meridian-sfu/meridian/calls/store"
)

// HasDatabase reports whether the mesh has a database, or has had one. Without one, Usage makes a node its keeper.
func (s *Service) HasDatabase() bool { return !s.db.unplaced() }

// Usage executes a request for the usage of projects, wherever the database is. It fails if the database is away, or is kept by a node that knows
// no usage. No ring waits for this, so its outcome is not noted as the state of the database.
func (s *Service) Usage(ctx context.Context, r *store.UsageRequest) (*store.UsageResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	if node := s.databaseState().Node; node == "" || !s.previous.has(node) { // That release would ignore the request, and report a success.
		out, err := s.db.route(ctx, &store.Request{Usage: r})
		if err != nil {
			return nil, err
		}
		if out.Usage != nil {
			return out.Usage, nil
		}
	}
	return nil, fmt.Errorf("node %s keeps the database, and its release stores no usage: upgrade node %[1]s", s.databaseState().Node)
}
