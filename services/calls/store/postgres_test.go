package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

const rtt = 250 * time.Millisecond

// farAway runs a test in virtual time, with a filled database that is a round trip of rtt away.
func farAway(t *testing.T, test func(*testing.T, db, *testdb.Distance)) {
	source := testdb.Postgres(t)
	testbubble.Run(t, func(t *testing.T) {
		far := &testdb.Distance{RTT: rtt}
		d := open(t, func() (*Store, error) {
			return Open(t.Context(), sqldb.Config{Postgres: source, Create: true, Dial: far.Dial})
		})
		fill(d)
		test(t, d, far)
	})
}

func TestRoundTrips(t *testing.T) {
	farAway(t, func(t *testing.T, d db, _ *testdb.Distance) {
		var many Journal
		for day := range 150 {
			many.Calls = append(many.Calls, talk(10+day, "alice", "dora"))
			many.Visits = append(many.Visits, Visit{User: "alice", Device: "phone", Seen: t0})
		}
		checkFilled(t, d) // opens the other connections
		for _, c := range []struct {
			name    string
			request Request
			trips   time.Duration
		}{
			{"the users of a ring", Request{Users: []string{"alice", "bob"}}, 1},
			{"history", Request{Calls: &Query{User: "alice", Limit: 9, Qualities: true}, Consents: "alice"}, 1},
			{"journal", Request{Journal: &many}, 1},
			{"statistics", Request{Statistics: t0}, 1},
			{"an inbox opens", Request{Update: &Update{User: "bob", Device: "new"}, Calls: &Query{User: "bob", UnreadBy: "new", Limit: 9}}, 2},
			{"an address changes its user", Request{Update: &Update{User: "bob", Device: "new", Push: phone}}, 2},
			{"erasure", Request{Erase: "alice"}, 2},
			{"expiry", Request{Expire: &Retention{CallsBefore: t0.AddDate(1, 0, 0), UsersBefore: t0.AddDate(1, 0, 0)}}, 2},
		} {
			began := time.Now()
			d.do(c.request)
			require.Equal(t, c.trips*rtt, time.Since(began), c.name)
		}
	})
}

func TestLookUpAfterAPauseTakesOneRoundTrip(t *testing.T) {
	farAway(t, func(t *testing.T, d db, _ *testdb.Distance) {
		for pause := sqldb.PingAfter; pause < 3*sqldb.PingAfter; pause += 330 * time.Millisecond {
			time.Sleep(pause)
			began := time.Now()
			require.Len(t, d.do(Request{Users: []string{"alice"}}).Users, 1)
			require.Equal(t, rtt, time.Since(began))
		}
	})
}

// The devices of a failed node connect at once.
func TestWaitingRequestsShareRoundTrips(t *testing.T) {
	farAway(t, func(t *testing.T, d db, far *testdb.Distance) {
		const devices = 600
		for range 2 { // Each of the two connections for rings is used, so that no ping of an idle one is counted.
			d.do(Request{Users: []string{"alice"}})
		}
		before := far.Trips()
		var all errgroup.Group
		for i := range devices {
			id := fmt.Sprint("user", i)
			all.Go(func() error {
				got, err := d.Do(t.Context(), &Request{Now: t0, Update: &Update{User: id, Device: "phone"}})
				if err == nil && (len(got.Users) != 1 || got.Users[0].ID != id || got.Users[0].Device("phone") == nil) {
					err = fmt.Errorf("%s got %+v", id, got.Users)
				}
				return err
			})
		}
		synctest.Wait()
		began := time.Now()
		d.do(Request{Users: []string{"alice"}})
		require.Equal(t, rtt, time.Since(began), "a ring does not wait for them")
		require.NoError(t, all.Wait())
		require.LessOrEqual(t, far.Trips()-before, 2*(devices/sqldb.MaxGroup+2)+1)
	})
}

func TestOnlyTheFaultyRequestOfAGroupFails(t *testing.T) {
	farAway(t, func(t *testing.T, d db, _ *testdb.Distance) {
		ids := []string{"a", "b", "c", "d", "e", "f\x00", "g", "h"} // PostgreSQL refuses a zero byte
		errs := make([]error, len(ids))
		var all errgroup.Group
		for i, id := range ids {
			all.Go(func() error {
				_, errs[i] = d.Do(t.Context(), &Request{Now: t0, Update: &Update{User: id}})
				return nil
			})
			synctest.Wait()
		}
		require.NoError(t, all.Wait())
		for i, id := range ids {
			require.Equal(t, id == "f\x00", errs[i] != nil, "%q: %v", id, errs[i])
		}
		require.Len(t, d.do(Request{Users: []string{"a", "b", "c", "d", "e", "g", "h"}}).Users, 7)
	})
}

// Four nodes migrate an empty database at once, and then change the same few users.
func TestManyWritersThroughPgBouncer(t *testing.T) {
	source := testdb.PgBouncer(t, testdb.Postgres(t))
	nodes := make([]*Store, 4)
	var all errgroup.Group
	for i := range nodes {
		all.Go(func() (err error) {
			if nodes[i], err = OpenPostgres(t.Context(), source); err == nil {
				t.Cleanup(func() { _ = nodes[i].Close() })
			}
			return err
		})
	}
	require.NoError(t, all.Wait())
	const writes, users = 100, 5
	for i := range writes {
		all.Go(func() error {
			up := &Update{User: fmt.Sprint("user", i%users), Change: user.Change{Name: new(fmt.Sprint("name", i))}}
			_, err := nodes[i%len(nodes)].Do(t.Context(), &Request{Now: t0, Update: up})
			return err
		})
		all.Go(func() error {
			_, err := nodes[i%len(nodes)].Do(t.Context(), &Request{Journal: &Journal{Calls: []*call.Record{talk(i, "alice", "bob")}}})
			return err
		})
	}
	require.NoError(t, all.Wait())
	got := db{Store: nodes[0], t: t}.do(Request{Users: []string{"user0"}, Statistics: t0})
	require.Equal(t, t0.UnixMilli()+writes/users, got.Users[0].Version, "no change is lost")
	require.Equal(t, writes, got.Statistics.Calls)
}

func TestSwitchOver(t *testing.T) {
	pair := testdb.NewPair(t)
	connect := func(source string) db {
		return open(t, func() (*Store, error) { return OpenPostgres(t.Context(), source) })
	}
	d, both := connect(pair.URL), connect(pair.BothURL)
	fill(d)
	checkFilled(t, both)

	pair.SwitchOver()
	checkFilled(t, d) // the former primary still answers reads
	_, err := d.Do(t.Context(), &Request{Now: t0, Update: &Update{User: "carol"}})
	require.ErrorContains(t, err, "25006")
	both.do(Request{Update: &Update{User: "dora"}})

	pair.MoveAddress()
	d.do(Request{Update: &Update{User: "carol"}})
	d.do(Request{Journal: &Journal{Calls: []*call.Record{talk(9, "carol", "dora")}}})
	for _, k := range []sqldb.Kind{sqldb.KindLookUp, sqldb.KindLookUp, sqldb.KindRead, sqldb.KindScan} {
		var server []string
		require.NoError(t, d.engine.Do(t.Context(), k, "", func(s *sqldb.Session) error {
			s.Texts(&server, `SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END`)
			return nil
		}))
		require.Equal(t, []string{"primary"}, server, "reads follow the writes")
	}
}

func TestMissingDatabaseIsNotCreated(t *testing.T) {
	for name, cfg := range map[string]sqldb.Config{
		"sqlite": {File: t.TempDir() + "/calls.db"}, "postgres": {Postgres: testdb.Postgres(t)},
	} {
		for _, step := range []struct {
			create bool
			want   error
		}{{false, sqldb.ErrMissing}, {false, sqldb.ErrMissing}, {true, nil}, {false, nil}} {
			cfg.Create = step.create
			s, err := Open(t.Context(), cfg)
			require.ErrorIs(t, err, step.want, name)
			if err == nil {
				require.NoError(t, s.Close())
			}
		}
	}
}
