package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// owners adapts the table of package ownership to the interfaces of package directory.
type owners struct {
	table *raft.Ownership
	self  mesh.NodeID
}

var (
	_ directory.Owners        = owners{}
	_ directory.SettingsStore = owners{}
	_ directory.SpaceChecker  = owners{}
	_ directory.Arbiter       = owners{}
)

// The tombstones of the latest deleted rooms, about 65,000, are in records of the table. A tombstone is a hash of the room's ID, which also selects
// the record. A full record drops its oldest.
const (
	tombstoneRecords    = 128
	tombstonesPerRecord = 512
	tombstoneBytes      = 8
)

var errViewLags = errors.New("node: the ownership table of this node lacks the entry")

func directoryOwnership(e raft.Entry) directory.Ownership {
	return directory.Ownership{Node: e.Owner, Epoch: e.Epoch, ID: e.ID, Created: e.Created, Settings: e.Settings}
}

// Lookup implements directory.Owners.
func (o owners) Lookup(room mesh.RoomName) (directory.Ownership, bool) {
	e, ok := o.table.Lookup(room)
	return directoryOwnership(e), ok
}

// Claim implements directory.Owners.
func (o owners) Claim(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time) (directory.Ownership, error) {
	return o.ClaimWith(ctx, room, id, created, "")
}

// ClaimWith implements directory.SettingsStore.
func (o owners) ClaimWith(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time, settings string) (directory.Ownership, error) {
	span := trace.FromContext(ctx).Child("ownership.claim")
	e, _, err := o.table.ClaimFor(trace.NewContext(ctx, span), raft.Entry{Room: room, ID: id, Owner: o.self, Created: created, Settings: settings})
	span.End(err)
	return o.withSettings(e, err)
}

// withSettings completes the entry in an answer of the leader, which omits the settings. A new owner without them would bring back older ones.
func (o owners) withSettings(e raft.Entry, err error) (directory.Ownership, error) {
	if err != nil || e.Settings != "" {
		return directoryOwnership(e), err
	}
	if known, _ := o.Lookup(e.Room); known.Epoch >= e.Epoch {
		return known, nil
	}
	return directory.Ownership{}, errViewLags
}

// Describe implements directory.SettingsStore.
func (o owners) Describe(ctx context.Context, room mesh.RoomName, epoch uint64, settings string) error {
	return o.table.Describe(ctx, room, epoch, settings)
}

// CheckSpace implements directory.SpaceChecker.
func (o owners) CheckSpace(room mesh.RoomName, settings string) error {
	return o.table.CheckSpace(room, settings)
}

// Release implements directory.Owners.
func (o owners) Release(ctx context.Context, room mesh.RoomName, epoch uint64) error {
	return o.table.Release(ctx, room, epoch)
}

// Reassign implements directory.Owners.
func (o owners) Reassign(ctx context.Context, room mesh.RoomName, epoch uint64, to mesh.NodeID) (directory.Ownership, error) {
	return o.withSettings(o.table.Reassign(ctx, room, epoch, to))
}

// Watch implements directory.Owners.
func (o owners) Watch(f func(mesh.RoomName, directory.Ownership, bool)) (cancel func()) {
	return o.table.Watch(func(e raft.Event) {
		f(e.Entry.Room, directoryOwnership(e.Entry), e.Type == raft.Set)
	})
}

// Current implements directory.Arbiter.
func (o owners) Current(ctx context.Context, room mesh.RoomName) (directory.Ownership, bool, error) {
	err := o.table.Sync(ctx)
	entry, ok := o.Lookup(room)
	return entry, ok, err
}

// CaughtUp implements directory.Arbiter.
func (o owners) CaughtUp() bool { return o.table.CaughtUp() }

// MarkDeleted implements directory.Arbiter.
func (o owners) MarkDeleted(ctx context.Context, id mesh.RoomID) error {
	key, tombstone := tombstoneOf(id)
	err := o.table.Update(ctx, key, func(data string) (string, error) {
		if !strings.Contains(data, tombstone) {
			data += tombstone
		}
		return data[max(len(data)-tombstonesPerRecord*tombstoneBytes, 0):], nil
	})
	if errors.Is(err, raft.ErrTableFull) { // Projects have taken all records, and rooms must still end.
		return nil
	}
	return err
}

// Deleted implements directory.Arbiter.
func (o owners) Deleted(id mesh.RoomID) bool {
	key, tombstone := tombstoneOf(id)
	return strings.Contains(o.table.Record(key).Data, tombstone)
}

// Tombstones implements directory.Arbiter. Each version of a record adds one.
func (o owners) Tombstones(id mesh.RoomID) (added, dropped uint64) {
	key, _ := tombstoneOf(id)
	added = o.table.Record(key).Version
	return added, added - min(added, tombstonesPerRecord)
}

func tombstoneOf(id mesh.RoomID) (key, tombstone string) {
	sum := sha256.Sum256([]byte(id))
	return "deleted/" + strconv.Itoa(int(sum[tombstoneBytes])%tombstoneRecords), string(sum[:tombstoneBytes])
}

// records adapts the records of package ownership to revocation.Table.
type records struct{ table recordTable }

// recordTable is what records needs of an *raft.Ownership.
type recordTable interface {
	CaughtUp() bool
	Update(ctx context.Context, key string, change func(string) (string, error)) error
	Records() (all []raft.Record, known bool, changed <-chan struct{})
}

// Update implements revocation.Table.
func (r records) Update(ctx context.Context, key string, change func(string) (string, error)) error {
	return r.table.Update(ctx, key, change)
}

// Read implements revocation.Table.
func (r records) Read(each func(key, data string)) (caughtUp bool, changed <-chan struct{}) {
	// The channel has to predate CaughtUp, whose change it reports, and the records have to follow it.
	_, _, changed = r.table.Records()
	caughtUp = r.table.CaughtUp()
	all, _, _ := r.table.Records()
	for _, record := range all {
		each(record.Key, record.Data)
	}
	return caughtUp, changed
}
