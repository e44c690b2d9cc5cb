//go:build long

package test

import (
	"strings"
	"testing"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// The nodes share an encrypted folder. The backup of PostgreSQL is restored into PostgreSQL, and into SQLite.
func TestBackupUnderLoadRestoresWithPostgres(t *testing.T) {
	with := func(database string, keeper mesh.NodeID) func(*node.Config) {
		folder := t.TempDir()
		return func(c *node.Config) {
			c.Calls.Database, c.Calls.DatabaseNode, c.DrainDeadline = database, keeper, 0
			c.Media.Recording.Storage.Folder, c.Media.Recording.Storage.Key = folder, strings.Repeat("ab", 32)
		}
	}
	b := takeBackupUnderLoad(t, with(testdb.Postgres(t), ""))
	b.isIn(t, restoreMesh(t, b.archive, with(testdb.Postgres(t), "")))
	b.isIn(t, restoreMesh(t, b.archive, with("", "eu-west")))
}
