package testdb

import (
	"fmt"
	"testing"
)

// pairScript runs the primary a and its standby b. The link named address leads to the socket of one of them.
const pairScript = `
finish() { "$bin/pg_ctl" -D a -m immediate stop; "$bin/pg_ctl" -D b -m immediate stop; }
follow() { touch "$1/standby.signal" && echo "primary_conninfo = 'host=$dir/$2.socket port=5432 user=meridian'" >>"$1/postgresql.auto.conf"; }
create a
echo 'fsync = off' >>a/postgresql.conf
start a
"$bin/pg_basebackup" -h "$dir/a.socket" -p 5432 -U meridian -D b -c fast --no-sync >>log 2>&1 || fail
follow b a
start b
until [ "$("$bin/psql" -XAt -h "$dir/a.socket" -p 5432 -U meridian -c 'SELECT state FROM pg_stat_replication' postgres)" = streaming ]; do sleep 0.05; done
ln -s a.socket address
while echo "$dir" && read -r step; do
	case $step in
	switch)
		{ "$bin/pg_ctl" -D a -m fast -t 600 stop && "$bin/pg_ctl" -D b -t 600 promote; } >>log 2>&1 || fail
		follow a b
		start a
		;;
	move) ln -sfn b.socket address ;;
	esac
done`

// Pair is a primary server with a standby.
type Pair struct {
	URL     string // leads to the first primary until MoveAddress
	BothURL string // names both servers, the first primary first

	t      testing.TB
	script *script
}

// NewPair starts two servers that end with the test. It skips the test if PostgreSQL is not installed.
func NewPair(t testing.TB) *Pair {
	t.Helper()
	s := startFor(t, commandOf(t, pairScript, postgresPrograms(t)))
	return &Pair{URL: urlOf(s.dir + "/address"), BothURL: urlOf(s.dir+"/a.socket", s.dir+"/b.socket"), t: t, script: s}
}

// SwitchOver stops the primary, promotes the standby, and starts the former primary as its standby.
func (p *Pair) SwitchOver() { p.step("switch") }

// MoveAddress lets new connections to URL reach the new primary. Open connections stay where they are, as after a change in DNS.
func (p *Pair) MoveAddress() { p.step("move") }

func (p *Pair) step(name string) {
	p.t.Helper()
	_, err := fmt.Fprintln(p.script.input, name)
	if err == nil {
		err = p.script.await()
	}
	if err != nil {
		p.t.Fatalf("testdb: %s: %v", name, err)
	}
}
