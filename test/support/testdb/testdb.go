// Package testdb gives tests an empty PostgreSQL database, also behind PgBouncer, far away, or with a standby.
//
// The first test that asks starts a server, which listens on a Unix socket and ends with the test process. To use another server, put
// its URL into MERIDIAN_TEST_POSTGRES.
package testdb

import (
	"crypto/rand"
	"database/sql"
	"net/url"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
)

// Postgres returns the URL of a new database. It skips the test if PostgreSQL is not installed.
func Postgres(t testing.TB) string {
	t.Helper()
	first := server(t)
	u, err := url.Parse(first)
	if err != nil {
		t.Fatal(err)
	}
	u.Path = "/test_" + strings.ToLower(rand.Text())
	Exec(t, first, "CREATE DATABASE "+u.Path[1:])
	return u.String()
}

// Exec executes a statement in a PostgreSQL database.
func Exec(t testing.TB, database, statement string) {
	t.Helper()
	db, err := sql.Open("pgx", database)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if _, err := db.ExecContext(t.Context(), statement); err != nil {
		t.Fatal(err)
	}
}
