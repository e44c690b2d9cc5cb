package journal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Config says where timelines go.
type Config struct {
	// Store writes them to the database. Default true.
	Store bool
	// Keep is how long the database keeps them, also after Store was turned off, unless their project says otherwise. Default 7 days.
	Keep time.Duration
	// DatabaseRegion is where PostgreSQL stands. Empty: it is inside no room's pin.
	DatabaseRegion mesh.Region
	// URL is a collector's OTLP/HTTP receiver including the path (https://collector.example:4318/v1/logs). Empty: there is none.
	URL string
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Store: true, Keep: 7 * 24 * time.Hour} }

// Validate returns all problems, each with its key. The zero Config is valid: it keeps no timelines, and deletes none.
func (c Config) Validate() error {
	var errs []error
	if c.Keep < time.Hour && c != (Config{}) {
		errs = append(errs, fmt.Errorf("sessions.keep: must be at least 1h, not %s: to keep no timelines, set sessions.store: false", c.Keep))
	}
	if _, err := mesh.ParseRegion(string(c.DatabaseRegion)); err != nil && c.DatabaseRegion != "" {
		errs = append(errs, fmt.Errorf("sessions.database_region: %w", err))
	}
	if err := trace.CheckURL(c.URL); err != nil {
		errs = append(errs, fmt.Errorf("sessions.otlp: %w", err))
	}
	return errors.Join(errs...)
}

// Deps contains what a journal needs of its node. No function may block, except those with a context.
type Deps struct {
	// Projects has their retentions and states.
	Projects *project.Table
	// Database executes a request. It has a timeout of its own.
	Database func(context.Context, *session.Request) (*session.Response, error)
	// Quorum and Sync are those of Raft. They are set for a database that a partitioned node can still write to.
	Quorum func() bool
	Sync   func(context.Context) error
	// Collector is trace.Logs.Send. Nil: there is none.
	Collector func(context.Context, []trace.Record) error
	// Pin returns the pin of a room, which is empty if the room is not open.
	Pin func(mesh.RoomName) mesh.Pin
	// Inside reports whether the database is inside a pin that is not empty. It returns an error while that cannot be told.
	Inside func(mesh.Pin) (bool, error)
	// Expires reports whether this is the node that deletes expired timelines.
	Expires func() bool
	// ClockBehind returns how far this machine's clock is behind the time of the mesh.
	ClockBehind func() time.Duration
}
