package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// Owners adapts Raft's table of owners to the interfaces of package directory.
type Owners struct {
	tombstones
	table *raft.Ownership
	self  mesh.NodeID
}

// NewOwners creates the bridge.
func NewOwners(table *raft.Ownership, self mesh.NodeID) Owners {
	return Owners{tombstones: tombstones{table.Store(), make(chan struct{}, 1)}, table: table, self: self}
}

var (
	_ directory.Owners        = Owners{}
	_ directory.SettingsStore = Owners{}
	_ directory.SpaceChecker  = Owners{}
	_ directory.Arbiter       = Owners{}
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
