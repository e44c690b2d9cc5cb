package bridge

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

// Owners adapts Raft's table of owners to the interfaces of package directory.
type Owners struct {
	table *raft.Ownership
	self  mesh.NodeID
}

// NewOwners creates the bridge.
func NewOwners(table *raft.Ownership, self mesh.NodeID) Owners {
	return Owners{table: table, self: self}
}

var (
	_ directory.Owners        = Owners{}
	_ directory.SettingsStore = Owners{}
	_ directory.SpaceChecker  = Owners{}
	_ directory.Arbiter       = Owners{}
)

// The tombstones of the latest deleted rooms, about 65,000, are in records of the table. A tombstone is a hash of the
// room's ID, which also selects the record. A full record drops its oldest.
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
func (o Owners) Lookup(room mesh.RoomName) (directory.Ownership, bool) {
	e, ok := o.table.Lookup(room)
	return directoryOwnership(e), ok
}

// Claim implements directory.Owners.
func (o Owners) Claim(
	ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time,
) (directory.Ownership, error) {
	return o.ClaimWith(ctx, room, id, created, "")
}

// ClaimWith implements directory.SettingsStore.
func (o Owners) ClaimWith(
	ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time, settings string,
) (directory.Ownership, error) {
	span := trace.FromContext(ctx).Child("ownership.claim")
	e, _, err := o.table.ClaimFor(trace.NewContext(ctx, span), raft.Entry{
		Room: room, ID: id, Owner: o.self, Created: created, Settings: settings,
	})
	span.End(err)
	return o.withSettings(e, err)
}

// withSettings completes the entry in an answer of the leader, which omits the settings. A new owner without them would
// bring back older ones.
func (o Owners) withSettings(e raft.Entry, err error) (directory.Ownership, error) {
	if err != nil || e.Settings != "" {
		return directoryOwnership(e), err
	}
	if known, _ := o.Lookup(e.Room); known.Epoch >= e.Epoch {
		return known, nil
	}
	return directory.Ownership{}, errViewLags
}

// Describe implements directory.SettingsStore.
func (o Owners) Describe(ctx context.Context, room mesh.RoomName, epoch uint64, settings string) error {
	return o.table.Describe(ctx, room, epoch, settings)
}

// CheckSpace implements directory.SpaceChecker.
func (o Owners) CheckSpace(room mesh.RoomName, settings string) error {
	return o.table.CheckSpace(room, settings)
}

// Release implements directory.Owners.
func (o Owners) Release(ctx context.Context, room mesh.RoomName, epoch uint64) error {
	return o.table.Release(ctx, room, epoch)
}

// Reassign implements directory.Owners.
func (o Owners) Reassign(
	ctx context.Context, room mesh.RoomName, epoch uint64, to mesh.NodeID,
) (directory.Ownership, error) {
	return o.withSettings(o.table.Reassign(ctx, room, epoch, to))
}

// Watch implements directory.Owners.
func (o Owners) Watch(f func(mesh.RoomName, directory.Ownership, bool)) (cancel func()) {
	return o.table.Watch(func(e raft.Event) {
		f(e.Entry.Room, directoryOwnership(e.Entry), e.Type == raft.Set)
	})
}

// Current implements directory.Arbiter.
func (o Owners) Current(ctx context.Context, room mesh.RoomName) (directory.Ownership, bool, error) {
	err := o.table.Sync(ctx)
	entry, ok := o.Lookup(room)
	return entry, ok, err
}

// CaughtUp implements directory.Arbiter.
func (o Owners) CaughtUp() bool { return o.table.CaughtUp() }

// MarkDeleted implements directory.Arbiter.
func (o Owners) MarkDeleted(ctx context.Context, id mesh.RoomID) error {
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
func (o Owners) Deleted(id mesh.RoomID) bool {
	key, tombstone := tombstoneOf(id)
	return strings.Contains(o.table.Record(key).Data, tombstone)
}

// Tombstones implements directory.Arbiter. Each version of a record adds one.
func (o Owners) Tombstones(id mesh.RoomID) (added, dropped uint64) {
	key, _ := tombstoneOf(id)
	added = o.table.Record(key).Version
	return added, added - min(added, tombstonesPerRecord)
}

func tombstoneOf(id mesh.RoomID) (key, tombstone string) {
	sum := sha256.Sum256([]byte(id))
	return "deleted/" + strconv.Itoa(int(sum[tombstoneBytes])%tombstoneRecords), string(sum[:tombstoneBytes])
}
