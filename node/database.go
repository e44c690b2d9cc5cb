package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/disk"
)

func (c *Config) callsDir() string { return filepath.Join(c.DataDir, "calls") }

func (c *Config) database() db.Config {
	return db.Config{Postgres: c.Calls.Database, Node: c.Calls.DatabaseNode, Dir: c.callsDir()}
}

// NewCallsDatabase creates an empty calls database in place of a missing one. The node may be running.
func (c *Config) NewCallsDatabase(ctx context.Context) error {
	if c.Calls.Database == "" && disk.ForeignToRoot(c.DataDir) {
		return fmt.Errorf("the node could not read a file of root: run this as the owner of %s, for example with 'runuser -u meridian --'", c.DataDir)
	}
	return db.Create(ctx, c.database())
}

func (c *Config) validateSessions() error {
	err := c.Sessions.Validate()
	if c.Sessions.DatabaseRegion != "" && c.Calls.Database == "" {
		err = errors.Join(err, errors.New("sessions.database_region: is for PostgreSQL: leave it out "+
			"unless calls.database is set"))
	}
	return err
}
