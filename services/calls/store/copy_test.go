package store

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"database/sql"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/test/support/reference"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

func TestDatabaseOfTheReleaseIsCopied(t *testing.T) {
	for _, dir := range reference.Releases("../../../testdata/release/stored") {
		t.Run(filepath.Base(filepath.Dir(dir)), func(t *testing.T) { copyStoredDatabase(t, dir) })
	}
}

func copyStoredDatabase(t *testing.T, dir string) {
	packed, err := os.ReadFile(filepath.Join(dir, "data", "calls", "calls.db.gz"))
	require.NoError(t, err)
	r, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	before, err := io.ReadAll(r)
	require.NoError(t, err)
	source := newFile(t)
	require.NoError(t, os.WriteFile(source.File, before, 0o600))
	eachTarget(t, func(t *testing.T, target func() sqldb.Config) {
		cfg := target()
		summary, err := sqldb.Load(t.Context(), cfg, from(t.Context(), source))
		require.NoError(t, err)
		require.Positive(t, summary.Rows["calls"])
		require.Equal(t, dumpOf(t, source), dumpOf(t, cfg))
		s, err := Open(t.Context(), cfg)
		require.NoError(t, err)
		defer s.Close()
		_, err = s.Do(t.Context(), &Request{FirstWebPushKey: "key"})
		require.NoError(t, err, "the node has added the later tables")
	})
	after, err := os.ReadFile(source.File)
	require.NoError(t, err)
	require.True(t, bytes.Equal(before, after), "the source is not changed")
}

func newFile(t testing.TB) sqldb.Config {
	return sqldb.Config{File: filepath.Join(t.TempDir(), "calls.db")}
}

func run(t testing.TB, cfg sqldb.Config, statement string, args ...any) {
	t.Helper()
	driver := "sqlite"
	if cfg.Postgres != "" {
		driver = "pgx"
	}
	db, err := sql.Open(driver, cmp.Or(cfg.Postgres, cfg.File+"?_pragma=busy_timeout(10000)"))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(statement, args...)
	require.NoError(t, err)
}

func create(t testing.TB, cfg sqldb.Config) sqldb.Config {
	t.Helper()
	cfg.Create = true
	s, err := Open(t.Context(), cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	cfg.Create = false
	return cfg
}

func dumpOf(t testing.TB, cfg sqldb.Config) string {
	t.Helper()
	var b strings.Builder
	_, err := sqldb.Dump(t.Context(), cfg, false, &b)
	require.NoError(t, err)
	return b.String()
}

func from(ctx context.Context, cfg sqldb.Config) sqldb.Source {
	return func(w io.Writer) error {
		_, err := sqldb.Dump(ctx, cfg, false, w)
		return err
	}
}

func eachTarget(t *testing.T, test func(t *testing.T, target func() sqldb.Config)) {
	t.Run("SQLite", func(t *testing.T) { test(t, func() sqldb.Config { return newFile(t) }) })
	t.Run("PostgreSQL", func(t *testing.T) {
		test(t, func() sqldb.Config { return sqldb.Config{Postgres: testdb.Postgres(t)} })
	})
}
