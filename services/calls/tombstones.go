package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
)

// Tombstones are the erasures of all projects that the deny list remembers. They have hashes in place of names, so a
// node that has missed one looks up the names that it holds. The value is immutable, and stays equal while
// Raft's records do.
type Tombstones struct {
	list   *denyView
	behind time.Duration // this machine's clock
}

// Tombstones returns those that this node knows.
func (s *Service) Tombstones() Tombstones { return Tombstones{s.db.deny.view(), s.clock.Behind()} }

// ErasedAt returns when a user was last erased, by this machine's clock. It is zero if there is no tombstone.
func (t Tombstones) ErasedAt(p mesh.Project, user string) time.Time {
	if at := t.list.entry(denylist.KeyOf(p, user)).Erased; at != 0 {
		return time.UnixMilli(at).Add(-t.behind)
	}
	return time.Time{}
}

// Digest returns a number that changes with the tombstones, and is 0 without any.
func (t Tombstones) Digest() (sum uint64) {
	for _, shard := range t.list.shards {
		for k, e := range shard.Entries {
			if e.Erased != 0 {
				sum += uint64(k) ^ uint64(e.Erased) // #nosec G115 -- only the bits matter
			}
		}
	}
	return sum
}

// CompactPending rewrites this node's file of calls that are not stored yet, without what was erased from them.
func (s *Service) CompactPending(ctx context.Context) error { return s.projects.wal.Compact(ctx) }
