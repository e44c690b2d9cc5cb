package test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// onBothEngines runs a scenario in a mesh with SQLite on three voters, and in one with PostgreSQL.
func onBothEngines(t *testing.T, scenario func(*testing.T, *cluster)) {
	onPostgresAnd(t, newReplicatedCluster, scenario)
}

// onBothEnginesWithOneVoter is for scenarios that take more than twice as long on three voters.
func onBothEnginesWithOneVoter(t *testing.T, scenario func(*testing.T, *cluster)) {
	onPostgresAnd(t, func(t *testing.T) *cluster { return newCluster(t) }, scenario)
}

func onPostgresAnd(t *testing.T, withSQLite func(*testing.T) *cluster, scenario func(*testing.T, *cluster)) {
	t.Run("sqlite", func(t *testing.T) {
		testbubble.Run(t, func(t *testing.T) { scenario(t, withSQLite(t)) })
	})
	t.Run("postgres", func(t *testing.T) {
		database := testdb.Postgres(t)
		require.NoError(t, db.Create(t.Context(), db.Config{Postgres: database, Dir: t.TempDir()}))
		testbubble.Run(t, func(t *testing.T) {
			// Without an RTT, because virtual time stands still while a node waits for a lock.
			near := new(testdb.Distance)
			scenario(t, newClusterDialling(t, near.Dial, func(c *calls.Config) { c.Database = database }))
		})
	})
}

func TestBlockOutlastsAContactFromAnotherDevice(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		phone, laptop := m.b.as("alice"), m.c.as("alice")
		inboxes := []*device{phone.connect("phone"), laptop.connect("laptop")}
		phone.ok("PUT", "/v1/users/me", `{"blocked":{"add":["carol"]}}`)
		laptop.ok("PUT", "/v1/users/me", `{"contacts":{"add":["bob"]},"blocked":{"remove":["bob"]}}`)

		m.a.as("carol").refused(404, "no_user", "POST", "/v1/calls", `{"to":["alice"]}`)
		now := m.a.as("alice").profile()
		require.Equal(t, [][]string{{"bob"}, {"carol"}}, [][]string{now.Contacts, now.Blocked})
		for _, d := range inboxes {
			d.learns(now)
		}

		m.a.as("").ok("PUT", "/v1/users/alice", `{"blocked":["eve"]}`) // An array replaces the list.
		now = phone.profile()
		require.Equal(t, []string{"eve"}, now.Blocked)
		inboxes[0].learns(now)
	})
}

func TestBlockThatWasAddedSinglyHoldsWithoutTheDatabase(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("alice").ok("PUT", "/v1/users/me", `{"blocked":{"add":["carol","dora"]}}`)
		m.b.as("alice").ok("PUT", "/v1/users/me", `{"blocked":{"add":["eve"],"remove":["dora"]}}`)
		time.Sleep(5 * time.Minute) // No node has her in memory.
		m.a.kill()
		time.Sleep(2 * gossipTakes)
		phone := m.b.as("alice").connect("phone")
		for _, caller := range []string{"carol", "eve"} {
			m.c.as(caller).refused(404, "no_user", "POST", "/v1/calls", `{"to":["alice"]}`)
		}
		m.c.as("dora").call("alice")
		phone.next("ring")
	})
}

// writer changes entries and one setting that no other writer does, and remembers what was acknowledged.
type writer struct {
	client
	id    int
	dice  *rand.Rand
	lists map[string]map[string]bool // by the name of the list
	chose string                     // the latest value of its setting
}

// ownSettings has a setting for each writer: its route, its field and its values.
var ownSettings = []struct {
	path, field string
	values      []string
}{
	{"/v1/presence", "status", []string{`"online"`, `"away"`, `"dnd"`}},
	{"/v1/presence", "visible_to", []string{`"contacts"`, `"everyone"`, `"nobody"`}},
	{"/v1/users/me", "direct", []string{"true", "false"}},
	{"/v1/users/me", "unlisted", []string{"true"}},
	{"link", "admission", []string{`"hosts"`, `"users"`, `"anybody"`}},
}

func (w *writer) choose(link string) {
	own := ownSettings[w.id]
	w.chose = fmt.Sprintf("%q:%s", own.field, own.values[w.dice.IntN(len(own.values))])
	w.ok("PUT", strings.Replace(own.path, "link", link, 1), "{"+w.chose+"}")
}

func (w *writer) edit(link, pushKey string) {
	list := []string{"contacts", "blocked", "hosts", "devices"}[w.dice.IntN(4)]
	entry, adds := fmt.Sprintf("w%d-%d", w.id, w.dice.IntN(3)), w.dice.IntN(3) > 0
	body := fmt.Sprintf(`{%q:{%q:[%q]}}`, list, map[bool]string{true: "add", false: "remove"}[adds], entry)
	switch {
	case list == "devices" && adds:
		w.ok("PUT", "/v1/devices/"+entry, string(w.node.cluster.push.Subscribe(entry, pushKey)))
	case list == "devices":
		w.ok("DELETE", "/v1/devices/"+entry, "")
	case list == "hosts":
		w.ok("PUT", link, body)
	default:
		w.ok("PUT", "/v1/users/me", body)
	}
	if w.lists[list] == nil {
		w.lists[list] = map[string]bool{}
	}
	w.lists[list][entry] = adds
}

func TestConcurrentWritersKeepEachOthersChanges(t *testing.T) {
	onBothEngines(t, func(t *testing.T, m *cluster) {
		for seed := range uint64(3) {
			name := fmt.Sprint("user-", seed)
			first := m.a.as(name)
			link, pushKey, inbox := "/v1/links/"+first.link("{}").ID, m.a.WebPushKey(), m.c.as(name).connect("inbox")
			var writers []*writer
			var wg sync.WaitGroup
			for id := range ownSettings {
				w := &writer{
					client: m.all()[id%3].as(name), id: id, dice: rand.New(rand.NewPCG(seed, uint64(id))),
					lists: map[string]map[string]bool{},
				}
				writers = append(writers, w)
				wg.Go(func() {
					for step := range 12 {
						// All writers start a step within a few RTTs between nodes, and often at the same instant.
						time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
						if time.Sleep(time.Duration(w.dice.IntN(3)) * oneWay); step%4 == 0 {
							w.choose(link)
						} else {
							w.edit(link, pushKey)
						}
					}
				})
			}
			wg.Wait()

			want := map[string][]string{"devices": {"inbox"}}
			for _, w := range writers {
				for list, entries := range w.lists {
					maps.DeleteFunc(entries, func(_ string, has bool) bool { return !has })
					want[list] = slices.AppendSeq(want[list], maps.Keys(entries))
				}
			}
			for _, n := range m.all() {
				c := n.as(name)
				got, devices := c.profile(), []string{}
				for _, d := range got.Devices {
					devices = append(devices, d.ID)
				}
				require.ElementsMatch(t, want["contacts"], got.Contacts, "seed %d", seed)
				require.ElementsMatch(t, want["blocked"], got.Blocked, "seed %d", seed)
				require.ElementsMatch(t, want["devices"], devices, "seed %d", seed)
				require.ElementsMatch(t, want["hosts"], c.links()[0].Hosts.All(), "seed %d", seed)
				all := c.ok("GET", "/v1/users/me", "").text + c.ok("GET", "/v1/links", "").text
				for _, w := range writers {
					require.Contains(t, all, w.chose, "seed %d", seed)
				}
			}
			inbox.learns(m.c.as(name).profile())
		}
	})
}

// entries returns the JSON of so many different IDs.
func entries(n int) string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf(`"u%d"`, i)
	}
	return "[" + strings.Join(ids, ",") + "]"
}

func TestEntriesThatCannotBeAddedChangeNothing(t *testing.T) {
	onBothEngines(t, func(t *testing.T, m *cluster) {
		alice := m.b.as("alice")
		link := "/v1/links/" + alice.link("{}").ID
		alice.ok("PUT", "/v1/users/me", `{"contacts":{"add":`+entries(user.MaxList)+`}}`)
		alice.ok("PUT", link, `{"hosts":{"add":`+entries(store.MaxLinkHosts)+`}}`)
		before, links := alice.profile(), alice.links()
		for _, bad := range []struct{ path, body, cause string }{
			{"/v1/users/me", `{"status":"dnd","contacts":{"add":["bob"]}}`, "contacts would have more than 1000"},
			{"/v1/users/me", `{"blocked":{"ad":["bob"]}}`, `blocked must be`},
			{"/v1/users/me", `{"blocked":"bob"}`, `blocked must be`},
			{"/v1/users/me", `{"blocked":{"add":[""]}}`, "a user in blocked is empty"},
			{"/v1/users/me", `{"blocked":{"add":["bob"],"remove":["bob"]}}`, "both added and removed"},
			{link, `{"admission":"anybody","hosts":{"add":["bob"]}}`, "hosts would have more than 50"},
			{link, `{"hosts":{"add":["guest_` + strings.Repeat("0", 32) + `"],"remove":["u1"]}}`, "guest"},
		} {
			require.Contains(t, alice.refused(400, "invalid", "PUT", bad.path, bad.body).text, bad.cause)
		}
		m.c.as("u1").refused(403, "forbidden", "PUT", link, `{"hosts":{"add":["eve"],"remove":["u2"]}}`)
		require.Equal(t, before, alice.profile())
		require.Equal(t, links, alice.links())

		alice.ok("PUT", "/v1/users/me", `{"contacts":{"add":["bob","u1"],"remove":["u0","nobody"]}}`)
		require.Len(t, alice.profile().Contacts, user.MaxList)
		alice.ok("PUT", link, `{"hosts":{"add":["alice","bob","u1"],"remove":["u0"]}}`)
		require.Len(t, alice.links()[0].Hosts.All(), store.MaxLinkHosts)
	})
}
