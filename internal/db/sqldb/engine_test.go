package sqldb

import (
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLWithSeveralServers(t *testing.T) {
	const source = "postgres://meridian:PASSWORD@db1:5432,db2:5432/meridian"
	require.NoError(t, CheckPostgres(source))
	c, err := connectionConfig(Config{Postgres: source})
	require.NoError(t, err)
	require.NotNil(t, c.ValidateConnect, "only the primary is accepted")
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
