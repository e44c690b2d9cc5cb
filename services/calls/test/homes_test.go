package test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// newMeshOf returns a mesh of the nodes a, b, c and so on.
func newMeshOf(t *testing.T, size int) *cluster {
	m := newCluster(t)
	for i := 3; i < size; i++ {
		m.start(mesh.NodeID(rune('a'+i)), t.TempDir())
	}
	time.Sleep(5 * time.Second)
	return m
}

func (m *cluster) homesOf(user string) []mesh.NodeID { return m.a.process.Homes("user/"+user, 2) }

// userAwayFrom returns a name of which none of some nodes is a home.
func (m *cluster) userAwayFrom(name string, nodes ...mesh.NodeID) string {
	for slices.ContainsFunc(m.homesOf(name), func(id mesh.NodeID) bool { return slices.Contains(nodes, id) }) {
		name += "x"
	}
	return name
}

// keeping returns the nodes that have any "calls" or "users" in memory.
func (m *cluster) keeping(what string) (ids []mesh.NodeID) {
	for _, n := range m.all() {
		if n.kept(what) > 0 {
			ids = append(ids, n.id)
		}
	}
	return ids
}

func TestCallAndUsersAreKnownToFewNodes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 12)
		time.Sleep(3 * time.Minute) // The user of the harness is forgotten.
		m.b.as("alice").connect("phone")
		phone := m.c.as("bob").connect("phone")
		c := m.b.as("alice").call("bob")
		phone.next("ring")
		time.Sleep(3 * time.Second)
		alice, bob := m.homesOf("alice"), m.homesOf("bob")
		require.Subset(t, slices.Concat(alice, bob, []mesh.NodeID{"b", "c"}), m.keeping("users"))
		require.Subset(t, append(m.a.process.Homes(c.ID, 2), alice[0], bob[0], "b", "c"), m.keeping("calls"))

		m.c.as("bob").act(c.ID, "decline")
		time.Sleep(3 * time.Minute)
		require.Empty(t, m.keeping("calls"))
	})
}

func TestNoRequestWaitsForANodeThatHasNoPart(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 12)
		alice, bob := m.b.as("alice"), m.c.as("bob")
		phone := bob.connect("phone")
		c := alice.call("bob")
		phone.next("ring")
		needed := slices.Concat(m.homesOf("alice"), m.homesOf("bob"), m.a.process.Homes(c.ID, 2), []mesh.NodeID{"a", "b", "c"})
		for _, n := range m.all() {
			if !slices.Contains(needed, n.id) {
				n.kill()
			}
		}
		began := time.Now()
		require.NoError(t, m.a.allows(bob.act(c.ID, "accept").ParticipantToken))
		bob.ok("PUT", "/v1/users/me", `{"blocked":["eve"]}`)
		m.a.as("dora").do("GET", "/v1/calls/"+c.ID, "")
		require.Len(t, m.a.as("alice").history(), 1)
		alice.act(c.ID, "leave")
		require.Less(t, time.Since(began), 40*oneWay)
	})
}

func TestRingNeedsAtMostOneLookUp(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		caller, stranger, contact, neighbour := m.userAwayFrom("alice", "b"), m.userAwayFrom("s", "b"), m.userAwayFrom("c", "b"), m.userAwayFrom("n", "b")
		alice := m.b.as(caller)
		alice.ok("PUT", "/v1/users/me", `{"contacts":["`+contact+`"]}`)
		alice.connect("phone")
		for callee, want := range map[string]struct {
			at   *node
			ways int
		}{stranger: {m.c, 3}, contact: {m.c, 1}, neighbour: {m.b, 0}} {
			phone := want.at.as(callee).connect("phone")
			for round := range 2 { // The first opens the connections.
				time.Sleep(time.Second)
				began, started := time.Now(), make(chan response)
				go func() { started <- alice.call(callee) }()
				phone.next("ring")
				if round > 0 {
					require.Equal(t, want.ways, int(time.Since(began)/oneWay), callee)
				}
				want.at.as(callee).act((<-started).ID, "decline")
				phone.next("ended")
			}
		}
	})
}

func TestHomeFailsWhileItRings(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		name := m.userAwayFrom("bob", "a", "b", "c")
		phone := m.c.as(name).connect("phone")
		m.nodes[m.homesOf(name)[0]].kill()
		began := time.Now()
		started := make(chan response)
		go func() { started <- m.b.as("alice").call(name) }()
		phone.next("ring")
		require.Less(t, time.Since(began), 2*time.Second, "the second home answers before the first is known to be gone")
		c := <-started

		time.Sleep(3 * time.Second)
		if next := m.homesOf(name)[0]; next > "c" {
			m.nodes[next].kill()
		}
		require.Equal(t, c.ID, m.a.as(name).connect("tablet").next("ring").Call.ID)
		m.a.as(name).act(c.ID, "accept")
		phone.next("answered")
		time.Sleep(3 * time.Second)
		require.Equal(t, call.Outcome("busy"), m.b.as("carol").call(name).Outcome)
	})
}

func TestPresenceStaysWhileHomesMove(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		var names []string
		for i := range 12 {
			names = append(names, fmt.Sprint("u", i))
			m.c.as(names[i]).ok("PUT", "/v1/users/me", `{"visible_to":"everyone"}`)
			m.c.as(names[i]).connect("phone")
		}
		c := m.c.as("u0").call("u1")
		m.join(c.ParticipantToken)
		m.join(m.c.as("u1").act(c.ID, "accept").ParticipantToken)
		contacts, _ := json.Marshal(names)
		m.b.as("alice").ok("PUT", "/v1/users/me", `{"contacts":`+string(contacts)+`}`)
		watcher := m.b.as("alice").connect("phone")
		time.Sleep(time.Second)

		for _, id := range "defghi" {
			m.start(mesh.NodeID(id), t.TempDir())
			time.Sleep(time.Second)
		}
		m.nodes["d"].kill()
		m.nodes["e"].stop()
		time.Sleep(patience)
		watcher.quiet()
		for _, p := range decode[struct{ Users []user.Presence }](t, m.nodes["f"].as("alice").ok("GET", "/v1/presence", "").text).Users {
			require.Equal(t, map[bool]user.Status{true: user.InCall, false: user.Online}[c.Of(p.User) != nil], p.Status, p.User)
		}
		m.c.as("u0").act(c.ID, "leave")
		require.Equal(t, []user.Status{user.Online, user.Online}, []user.Status{watcher.next("presence").Presence.Status, watcher.next("presence").Presence.Status})
	})
}

func TestBlockHoldsEverywhereWhenItIsConfirmed(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		edge := m.nodes["d"]
		for _, byCaller := range []bool{false, true} {
			caller, callee := fmt.Sprint("alice", byCaller), fmt.Sprint("bob", byCaller)
			m.b.as(caller).ok("PUT", "/v1/users/me", `{"contacts":["`+callee+`"]}`)
			m.b.as(caller).connect("phone") // Node b then rings without asking anybody.
			phone := m.c.as(callee).connect("phone")
			c := m.b.as(caller).call(callee)
			waiting := phone.next("ring").Prepare.ParticipantToken
			require.NoError(t, edge.allows(waiting))

			who, whom, status, code := callee, caller, 404, "no_user"
			if byCaller {
				who, whom, status, code = caller, callee, 403, "blocked"
			}
			m.nodes["e"].as(who).ok("PUT", "/v1/users/me", `{"blocked":["`+whom+`"]}`)
			for _, n := range m.all() {
				n.as(callee).refused(409, "not_ringing", "POST", "/v1/calls/"+c.ID+"/accept", "")
				n.as(caller).refused(status, code, "POST", "/v1/calls", `{"to":["`+callee+`"]}`)
				require.Error(t, n.allows(waiting))
			}
			claims, err := token.Verify(keys(), waiting, time.Now())
			require.NoError(t, err)
			out, _ := edge.Expels(claims, claims.Identity)
			require.True(t, out)
		}
	})
}

func TestNodeWithAParticipantFollowsItsCall(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		c := m.b.as("alice").call("first")
		claims := m.join(c.ParticipantToken)
		for _, n := range m.all() { // Some have the call only as a home, which they do not stay.
			require.NoError(t, n.allows(c.ParticipantToken))
		}
		edges := m.all()
		for _, id := range "defghijkl" {
			edges = append(edges, m.start(mesh.NodeID(id), t.TempDir()))
		}
		time.Sleep(3 * time.Second)
		m.b.kill()
		edges = slices.DeleteFunc(edges, func(n *node) bool { return n == m.b })
		expelled := func() (nodes int) {
			for _, n := range edges {
				if _, ended := n.Expels(claims, claims.Identity); ended {
					nodes++
				}
			}
			return nodes
		}
		for range 5 {
			require.Zero(t, expelled())
			time.Sleep(time.Second)
		}
		m.c.as("alice").act(c.ID, "cancel")
		eventually(t, "every node sends the participant away", func() bool { return expelled() == len(edges) })
	})
}

func TestRingsAreCountedAcrossNodes(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, func(c *calls.Config) { c.RingsPerMinute = 3 })
		for i, n := range slices.Concat(m.all(), m.all()) {
			if r := n.as("eager").do("POST", "/v1/calls", `{"to":["first"]}`); i < 3 {
				require.Equal(t, 201, r.status)
			} else {
				require.Equal(t, "too_many", r.Code)
			}
		}
	})
}
