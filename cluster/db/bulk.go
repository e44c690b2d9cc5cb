package db

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// bulkService carries timelines and usage, so that their long messages delay no ring.
const bulkService = "calls.sessions"

// bulkRequest has Timelines or Usage.
type bulkRequest struct {
	Now       time.Time           `json:"now"`               // always zero
	Project   mesh.Project        `json:"project,omitempty"` // that of Timelines
	Timelines *session.Request    `json:"sessions,omitempty"`
	Usage     *sqldb.UsageRequest `json:"usage,omitempty"`
}

type bulkResponse struct {
	Unconfirmed bool                 `json:"unconfirmed,omitzero"` // see ErrUnconfirmed
	Timelines   *session.Response    `json:"sessions,omitempty"`
	Usage       *sqldb.UsageResponse `json:"usage,omitempty"`
}

func (d *DB) serveBulk(ctx context.Context, r *bulkRequest) (*bulkResponse, error) {
	switch {
	case r.Usage != nil:
		return d.serveUsage(ctx, r.Usage)
	case r.Timelines == nil:
		return new(bulkResponse), nil
	case r.Timelines.Project != r.Project:
		return nil, errors.New("a request and its timelines name different projects")
	}
	out, err := d.serveTimelines(ctx, r.Timelines)
	if err != nil {
		return nil, err
	}
	return &bulkResponse{Timelines: out}, nil
}
