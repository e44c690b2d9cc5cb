package raft

import (
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Entry describes who owns a room, and since which epoch. It is a value that shares no memory.
type Entry struct {
	Room         mesh.RoomName
	ID           mesh.RoomID // identifies one life of the room, from opening to closing
	Owner        mesh.NodeID
	Epoch        uint64    // fencing token: unique over all rooms, never reused, never 0
	Created      time.Time // when the room was opened, by the clock of the node that claimed it
	ConfigDigest string    // digest of the room's configuration, set by the claiming node; at most MaxDigestBytes
	Settings     string    // data the owner stores to survive its own loss, opaque to this package; at most MaxSettingsBytes

	previousEpoch uint64 // the epoch that a Reassign replaced, 0 after a Claim
}

// Limits of the table, which bound memory, snapshots and all messages.
const (
	MaxEntries     = 200_000 // open rooms in the whole mesh
	MaxDigestBytes = 128     // bytes of Entry.ConfigDigest
	maxRoomIDBytes = 64      // bytes of Entry.ID
)

// Errors that callers branch on.
var (
	// ErrNoLeader is returned, joined with the context's error, if no leader answered before the context ended. The command may
	// still have been executed.
	ErrNoLeader = errors.New("ownership: no leader")
	// ErrStaleEpoch is wrapped by *StaleEpochError.
	ErrStaleEpoch = errors.New("ownership: stale epoch")
	// ErrOwnerAlive is returned by Reassign if the leader still considers the owner alive.
	ErrOwnerAlive = errors.New("ownership: owner is alive")
	// ErrTableFull is wrapped by the errors of Claim and Describe for a project that has used up its space.
	ErrTableFull = errors.New("ownership: table is full")
	// ErrTokenSpent is returned by Spend if a join token has no uses left.
	ErrTokenSpent = errors.New("ownership: join token is spent")
	// ErrInvalid is wrapped by errors about arguments that are never acceptable.
	ErrInvalid = errors.New("ownership: invalid argument")
	// ErrForeignCluster is wrapped by the error of Run if the data folder belongs to another Raft group.
	ErrForeignCluster = errors.New("ownership: data folder belongs to another group")
	// ErrClosed is returned by calls after Run has ended.
	ErrClosed = errors.New("ownership: stopped")
)

// StaleEpochError reports that a room does not have the epoch given by the caller. It matches ErrStaleEpoch.
type StaleEpochError struct {
	Current Entry // the current entry; zero (Epoch 0) if the room is not open
}

// Error implements error.
func (e *StaleEpochError) Error() string {
	if e.Current.Epoch == 0 {
		return ErrStaleEpoch.Error() + ": the room is not open"
	}
	return fmt.Sprintf("%s: the room is at epoch %d, owner %s", ErrStaleEpoch, e.Current.Epoch, e.Current.Owner)
}

// Is reports whether target is ErrStaleEpoch.
func (e *StaleEpochError) Is(target error) bool { return target == ErrStaleEpoch }

// EventType describes how a room's entry changed.
type EventType uint8

// The event types.
const (
	Set     EventType = iota + 1 // the room has a new or changed entry
	Removed                      // the room no longer has an entry
)

// Event is one change of the local view. If a room changes faster than the watcher handles the events, its changes are merged: the
// latest wins, and epochs only increase.
type Event struct {
	Type     EventType
	Entry    Entry // the current entry; for Removed, the removed one
	Previous Entry // the entry last reported to this watcher; zero (Epoch 0) if none was
}

// Role is the role of a node in the group.
type Role string

// The roles.
const (
	RoleLeader    Role = "leader"
	RoleFollower  Role = "follower"
	RoleCandidate Role = "candidate" // a voter that knows no leader
	RoleWatcher   Role = "watcher"   // not a voter: follows one
)

// Status is what this node knows of the group. All fields may lag.
type Status struct {
	Ready     bool // a leader is known
	Leader    mesh.NodeID
	Term      uint64
	Voters    []mesh.NodeID // sorted
	Role      Role
	Applied   uint64 // Raft index of the last command in the local view
	ClusterID string // empty until the node knows a group
	WaitsFor  string // why this node knows no leader, to complete "waits for …"; empty while it knows one
	Entries   int    // rooms in the local view
}
