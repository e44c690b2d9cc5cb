package store

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

func (d db) finds(asker, name string, directory bool) (ids []string) {
	for _, n := range d.do(Request{Search: &Search{User: asker, Words: user.Words(name), Directory: directory}}).Found.Users {
		ids = append(ids, n.User)
	}
	return ids
}

func TestSearch(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		put := func(id, name string, change user.Change) {
			change.Name = &name
			d.do(Request{Update: &Update{User: id, Change: change}})
		}
		for id, name := range map[string]string{"zoe": "Zoë Groß-Núñez", "ahmad": "أَحْمَد الخطيب", "wang": "王小明", "odd": `100% a_b c\d`, "plain": "1000 axb"} {
			put(id, name, user.Change{})
		}
		for name, want := range map[string][]string{
			"ZOE": {"zoe"}, "nun gross": {"zoe"}, "oe": nil, "zoe x": nil, "احمد": {"ahmad"}, "خطي": {"ahmad"}, "الخ": {"ahmad"}, "小明": {"wang"},
			"%": nil, "_": nil, "100%": {"odd"}, "a_": {"odd"}, `c\`: {"odd"}, "100": {"odd", "plain"},
		} {
			require.Equal(t, want, d.finds("me", name, true), name)
		}

		put("me", "Kim", user.Change{Contacts: &[]string{"contact", "blocker"}})
		put("contact", "Kim B", user.Change{VisibleTo: new(user.Nobody)})
		put("called", "Kim C", user.Change{})
		put("fan", "Kim A", user.Change{Contacts: &[]string{"me"}})
		put("public", "Kim", user.Change{VisibleTo: new(user.Everyone)})
		put("stranger", "Kim D", user.Change{Contacts: &[]string{"ME"}})
		put("hidden", "Kim", user.Change{VisibleTo: new(user.Nobody)})
		put("blocker", "Kim", user.Change{VisibleTo: new(user.Everyone), Blocked: &[]string{"me"}})
		d.do(Request{Journal: &Journal{Calls: []*call.Record{talk(1, "called", "me"), talk(2, "called", "stranger")}}})
		require.Equal(t, []string{"contact", "called", "fan", "public"}, d.finds("me", "kim", false))
		require.Equal(t, []string{"contact", "called", "fan", "public", "stranger"}, d.finds("me", "kim", true))

		d.exec(`UPDATE users SET name = 'Renée' WHERE id = 'zoe'`) // as a node of an earlier release does
		for range 2 {
			require.Equal(t, []string{"zoe"}, d.finds("me", "renee", true))
			require.Empty(t, d.finds("me", "zoe", true))
			require.Empty(t, d.finds("me", "renee", false))
			d.do(Request{Expire: &Retention{}})
		}
		d.exec(`DELETE FROM users WHERE words_of <> name`)
		require.Equal(t, []string{"zoe"}, d.finds("me", "renee", true), "the sweep has written her words")

		for n := range maxFound + 1 {
			put(fmt.Sprint("many", n), "Many", user.Change{})
		}
		require.Len(t, d.finds("me", "many", true), maxFound)
	})
}

func TestSearchKnowsOnlyThoseWhoWereAdmitted(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		c := call.StartMeeting(talk(1, "", "").ID, "eu", "", call.Visitor{User: "host", Link: "L"}, t0)
		for _, id := range []string{"host", "admitted", "waiting", "denied", "gone"} {
			d.do(Request{Update: &Update{User: id, Change: user.Change{Name: new("Kim")}}})
			require.NoError(t, c.Join(call.Visitor{User: id, Device: "d", Link: "L", Owner: id == "host"}, t0))
		}
		c.Of("admitted").State = call.Accepted
		c.Of("denied").State, c.Of("denied").Removed = call.Declined, true
		require.NoError(t, c.Leave("gone", "", 0, t0))
		d.do(Request{Journal: &Journal{Calls: []*call.Record{{Call: c}}}})
		for asker, want := range map[string][]string{"host": {"admitted"}, "admitted": {"host"}, "waiting": nil, "denied": nil, "gone": nil} {
			require.Equal(t, want, d.finds(asker, "kim", false), asker)
		}
	})
}

// BenchmarkSearch looks for a name that nobody has, which reads the rows of all 100,000 users.
func BenchmarkSearch(b *testing.B) {
	s, err := OpenSQLite(b.Context(), filepath.Join(b.TempDir(), "calls.db"))
	require.NoError(b, err)
	b.Cleanup(func() { _ = s.Close() })
	require.NoError(b, s.engine.Do(b.Context(), sqldb.KindSweep, "", func(s *sqldb.Session) error {
		s.Exec(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100000)
			INSERT INTO users SELECT 'u' || i, 'Kim ' || i, ?, 1, 0, 0, ' kim ' || i, 'Kim ' || i, '' FROM n`, sqldb.Encode(user.New("", "").Settings))
		return nil
	}))
	for b.Loop() {
		_, err := s.Do(b.Context(), &Request{Search: &Search{User: "u1", Words: []string{"zz"}}})
		require.NoError(b, err)
	}
}
