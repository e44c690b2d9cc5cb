package db

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// earlierFile returns a folder with a file as release 0.4 writes it.
func earlierFile(t *testing.T, name string, created int64, checkpoint int) string {
	dir := t.TempDir()
	engine, err := sqldb.Open(t.Context(), sqldb.Config{File: filepath.Join(dir, name), Create: true})
	require.NoError(t, err)
	require.NoError(t, engine.Close())
	file, err := sql.Open("sqlite", filepath.Join(dir, name))
	require.NoError(t, err)
	_, err = file.Exec(fmt.Sprintf(`INSERT INTO secrets (name, value) VALUES ('first', '1');
		PRAGMA application_id = %d; PRAGMA user_version = %d`, created, checkpoint))
	require.NoError(t, err)
	require.NoError(t, file.Close())
	return dir
}

func (m *testMesh) record(p Placement) {
	_, err := m.records.Put(m.t.Context(), placementKey, RaftRecord{1, p.encode()})
	require.NoError(m.t, err)
}

func TestSingleFileIsReplicatedAfterTheLastUpgrade(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, since := newMesh(t), time.Now().UTC()
		before := Placement{Host: host{"b", since}, Checkpoint: 7, Had: true}
		m.record(before)
		m.upgrading.Store(true)
		m.start("a", t.TempDir())
		m.start("b", earlierFile(t, databaseFile, since.Unix(), 7))
		m.start("c", earlierFile(t, databaseFile, since.Unix(), 3)).await(op{Get: "first"}, "1")
		time.Sleep(time.Minute)
		m.awaitCopies("b")
		require.Len(t, m.node("c").aside(outdated), 1)

		after := m.node("c").dbs[0].Placement()
		label, _, err := m.node("b").dbs[0].readLabel(t.Context())
		require.NoError(t, err)
		require.Equal(t, []any{before.Origin(), before.Host, ""}, []any{after.Origin(), after.Host, after.disowns(label)},
			"release 0.4 would go on with the file")

		m.upgrading.Store(false)
		m.awaitCopies("a", "b", "c")
		m.node("b").kill()
		require.Equal(t, "1", m.node("a").must(op{Get: "first"}))
	})
}

func TestSingleFileThatLacksACheckpointIsRefused(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m, since := newMesh(t), time.Now().UTC()
		m.record(Placement{Host: host{"a", since}, Checkpoint: 7, Had: true})
		m.start("a", earlierFile(t, databaseFile, since.Unix(), 6))
		m.start("b", t.TempDir()).awaitRefusal("-outdated.db")
	})
}

func TestInterimFileBecomesTheDatabase(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newMesh(t)
		m.record(Placement{Interim: host{"c", time.Now().UTC()}})
		m.start("a", earlierFile(t, "interim.db", 0, 0)) // It had been replaced.
		m.start("b", t.TempDir())
		_, err := m.node("a").do(op{Put: "second"})
		require.Error(t, err, "the node with the timelines restarts")
		m.start("c", earlierFile(t, "interim.db", 0, 0))
		m.awaitCopies("a", "b", "c")
		require.Equal(t, "1", m.node("a").must(op{Get: "first"}))
		for _, id := range []mesh.NodeID{"a", "c"} {
			_, err := os.Stat(m.node(id).dbs[0].interimFile())
			require.ErrorIs(t, err, os.ErrNotExist)
		}
	})
}
