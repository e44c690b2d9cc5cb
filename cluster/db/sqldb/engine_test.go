package sqldb

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestURLWithSeveralServers(t *testing.T) {
	const source = "postgres://meridian:PASSWORD@db1:5432,db2:5432/meridian"
	require.NoError(t, CheckPostgres(source))
	c, err := connectionConfig(Config{Postgres: source})
	require.NoError(t, err)
	require.NotNil(t, c.ValidateConnect, "only the primary is accepted")
}

// A commit on a slow disk keeps readers out for longer than SQLite waits.
func TestReadOutlastsOwnSlowWrite(t *testing.T) {
	s, err := Open(t.Context(), Config{File: filepath.Join(t.TempDir(), "calls.db"), Create: true})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	e := s.(*sqliteEngine)
	var tables []string
	read := func() error {
		return e.Do(t.Context(), KindRead, "", func(s *Session) error {
			s.Texts(&tables, `SELECT name FROM sqlite_schema LIMIT 1`)
			return nil
		})
	}
	require.NoError(t, read())
	_, err = e.writer.Exec(`BEGIN EXCLUSIVE`)
	require.NoError(t, err)
	require.ErrorContains(t, read(), "locked", "a lock outside a turn is that of another program")

	done := make(chan error, 1)
	require.NoError(t, e.inTurn(t.Context(), func() error {
		go func() { done <- read() }()
		time.Sleep(1500 * time.Millisecond)
		_, err := e.writer.Exec(`COMMIT`)
		return err
	}))
	require.NoError(t, <-done)
	require.Len(t, tables, 2)
}

// A new connection polls for its lock in real time. If reads kept opening them, virtual time would stand still, and the writer with it.
func TestReadSleepsUntilOwnWriteEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := Open(t.Context(), Config{File: filepath.Join(t.TempDir(), "calls.db"), Create: true})
		require.NoError(t, err)
		defer func() { _ = s.Close() }()
		e := s.(*sqliteEngine)
		patient, hasty := make(chan error, 1), make(chan error, 1)
		read := func(timeout time.Duration, done chan<- error) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			done <- e.Do(ctx, KindRead, "", func(s *Session) error {
				s.Texts(new([]string), `SELECT name FROM sqlite_schema`)
				return nil
			})
		}
		require.NoError(t, e.inTurn(t.Context(), func() error {
			_, err := e.writer.Exec(`BEGIN EXCLUSIVE`)
			require.NoError(t, err)
			go read(time.Minute, patient)
			go read(5*time.Second, hasty)
			require.ErrorIs(t, <-hasty, context.DeadlineExceeded)
			_, err = e.writer.Exec(`COMMIT`)
			return err
		}))
		require.NoError(t, <-patient)
	})
}

// The file is as an earlier release leaves it when it is killed: the latest changes are in its write-ahead log.
func TestFileWithAWriteAheadLogOpensAndIsNotMapped(t *testing.T) {
	former, file := filepath.Join(t.TempDir(), "calls.db"), filepath.Join(t.TempDir(), "mapped.db")
	db, err := sql.Open("sqlite", former+"?_pragma=journal_mode(WAL)")
	require.NoError(t, err)
	defer func() { _ = db.Close() }()
	_, err = db.Exec(`CREATE TABLE latest (n); INSERT INTO latest VALUES (7)`)
	require.NoError(t, err)
	for _, suffix := range []string{"", "-wal", "-shm"} {
		data, err := os.ReadFile(former + suffix)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file+suffix, data, 0o600))
	}

	s, err := Open(t.Context(), Config{File: file, Create: true})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	var n int
	require.NoError(t, s.(*sqliteEngine).reader.QueryRow(`SELECT n FROM latest`).Scan(&n))
	require.Equal(t, 7, n)
	require.NoFileExists(t, file+"-shm")
	require.NoFileExists(t, file+"-wal")
}
