package calls

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const day = 24 * time.Hour

// Config configures calls. It should be the same on all nodes.
type Config struct {
	// Database is the URL of a PostgreSQL database. Default: the embedded one.
	Database string
	// DatabaseNode founds the embedded database, whose copies then stay in its region. Default: any nodes may have one.
	DatabaseNode mesh.NodeID
	// RingFor is how long a call rings. Default 45 s.
	RingFor time.Duration
	// RingsPerMinute limits the users that one user rings, in the whole mesh. Default 120.
	RingsPerMinute int
	// Direct lets two users send media to each other without the mesh, if both allow it. They then learn each other's addresses. Default true.
	Direct bool
	// Directory lets users find strangers by name, except those who show their presence to nobody.
	Directory bool
	// KeepHistory is how long calls and their quality are kept. Default 90 days; 0 is for ever.
	KeepHistory time.Duration
	// KeepUsers is how long a user or device is kept after its last use. Default 365 days; 0 is for ever.
	KeepUsers time.Duration

	Push push.Config
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{RingFor: 45 * time.Second, RingsPerMinute: 120, Direct: true, KeepHistory: 90 * day, KeepUsers: 365 * day}
}

// Validate returns all problems, each with its key.
func (c *Config) Validate() error {
	errs := []error{c.Push.Validate()}
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf("calls."+format, args...)) }
	if c.Database != "" {
		if err := sqldb.CheckPostgres(c.Database); err != nil {
			bad("database: %w", err)
		}
	}
	if c.DatabaseNode != "" {
		if _, err := mesh.ParseNodeID(string(c.DatabaseNode)); err != nil {
			bad("database_node: %w", err)
		} else if c.Database != "" {
			bad("database_node: is for SQLite: leave it out when calls.database is set")
		}
	}
	if c.RingFor < time.Second || c.RingFor > 5*time.Minute {
		bad("ring_for: must be 1s to 5m, not %s", c.RingFor)
	}
	if c.RingsPerMinute < 1 {
		bad("rings_per_minute: must be at least 1, not %d", c.RingsPerMinute)
	}
	if c.KeepHistory != 0 && c.KeepHistory < time.Hour {
		bad("keep_history: must be at least 1h, or 0 for ever, not %s", c.KeepHistory)
	}
	if c.KeepUsers != 0 && c.KeepUsers < 2*day {
		bad("keep_users: must be at least 2d, or 0 for ever, not %s", c.KeepUsers)
	}
	return errors.Join(errs...)
}

// Deps contains what the service needs of its node. No function may block, except those with a context.
type Deps struct {
	Cluster *cluster.Cluster
	Joined  func() bool // the node has been part of its mesh since it started
	Rooms   Rooms
	Push    push.Deps
	Region  mesh.Region
	Dir     string // for the WAL of calls; created when it is needed

	// Database is the node's, which runs for longer than the service.
	Database *db.DB
	// Revocations has the sign-ins that have ended; Service.RevocationsChanged tells of new ones. Nil: nobody signs in with a passkey.
	Revocations account.Revocations
	// Withdrawals keeps dropped push addresses and what is taken from links away after a restore. It may be nil.
	Withdrawals Withdrawals
	// Voters returns the number of Raft's voters, as far as this node knows. Nil: one.
	Voters func() int
	// OwnedRooms returns the rooms of all projects that this node owns, or inherits from a failed owner. Nil: only the node of a call closes its room.
	OwnedRooms func() []mesh.RoomName

	// Projects has the projects of the mesh. Nil: only the default one.
	Projects *project.Table
	// Of returns the dependencies of another project's service, whose rooms, webhooks and erasures are that project's. All
	// services share the cluster, the region, the database and the clock, whatever the result says. Nil: only the default
	// project has calls.
	Of func(mesh.Project) Deps
	// Pushed counts a push that a push service has accepted. It may be nil.
	Pushed func(mesh.Project)

	// Webhooks gets the milestones of calls. Nil: the mesh has no receivers.
	Webhooks Webhooks
	// WebhooksIdle, which may be nil, reports that Webhooks has had no receiver yet. Once false, it stays so. It must not block.
	WebhooksIdle func() bool
	// ClockBehind returns how far this machine's clock is behind the time of the mesh. Nil: not at all.
	ClockBehind func() time.Duration
	// RoomKnown reports whether this node knows an owner of a room. Nil: any room may be open.
	RoomKnown func(room string) bool
	// Mute mutes the microphones of participants. Nil: rooms have none.
	Mute func(ctx context.Context, room string, identities []string) error
	// EraseAudit removes a user from the audit log and this node's files of it, and counts the lines. May be nil.
	EraseAudit func(ctx context.Context, user string) (int, error)
	// EraseStoredAudit is EraseAudit's part in the database, which no tombstone makes up for. With an empty user it
	// applies the tombstones of all projects. May be nil.
	EraseStoredAudit func(ctx context.Context, user string) (int, error)
	// EraseRecordings deletes a user's own media from this node's recordings, and returns those that still have the user. Nil: there are none.
	EraseRecordings func(ctx context.Context, user string) ([]string, error)
	// EraseWebhooks removes delivered events from this node's disk, and returns the number of waiting ones that name a user. Nil: there are none.
	EraseWebhooks func(ctx context.Context, user string) (int, error)
	// EraseSessions makes this node drop the timelines of a user or an identity that it has yet to write. Nil: it writes none.
	EraseSessions func(ctx context.Context, person string) error
}

// Rooms are the rooms of the mesh. For a room that is not open, its methods do nothing.
type Rooms interface {
	Participants(ctx context.Context, room string) ([]Participant, error)
	// Admit lets a participant that is Waiting be seen and heard, and subscribe.
	Admit(ctx context.Context, room, identity string)
	Remove(ctx context.Context, room, identity string)
	End(ctx context.Context, room string)
}

// Participant is somebody in the room of a call.
type Participant struct {
	Identity string
	User     string // its mesh.UserAttribute; empty for a guest
	Waiting  bool   // connected while it rings: hidden, and without the permission to subscribe
	Helper   bool   // an agent or a recorder, which keeps no call alive

	Connecting bool // has joined by signalling, and its media has not come up yet

	Outsider call.Outsider // what it is if it has no invitation; empty if the others are not told of it
}
