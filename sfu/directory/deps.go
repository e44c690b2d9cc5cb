package directory

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
)

// Service is the name of the directory's service of the cluster. LossyService is the name of its service for data that may be lost.
const (
	Service      = "directory"
	LossyService = "directory-lossy"
)

// Deps contains the dependencies of a Directory. Cluster, Owners and Handler are required.
type Deps struct {
	Cluster *cluster.Cluster
	Owners  Owners
	Handler Handler
	RTT     func(mesh.NodeID) (time.Duration, bool) // to a node, if known; must not block. May be nil
	Trace   *trace.Tracer                           // traces joins across nodes; may be nil

	// Observe gets the events of the rooms that this node owns, in the order in which it decided them. Each room calls it from its own goroutine, without
	// a lock; it must not block, and may use the Directory in another goroutine only.
	//
	// An event is announced before other nodes learn of the change. After a change of owners the new owner announces what the former one may not have
	// announced, so an event can come twice, from two nodes: it is the same if Type, Absences and the IDs of Room, Participant and Source are. Nothing is lost while
	// another node with participants in the room lives. Beyond that, an observer that needs every end keeps what has begun, and asks
	// Directory.Attendance.
	Observe func(Event)

	// Opened is called when this node begins to take part in a room, and closed when it ends to. Neither may block or use the Directory. It may be nil.
	Opened func(mesh.RoomName) (closed func())
}

// Ownership is an entry of the ownership table: the node that owns a room. Epoch is the fencing token.
type Ownership struct {
	Node    mesh.NodeID
	Epoch   uint64 // only grows for a given room name
	ID      mesh.RoomID
	Created time.Time
	// Settings are the room's settings, as saved by the owner. Empty if the table is not a SettingsStore.
	Settings string
}

// Owners is the replicated ownership table. Lookup must not block; the other methods may, and obey ctx.
type Owners interface {
	// Lookup returns the entry as known on this node.
	Lookup(room mesh.RoomName) (Ownership, bool)
	// Claim makes this node the owner if the room has none. It returns the entry in force afterwards.
	Claim(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time) (Ownership, error)
	// Release deletes the entry if its epoch is the given one.
	Release(ctx context.Context, room mesh.RoomName, epoch uint64) error
	// Reassign changes the owner if the entry's epoch is the given one. It returns the entry in force afterwards.
	Reassign(ctx context.Context, room mesh.RoomName, epoch uint64, to mesh.NodeID) (Ownership, error)
	// Watch calls f for every change, in order. f must not block. ok is false when the entry was deleted.
	Watch(f func(room mesh.RoomName, o Ownership, ok bool)) (cancel func())
}

// SettingsStore is an optional extension of Owners: a table that also stores the settings of rooms, as opaque strings, so that they outlive the
// owner. [New] tests whether Deps.Owners implements it.
type SettingsStore interface {
	// ClaimWith is Owners.Claim with the settings for a new entry.
	ClaimWith(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time, settings string) (Ownership, error)
	// Describe replaces the settings if the entry's epoch is the given one, and fails otherwise. Watchers are not called.
	Describe(ctx context.Context, room mesh.RoomName, epoch uint64, settings string) error
}

// Arbiter is an optional extension of Owners: a table that can tell for sure what has become of a room. [New] tests whether Deps.Owners
// implements it.
type Arbiter interface {
	// Current is a linearizable Lookup, so it needs a quorum.
	Current(ctx context.Context, room mesh.RoomName) (Ownership, bool, error)
	// CaughtUp reports whether Lookup has all that was committed before this node started. It must not block.
	CaughtUp() bool
	// MarkDeleted commits a tombstone for a room.
	MarkDeleted(ctx context.Context, id mesh.RoomID) error
	// Deleted reports whether a room has a tombstone. It is at least as up to date as Lookup, and must not block.
	Deleted(id mesh.RoomID) bool
	// Tombstones numbers those in the list that a room's would go to: the latest that was added, and the latest that was
	// dropped to make room. It must not block.
	Tombstones(id mesh.RoomID) (added, dropped uint64)
}

// Handler receives the changes that other nodes make to rooms. It is called from one goroutine per room, in order, without a lock. It may use
// the Handle, and must not block: meanwhile the room and the feeds with its frames wait.
type Handler interface {
	// RoomChanged: the record of the room changed (owner, ID, metadata, settings).
	RoomChanged(r mesh.Room)
	// Participants: records of participants on other nodes changed. StateDisconnected means that a participant left.
	Participants(room mesh.RoomName, changed []mesh.Participant)
	// Command: the owner sent a command for participant id, who is on this node.
	Command(room mesh.RoomName, id mesh.ParticipantID, c Command)
	// Data: a message from a participant on another node, or from the server API (without Sender).
	Data(room mesh.RoomName, m mesh.DataMessage)
	// DataLost: reliable messages from another node will not come.
	DataLost(room mesh.RoomName, gap Gap)
	// Voices: the loudness of microphones on another node. Some changes may be missing.
	Voices(room mesh.RoomName, from mesh.NodeID, voices []mesh.Voice)
	// TrackData: a packet of a data track from another node.
	TrackData(room mesh.RoomName, from mesh.NodeID, track mesh.DataTrackID, payload []byte)
	// Ended: the room has ended, and its Handles have no effect any more. reason is one of the Reason constants.
	Ended(room mesh.RoomName, reason int32)
}
