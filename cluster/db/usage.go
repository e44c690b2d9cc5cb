package db

import (
	"context"
	"errors"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
)

// ErrUnconfirmed means that a node of release 0.4 has executed a request, but could not confirm that in Raft.
var ErrUnconfirmed = errors.New("the request is not confirmed, because the mesh has no quorum or the database takes no writes")

// Usage executes a request for the usage of projects, wherever the database is. It creates the database if the mesh has none.
// Errors: ErrUnconfirmed, and those of a database that is away.
func (d *DB) Usage(ctx context.Context, r *sqldb.UsageRequest) (*sqldb.UsageResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	out, err := d.bulk.Do(ctx, &bulkRequest{Usage: r})
	if err != nil {
		return nil, err
	}
	if out.Unconfirmed {
		return nil, ErrUnconfirmed
	}
	return out.Usage, nil
}

func (d *DB) serveUsage(ctx context.Context, r *sqldb.UsageRequest) (*bulkResponse, error) {
	engine, err := d.Local(ctx)
	if err != nil {
		return nil, err
	}
	out, err := sqldb.Usage(ctx, engine, r)
	if err != nil {
		return nil, err
	}
	return &bulkResponse{Usage: out}, nil
}
