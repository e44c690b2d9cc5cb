package bridge

import (
	"context"

	"github.com/meridian-sfu/meridian/cluster/raft"
)

// Records adapts Raft's records to revocation.Table and ingress.Table.
type Records struct{ table recordTable }

// NewRecords creates the bridge.
func NewRecords(group *raft.Ownership) Records { return Records{group} }

// recordTable is what Records needs of a *raft.Ownership.
type recordTable interface {
	CaughtUp() bool
	Sync(ctx context.Context) error
	Update(ctx context.Context, key string, change func(string) (string, error)) error
	Records() (all []raft.Record, known bool, changed <-chan struct{})
}

// Update implements revocation.Table.
func (r Records) Update(ctx context.Context, key string, change func(string) (string, error)) error {
	return r.table.Update(ctx, key, change)
}

// Read implements revocation.Table.
func (r Records) Read(each func(key, data string)) (caughtUp bool, changed <-chan struct{}) {
	// The channel has to predate CaughtUp, whose change it reports, and the records have to follow it.
	_, _, changed = r.table.Records()
	caughtUp = r.table.CaughtUp()
	all, _, _ := r.table.Records()
	for _, record := range all {
		each(record.Key, record.Data)
	}
	return caughtUp, changed
}

// Sync implements ingress.Table.
func (r Records) Sync(ctx context.Context) error { return r.table.Sync(ctx) }
