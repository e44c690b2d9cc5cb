package store

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

var t0 = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

type db struct {
	*Store
	t      *testing.T
	reopen func() (*Store, error)

	project mesh.Project // of the requests of do
}

func (d db) do(r Request) *Response {
	d.t.Helper()
	if r.Now.IsZero() {
		r.Now = t0
	}
	r.Project = d.project
	out, err := d.Do(d.t.Context(), &r)
	require.NoError(d.t, err)
	return out
}

// scope returns the project's rows in the tables that package sqldb serves itself.
func (d db) scope() sqldb.Scope { return sqldb.Scope{Engine: d.engine, Project: d.project} }

func (d db) exec(statement string) {
	d.t.Helper()
	require.NoError(d.t, d.engine.Do(d.t.Context(), sqldb.KindSweep, "", func(s *sqldb.Session) error {
		s.Exec(statement)
		return nil
	}))
}

func open(t *testing.T, reopen func() (*Store, error)) db {
	s, err := reopen()
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return db{Store: s, t: t, reopen: reopen}
}

func sqlite(t *testing.T, file string) db {
	return open(t, func() (*Store, error) { return OpenSQLite(t.Context(), file) })
}

func engines(t *testing.T, test func(*testing.T, db)) {
	t.Run("sqlite", func(t *testing.T) { test(t, sqlite(t, filepath.Join(t.TempDir(), "a folder? #1", "calls.db"))) })
	t.Run("postgres", func(t *testing.T) {
		source := testdb.Postgres(t)
		test(t, open(t, func() (*Store, error) { return OpenPostgres(t.Context(), source) }))
	})
	t.Run("pgbouncer", func(t *testing.T) {
		source := testdb.PgBouncer(t, testdb.Postgres(t))
		test(t, open(t, func() (*Store, error) { return OpenPostgres(t.Context(), source) }))
	})
}

// talk returns a call of a minute that started on a day.
func talk(day int, from, to string) *call.Record {
	began := t0.AddDate(0, 0, day)
	c, _ := call.Start(call.Terms{
		ID: firstID(began) + "-7000-8000-000000000000", Caller: call.Invitee{User: from, Name: "Name of " + from}, To: []call.Invitee{{User: to}}, RingFor: time.Minute,
	}, began)
	_ = c.Accept(to, "", false, began.Add(time.Second))
	_ = c.Leave(to, "", 0, began.Add(61*time.Second))
	return &call.Record{Call: c, Node: "a"}
}

var phone = &user.Address{Service: "apns", Token: "alert-token", VoIPToken: "voip-token"}

// fill writes something of every kind.
func fill(d db) {
	d.do(Request{Update: &Update{User: "alice", Seen: true, Change: user.Change{Name: new("Alice'); --"), Blocked: &[]string{"z", "m"}}}})
	d.do(Request{Update: &Update{User: "alice", Device: "phone", Push: phone, Where: "settings"}})
	d.do(Request{Update: &Update{User: "bob"}, Now: t0.AddDate(0, 0, 5)})
	d.do(Request{Journal: &Journal{
		Calls:     []*call.Record{talk(1, "alice", "bob"), talk(2, "bob", "alice"), talk(3, "bob", "carol")},
		Qualities: []call.Quality{{Call: talk(1, "", "").ID, User: "alice", Region: "eu", Network: "wifi", Loss: 0.5, Freezes: 3, MOS: 2, Reported: true}},
	}})
}

func checkFilled(t *testing.T, d db) {
	got := d.do(Request{Users: []string{"nobody", "alice"}, Consents: "alice", Calls: &Query{User: "alice", Limit: 9, Qualities: true}, Statistics: t0})
	want := user.New("alice", "Alice'); --")
	want.Blocked, want.LastSeen, want.Version = []string{"m", "z"}, t0, t0.UnixMilli()+2
	want.Devices = []user.Device{{ID: "phone", Push: phone, ReadUntil: t0}}
	require.Equal(t, []user.User{want}, got.Users)
	require.Equal(t, []user.Consent{{Purpose: "push", Device: "phone", Given: true, Where: "settings", At: t0}}, got.Consents)
	require.Equal(t, []call.Record{*talk(2, "bob", "alice"), *talk(1, "alice", "bob")}, got.Calls)
	require.Len(t, got.Qualities, 1)
	require.Equal(t, &Statistics{
		Since: t0, Calls: 3, Answered: 3, AnswerRate: 1, MeanSeconds: 60, Outcomes: map[string]int{"completed": 3}, Failures: map[string]int{},
		Quality: []GroupQuality{{Region: "eu", Network: "wifi", Participants: 1, Loss: 0.5, Freezes: 3, MOS: 2}},
	}, got.Statistics)
}

func TestWhatIsWrittenIsRead(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		fill(d)
		checkFilled(t, open(t, d.reopen))

		page := d.do(Request{Calls: &Query{User: "bob", Before: talk(3, "", "").ID, Limit: 1}})
		require.Equal(t, []call.Record{*talk(2, "bob", "alice")}, page.Calls)
		d.do(Request{Journal: &Journal{Visits: []Visit{{User: "alice", Device: "phone", ReadUntil: t0.AddDate(0, 0, 2)}}}})
		unread := d.do(Request{Calls: &Query{User: "alice", UnreadBy: "phone", Limit: 9}})
		require.Equal(t, []call.Record{*talk(2, "bob", "alice")}, unread.Calls)
	})
}

func TestOlderWritesHaveNoEffect(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		fill(d)
		stale := talk(1, "alice", "bob")
		stale.Version, stale.Outcome = 1, ""
		d.do(Request{Journal: &Journal{
			Calls: []*call.Record{stale}, Qualities: []call.Quality{{Call: stale.ID, User: "alice", Region: "measured by a node"}},
			Visits: []Visit{{User: "alice", Device: "phone", Seen: t0.Add(-time.Hour)}, {User: "nobody", Device: "x", Seen: t0}},
		}})
		checkFilled(t, d)
	})
}

func TestDevices(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		fill(d)
		changed := d.do(Request{Update: &Update{User: "bob", Device: "second-hand", Push: phone}}).Users
		require.Nil(t, changed[0].Device("phone").Push, "alice's rings no longer go to the phone that bob signed in on")
		require.Equal(t, phone, changed[1].Device("second-hand").Push)

		bob := d.do(Request{Update: &Update{User: "bob", Device: "second-hand", Dead: "voip-token"}}).Users[0]
		require.Equal(t, &user.Address{Service: "apns", Token: "alert-token"}, bob.Devices[0].Push)
		require.Greater(t, bob.Version, changed[1].Version)
		require.Empty(t, d.do(Request{Update: &Update{User: "nobody", Device: "x", Remove: true}}).Users)

		for i := range user.MaxDevices {
			bob = d.do(Request{Update: &Update{User: "bob", Device: strconv.Itoa(i)}, Now: t0.Add(time.Duration(i+1) * time.Second)}).Users[0]
		}
		require.Len(t, bob.Devices, user.MaxDevices)
		require.Nil(t, bob.Device("second-hand"))
	})
}

func TestErase(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		fill(d)
		var many Journal
		for day := range sqldb.RowsPerTransaction {
			many.Calls = append(many.Calls, talk(10+day, "alice", "dora"))
		}
		d.do(Request{Journal: &many})
		require.Equal(t, &Erased{Users: 1, Devices: 1, Consents: 1, Calls: 2 + sqldb.RowsPerTransaction, Qualities: 1}, d.do(Request{Erase: "alice"}).Erased)
		got := d.do(Request{Users: []string{"alice"}, Calls: &Query{User: "bob", Limit: 9, Qualities: true}})
		require.Len(t, got.Calls, 3)
		require.NotContains(t, sqldb.Encode(got), "alice")
		require.Equal(t, &Erased{}, d.do(Request{Erase: "alice"}).Erased)
	})
}

func TestErasedUserIsNotInTheFiles(t *testing.T) {
	dir := t.TempDir()
	d := sqlite(t, filepath.Join(dir, "calls.db"))
	fill(d)
	d.do(Request{Erase: "alice"})
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	all := ""
	for _, name := range files {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		all += string(text)
	}
	require.Contains(t, all, "carol")
	for _, gone := range []string{"alice", "Alice", "voip-token"} {
		require.NotContains(t, all, gone)
	}
}

func TestExpire(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		fill(d)
		d.do(Request{Expire: &Retention{}})
		checkFilled(t, d)
		for d.do(Request{Expire: &Retention{CallsBefore: t0.AddDate(0, 0, 2), UsersBefore: t0.AddDate(0, 0, 4)}}).More {
		}
		got := d.do(Request{Users: []string{"alice", "bob"}, Consents: "alice", Calls: &Query{User: "bob", Limit: 9}, Statistics: t0})
		require.Len(t, got.Users, 1)
		require.Len(t, got.Calls, 2)
		require.Empty(t, got.Consents)
		require.Empty(t, got.Statistics.Quality)
	})
}

func TestNewerFormatIsRefused(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		d.exec(`INSERT INTO calls_format (version_id, is_applied) VALUES (99, true)`)
		_, err := d.reopen()
		require.ErrorIs(t, err, sqldb.ErrNewer)
		require.ErrorContains(t, err, "format 99")
	})
}

func TestFullDatabaseStillReads(t *testing.T) {
	d := sqlite(t, filepath.Join(t.TempDir(), "calls.db"))
	fill(d)
	d.exec(`PRAGMA max_page_count = 1`)
	var many Journal
	for day := range 100 {
		many.Calls = append(many.Calls, talk(10+day, "alice", "dora"))
	}
	_, err := d.Do(t.Context(), &Request{Journal: &many})
	require.ErrorContains(t, err, "full")
	checkFilled(t, d)
}

// The file of a new format is written by MERIDIAN_WRITE_FORMAT=1 go test -run TestEveryFormatOpens, before the format is released.
func TestEveryFormatOpens(t *testing.T) {
	formats, err := os.ReadDir("../../../cluster/db/sqldb/migrations")
	require.NoError(t, err)
	if os.Getenv("MERIDIAN_WRITE_FORMAT") != "" {
		d := sqlite(t, fmt.Sprintf("testdata/format-%d.db", len(formats)))
		fill(d)
		require.NoError(t, d.Close())
	}
	for n := range formats {
		old, err := os.ReadFile(fmt.Sprintf("testdata/format-%d.db", n+1))
		require.NoError(t, err)
		file := filepath.Join(t.TempDir(), "calls.db")
		require.NoError(t, os.WriteFile(file, old, 0o600))
		d := sqlite(t, file)
		checkFilled(t, d)
		checkOnlyDefault(t, d)
	}
}

func TestPasswordIsNotShown(t *testing.T) {
	for _, source := range []string{"mysql://me:hunter2@db/x", "postgres://me:hunter2@db:port/x", "postgres://me:hunter2@127.0.0.1:1/x"} {
		_, err := OpenPostgres(t.Context(), source)
		require.Error(t, err)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

// BenchmarkJournal writes ended calls as a node does, a hundred in each transaction.
//
// On the machine of docs/planning/performance.md, SQLite stores 16,000 calls a second, and PostgreSQL 11,000
// (go test ./services/calls/store -bench Journal).
func BenchmarkJournal(b *testing.B) {
	for name, open := range map[string]func(*testing.B) (*Store, error){
		"sqlite": func(b *testing.B) (*Store, error) {
			return OpenSQLite(b.Context(), filepath.Join(b.TempDir(), "calls.db"))
		},
		"postgres": func(b *testing.B) (*Store, error) { return OpenPostgres(b.Context(), testdb.Postgres(b)) },
	} {
		b.Run(name, func(b *testing.B) {
			s, err := open(b)
			require.NoError(b, err)
			defer func() { _ = s.Close() }()
			calls := 0
			for b.Loop() {
				var j Journal
				for range 100 {
					calls++
					j.Calls = append(j.Calls, talk(calls, fmt.Sprint("a", calls%5000), fmt.Sprint("b", calls%5000)))
					j.Calls[len(j.Calls)-1].ID = firstID(t0.Add(time.Duration(calls) * time.Millisecond))
				}
				_, err := s.Do(b.Context(), &Request{Journal: &j})
				require.NoError(b, err)
			}
			b.ReportMetric(float64(calls)/b.Elapsed().Seconds(), "calls/s")
		})
	}
}
