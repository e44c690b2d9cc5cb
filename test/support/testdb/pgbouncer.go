package testdb

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// pgBouncerScript runs PgBouncer in front of the database $1. All clients share three sessions, which it hands out in turn.
const pgBouncerScript = `
finish() { kill "$pid" && wait; }
cat >pgbouncer.ini <<END
[databases]
postgres = $1
[pgbouncer]
unix_socket_dir = $dir
listen_port = 5432
auth_type = any
pool_mode = transaction
default_pool_size = 3
server_round_robin = 1
END
"$bin/pgbouncer" pgbouncer.ini >log 2>&1 &
pid=$!
until grep -q 'process up' log 2>/dev/null; do kill -0 "$pid" && sleep 0.05 || fail; done
echo "$dir"
read -r _`

// PgBouncer starts PgBouncer in transaction mode in front of a database, and returns the URL that leads through it. It skips the test if
// PgBouncer is not installed.
func PgBouncer(t testing.TB, database string) string {
	t.Helper()
	c, err := pgconn.ParseConfig(database)
	if err != nil {
		t.Fatal(err)
	}
	target := fmt.Sprintf("host=%s port=%d dbname=%s user=%s", c.Host, c.Port, c.Database, c.User)
	if c.Password != "" {
		target += " password='" + strings.ReplaceAll(c.Password, "'", "''") + "'"
	}
	programs := filepath.Dir(testneed.Program(t, "pgbouncer", "/usr/sbin"))
	return urlOf(startFor(t, commandOf(t, pgBouncerScript, programs, target)).dir)
}
