package db

import (
	"context"
	"errors"
	"slices"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/audit"
)

// AuditLog takes the requests of the audit log to the database.
type AuditLog struct {
	db       *DB
	router   *Router[audit.Request, audit.Response]
	caughtUp func() bool
}

var errErasuresUnknown = errors.New("the node cannot tell yet which users were erased")

var _ audit.Database = (*AuditLog)(nil)

// NewAuditLog adds its service to the cluster. caughtUp reports whether Deps.ErasedAt knows the latest erasures.
func NewAuditLog(d *DB, caughtUp func() bool) *AuditLog {
	a := &AuditLog{db: d, caughtUp: caughtUp}
	a.router = NewRouter(d, "audit", a.serve)
	return a
}

// Do implements audit.Database.
func (a *AuditLog) Do(ctx context.Context, r *audit.Request) (*audit.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	out, err := a.router.Do(ctx, r)
	if errors.Is(err, cluster.ErrUnknown) {
		return nil, audit.ErrNoTable
	}
	return out, err
}

func (a *AuditLog) serve(ctx context.Context, r *audit.Request) (*audit.Response, error) {
	engine, err := a.db.Local(ctx)
	if err != nil {
		return nil, err
	}
	log, out := sqldb.AuditLog{Engine: engine}, new(audit.Response)
	switch {
	case len(r.Write) > 0:
		if out.Space = a.space(); out.Space != audit.SpaceNone {
			err = a.write(ctx, log, slices.Clone(r.Write))
		}
	case r.Erase != nil && r.Erase.ID == "" && (!a.caughtUp() || a.db.deps.ErasedAt == nil):
		err = errErasuresUnknown
	case r.Erase != nil:
		out.Erased, out.Rest, err = log.Erase(ctx, *r.Erase, a.db.deps.ErasedAt)
	case r.Find != nil:
		out.Page, err = log.Find(ctx, r.Find)
	case r.Expire > 0:
		err = log.Expire(ctx, a.db.now().Add(-r.Expire))
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (a *AuditLog) space() audit.Space {
	switch {
	case a.db.checkRoomForCopies(2) == nil:
		return ""
	case a.db.checkRoomForCopies(1) == nil:
		return audit.SpaceScarce
	}
	return audit.SpaceNone
}

func (a *AuditLog) write(ctx context.Context, log sqldb.AuditLog, lines []audit.Line) error {
	if !a.caughtUp() {
		return errErasuresUnknown
	}
	if erasedAt := a.db.deps.ErasedAt; erasedAt != nil {
		for i := range lines {
			lines[i].EraseEarlier(erasedAt) // Their node may have missed the erasure.
		}
	}
	return log.Write(ctx, lines)
}
