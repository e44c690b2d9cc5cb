package store

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

func adding(id, owner, into string, life time.Duration) Request {
	l := &Link{ID: id, Code: "code of " + id, User: owner, Call: into, CreatedAt: t0, ExpiresAt: t0.Add(life)}
	return Request{Now: t0, Update: &Update{User: owner, Change: user.Change{Name: new("Name")}}, Links: &LinkRequest{User: owner, Add: l}}
}

func (d db) rows(table string) int {
	var all []string
	require.NoError(d.t, d.engine.Do(d.t.Context(), sqldb.KindRead, "", func(s *sqldb.Session) error {
		s.Texts(&all, `SELECT 'row' FROM `+table)
		return nil
	}))
	return len(all)
}

func TestLinksWorkUntilTheyEnd(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		works := func(id string, at time.Duration) bool {
			return len(d.do(Request{Links: &LinkRequest{ID: id}, Now: t0.Add(at)}).Links) == 1
		}
		ended := talk(1, "alice", "bob")
		require.Equal(t, []Link{{ID: "short", Code: "code of short", User: "alice", UserName: "Name", CreatedAt: t0, ExpiresAt: t0.Add(time.Minute)}},
			d.do(adding("short", "alice", "", time.Minute)).Links)
		for _, r := range []Request{adding("into", "alice", ended.ID, time.Hour), adding("long", "alice", "", time.Hour), adding("bob's", "bob", "", time.Hour)} {
			d.do(r)
		}
		require.Equal(t, []bool{true, false, true}, []bool{works("short", time.Second), works("short", time.Minute), works("into", 0)})
		d.do(Request{Journal: &Journal{Calls: []*call.Record{ended}}})
		require.False(t, works("into", 0))

		require.Equal(t, "first", d.do(Request{Links: &LinkRequest{ID: "long", Start: "first"}}).Links[0].Started)
		require.Equal(t, "first", d.do(Request{Links: &LinkRequest{ID: "long", Start: "second"}}).Links[0].Started)

		d.do(Request{Links: &LinkRequest{ID: "long", User: "bob", Remove: true}})
		d.do(Request{Expire: &Retention{LinksBefore: t0.Add(time.Minute)}})
		require.Equal(t, 2, d.rows("links"))
		require.Equal(t, 1, d.do(Request{Erase: "bob"}).Erased.Links)
		d.do(Request{Links: &LinkRequest{ID: "long", User: "alice", Remove: true}})
		require.Zero(t, d.rows("links"))
	})
}

func TestOnlyItsOwnerChangesALinkAndItsHostsGoWithIt(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		change := func(by string, r LinkRules) []any {
			l := d.do(Request{Now: t0, Links: &LinkRequest{ID: "team", User: by, Change: &r}}).Links[0]
			return []any{l.Hosts.All(), l.Admission}
		}
		add := func(id string, life time.Duration) {
			r := adding(id, "alice", "", life)
			r.Links.Add.Hosts = ListOf("bob", "carol")
			require.Equal(t, r.Links.Add.Hosts, d.do(r).Links[0].Hosts)
		}
		add("team", time.Hour)
		require.Equal(t, []any{[]string{"bob", "carol"}, Admission("")},
			change("bob", LinkRules{Hosts: []string{"eve"}, Admission: AdmitAnybody}))
		require.Equal(t, []any{[]string{"bob", "carol"}, AdmitUsers}, change("alice", LinkRules{Admission: AdmitUsers}))
		require.Equal(t, []any{[]string(nil), AdmitUsers}, change("alice", LinkRules{Hosts: []string{}}))
		change("alice", LinkRules{Hosts: []string{"bob", "dora"}})
		d.do(Request{Erase: "bob"})
		require.Equal(t, []any{[]string{"dora"}, AdmitUsers}, change("alice", LinkRules{}))

		for _, end := range []Request{
			{Links: &LinkRequest{ID: "brief", User: "alice", Remove: true}}, {Expire: &Retention{LinksBefore: t0.Add(time.Minute)}},
		} {
			add("brief", time.Minute)
			d.do(end)
			require.Equal(t, 1, d.rows("link_hosts"))
		}
		d.do(Request{Erase: "alice"})
		require.Zero(t, d.rows("link_hosts"))
	})
}

func TestLimitOfLinksHoldsForRequestsAtOnce(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		var wg sync.WaitGroup
		for part := range 4 {
			wg.Go(func() {
				for n := range MaxLinks / 3 {
					_, err := d.Do(t.Context(), new(adding(fmt.Sprint(part, "/", n), "alice", "", time.Hour)))
					assert.NoError(t, err)
				}
			})
		}
		wg.Wait()
		require.Equal(t, MaxLinks, d.rows("links"))
	})
}

func TestHistoryHasNoGuestsAndNobodyWhoWasReplaced(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		c := call.StartMeeting(talk(1, "", "").ID, "eu", "", call.Visitor{User: "alice", Link: "L"}, t0)
		come := func(user string) {
			require.NoError(t, c.Join(call.Visitor{User: user, Device: "d", Link: "L"}, t0))
			require.NoError(t, c.Leave(user, "", 0, t0))
		}
		save := func() { d.do(Request{Journal: &Journal{Calls: []*call.Record{{Call: c.Clone()}}}}) }
		come("bob")
		save()
		require.Equal(t, 2, d.rows("call_users"))
		for n := range call.KeptInvitations {
			come(call.GuestID(c.ID, fmt.Sprint(n)))
		}
		save()
		require.Equal(t, 1, d.rows("call_users"))
	})
}

func TestLinksAreCopied(t *testing.T) {
	source := create(t, newFile(t))
	want := open(t, func() (*Store, error) { return Open(t.Context(), source) }).do(adding("id", "alice", "", time.Hour)).Links
	eachTarget(t, func(t *testing.T, target func() sqldb.Config) {
		cfg := target()
		_, err := sqldb.Load(t.Context(), cfg, from(t.Context(), source))
		require.NoError(t, err)
		require.Equal(t, want, open(t, func() (*Store, error) { return Open(t.Context(), cfg) }).do(Request{Links: &LinkRequest{ID: "id"}}).Links)
	})
}
