package bridge

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Each of the latest deleted rooms has a tombstone in the key-value store: a record whose key is a hash of the room's
// ID, and whose version is its index in the log.
const (
	tombstonePrefix = "deleted/"
	droppedKey      = tombstonePrefix + "dropped" // has the version of the latest tombstone that was dropped

	keptTombstones = 65536
	dropTogether   = 4096
)

// tombstones is the part of Owners that knows deleted rooms.
type tombstones struct {
	store    *kv.Store
	dropping chan struct{} // capacity 1; full while this node drops some
}

func tombstoneKey(id mesh.RoomID) string {
	sum := sha256.Sum256([]byte(id))
	sum[8] %= 128 // Release 0.4 has stored no more of the hash.
	return tombstonePrefix + base64.RawURLEncoding.EncodeToString(sum[:9])
}

// MarkDeleted implements directory.Arbiter.
func (t tombstones) MarkDeleted(ctx context.Context, id mesh.RoomID) error {
	if t.store.Count(kv.SpaceOf(tombstonePrefix)) > keptTombstones+dropTogether {
		t.dropOldest(ctx)
	}
	err := t.store.Update(ctx, tombstoneKey(id), func(string) (string, error) { return "x", nil })
	if errors.Is(err, kv.ErrFull) { // Rooms must still end.
		return nil
	}
	return err
}

// dropOldest leaves keptTombstones. After a failure the next deletion tries again.
func (t tombstones) dropOldest(ctx context.Context) {
	select {
	case t.dropping <- struct{}{}:
		defer func() { <-t.dropping }()
	default:
		return
	}
	all := slices.SortedFunc(t.store.All(tombstonePrefix), func(a, b kv.Record) int {
		return cmp.Compare(a.Version, b.Version)
	})
	all = slices.DeleteFunc(all, func(r kv.Record) bool { return r.Key == droppedKey })
	if old := all[:max(len(all)-keptTombstones, 0)]; len(old) > 0 {
		err := t.store.Put(ctx, kv.Record{Key: droppedKey, Version: old[len(old)-1].Version})
		if err == nil || errors.Is(err, kv.ErrStale) {
			_ = t.store.Delete(ctx, old...)
		}
	}
}

// Deleted implements directory.Arbiter.
func (t tombstones) Deleted(id mesh.RoomID) bool { return t.store.Get(tombstoneKey(id)).Version != 0 }

// Tombstones implements directory.Arbiter.
func (t tombstones) Tombstones(id mesh.RoomID) (added, dropped uint64) {
	if shard, ok := t.store.Shard04(tombstoneKey(id)); ok {
		return shard.Version, shard.Version - min(shard.Version, kv.TombstonesPerShard04)
	}
	// A room from before that may have the number of another group.
	if dropped = t.store.Get(droppedKey).Version; dropped <= t.store.Since() {
		dropped = 0
	}
	return t.store.Index(), dropped
}
