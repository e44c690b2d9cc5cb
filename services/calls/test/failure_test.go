package test

import (
	"database/sql"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// The database is on a, the caller on b, the callee on c.
func TestAnyNodeIsKilledWhileItRings(t *testing.T) {
	for _, victim := range []mesh.NodeID{"a", "b", "c"} {
		t.Run(string(victim), func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m := newCluster(t)
				m.c.as("bob").subscribe("tablet")
				phone := m.c.as("bob").connect("phone")
				c := m.b.as("alice").call("bob")
				phone.next("ring")
				phone.quiet()
				require.Equal(t, "tablet ring", m.nextPush())
				time.Sleep(time.Second + 4*oneWay) // Receipts are gathered for a second.

				dead, at := m.nodes[victim], m.c
				dead.kill()
				if dead == m.c {
					at = m.a
					phone = at.as("bob").connect("phone")
				}
				require.Equal(t, call.Active, at.as("bob").ok("POST", "/v1/calls/"+c.ID+"/accept", `{"device":"phone"}`).State)
				phone.next("answered") // and no second ring
				require.Equal(t, "tablet answered", m.nextPush())
				at.as("alice").act(c.ID, "leave")
				phone.next("ended")

				back := m.start(victim, dead.dir)
				eventually(t, "history has the call", func() bool {
					r := back.as("alice").do("GET", "/v1/calls/"+c.ID, "")
					return r.Outcome == call.Completed && back.Database().Waiting == 0 && at.Database().Waiting == 0
				})
			})
		})
	}
}

func TestRingOfADeadNodeEnds(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, ringFor(3))
		phone := m.c.as("bob").connect("phone")
		m.b.as("alice").call("bob")
		m.b.kill()
		phone.next("ring")
		phone.next("ended")
		phone.next("missed")
	})
}

func TestNodeThatIsCutOffEndsNoCalls(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, ringFor(3))
		phone, other := m.b.as("bob").connect("phone"), m.c.as("bob").connect("other")
		c := m.a.as("alice").call("bob")
		phone.next("ring")
		other.next("ring")
		heal := m.c.cutOff()
		m.b.as("bob").act(c.ID, "accept")
		eventually(t, "c notices", func() bool { return m.c.as("bob").do("GET", "/v1/calls", "").Code == "database_away" })
		heal()
		require.True(t, other.next("answered").Elsewhere)
		require.Equal(t, call.Active, m.c.as("bob").ok("GET", "/v1/calls/"+c.ID, "").State)
	})
}

// After a long split, Raft's quorum can return seconds before the streams of calls do.
func TestNodeThatReturnsTakesOverNoCalls(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("bob").ok("PUT", "/v1/users/me", "")
		answered, cancelled := m.a.as("alice").call("bob"), m.b.as("carol").call("first")
		heal := m.c.cutOff()
		m.b.as("bob").act(answered.ID, "accept")
		m.b.as("carol").act(cancelled.ID, "cancel")
		time.Sleep(30 * time.Second)
		heal()
		time.Sleep(patience)
		for _, n := range m.all() {
			require.Equal(t, call.Active, n.as("bob").ok("GET", "/v1/calls/"+answered.ID, "").State)
		}
		require.Equal(t, []string{"call_ringing", "call_answered"}, m.hooks.of(answered.ID))
		require.Equal(t, []string{"call_ringing", "call_ended cancelled"}, m.hooks.of(cancelled.ID))
	})
}

func TestForgottenCallDoesNotComeBack(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		phone := m.b.as("bob").connect("phone")
		c := m.a.as("alice").call("bob")
		phone.next("ring")
		time.Sleep(time.Second)
		heal := m.c.cutOff()
		m.b.as("bob").act(c.ID, "accept")
		m.b.as("bob").act(c.ID, "leave")
		phone.next("answered")
		phone.next("ended")
		time.Sleep(5 * time.Minute) // only the database knows of the end now
		heal()
		time.Sleep(2 * patience)
		phone.quiet()
		require.Equal(t, []string{"call_ringing", "call_answered", "call_ended completed"}, m.hooks.of(c.ID))
		for _, n := range m.all() {
			require.Equal(t, call.Outcome("completed"), n.as("bob").ok("GET", "/v1/calls/"+c.ID, "").Outcome)
		}
	})
}

func TestDatabaseAway(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.c.as("bob").ok("PUT", "/v1/users/me", `{"blocked":["eve"]}`)
		phone := m.c.as("bob").connect("phone")
		m.a.kill()

		first := m.b.as("alice").call("bob")
		phone.next("ring")
		m.b.as("alice").act(first.ID, "cancel")
		m.b.as("eve").refused(404, "no_user", "POST", "/v1/calls", `{"to":["bob"]}`)
		m.b.as("alice").refused(503, "database_away", "GET", "/v1/calls", "")
		late := m.c.as("carol").connect("phone")
		second := m.b.as("alice").call("carol")
		late.next("ring")
		m.c.as("carol").act(second.ID, "decline")
		require.NotEmpty(t, m.b.Database().Problem)
		require.Equal(t, mesh.NodeID("a"), m.b.Database().Node, "no other node begins an empty database")

		m.b.kill() // with the history that it has not written
		m.a = m.start("a", m.a.dir)
		eventually(t, "the calls are stored", func() bool { return m.c.Database().Waiting == 0 })
		m.c.kill()
		m.a.stop()
		alice := m.start("a", m.a.dir).as("alice")
		history := alice.history()
		require.Equal(t, []call.Outcome{"declined", "cancelled"}, []call.Outcome{history[0].Outcome, history[1].Outcome})
		alice.act(first.ID, "leave")
		alice.node.as("bob").refused(409, "ended", "POST", "/v1/calls/"+first.ID+"/accept", "")
	})
}

func TestDatabaseLocked(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.c.as("bob").subscribe("tablet")
		db, err := sql.Open("sqlite", filepath.Join(m.a.dir, "calls.db")+"?_txlock=immediate&_pragma=busy_timeout(10000)")
		require.NoError(t, err)
		defer func() { _ = db.Close() }()
		lock, err := db.Begin()
		require.NoError(t, err)

		c := m.b.as("alice").call("bob")
		require.Equal(t, "tablet ring", m.nextPush())
		m.c.as("bob").act(c.ID, "decline")
		m.c.as("bob").refused(503, "database_away", "PUT", "/v1/presence", `{"status":"dnd"}`)
		require.Contains(t, m.c.Database().Problem, "locked")
		require.Len(t, m.b.as("bob").history(), 1)
		require.Equal(t, 1, m.b.Database().Waiting)

		require.NoError(t, lock.Rollback())
		eventually(t, "all is stored", func() bool { return m.b.Database().Waiting == 0 && m.c.Database().Problem == "" })
	})
}

func TestInboxResumes(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice := m.a.as("alice")
		phone := m.b.as("bob").connect("phone")
		c := alice.call("bob")
		phone.next("ring")
		phone.close()
		alice.act(c.ID, "cancel")
		c = alice.call("bob")

		phone = m.c.as("bob").connect("phone")
		phone.silent = true
		ids := map[string]bool{}
		for range 3 {
			ids[(<-phone.messages).ID] = true
		}
		phone.close()
		phone = m.a.as("bob").connect("phone")
		for _, want := range []string{"ended", "missed", "ring"} {
			require.True(t, ids[phone.next(want).ID], "what was not acknowledged comes again, with its ID")
		}
		phone.close()
		tablet := m.a.as("bob").connect("tablet")
		tablet.next("ring")
		tablet.close()

		alice.act(c.ID, "cancel")
		for _, n := range m.all() {
			n.stop()
		}
		tablet = m.start("a", m.a.dir).as("bob").connect("tablet")
		require.Equal(t, c.ID, tablet.next("ended").Call.ID, "from the database")
		tablet.next("missed")
		tablet.quiet()
	})
}

func TestCallOfAMeshThatStopped(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.a.as("alice").call("first")
		for _, n := range m.all() {
			n.stop()
		}
		c := m.start("a", m.a.dir).as("alice").history()[0]
		require.Equal(t, []any{call.Ended, call.Failed, call.NodesLost}, []any{c.State, c.Outcome, c.Cause})
	})
}

func TestConnectedUserIsRungBeforeTheDatabaseHasIt(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		db, err := sql.Open("sqlite", filepath.Join(m.a.dir, "calls.db")+"?_txlock=immediate&_pragma=busy_timeout(10000)")
		require.NoError(t, err)
		defer func() { _ = db.Close() }()
		lock, err := db.Begin()
		require.NoError(t, err)
		defer func() { _ = lock.Rollback() }()

		phone := m.b.as("bob").connect("phone")
		m.b.as("alice").call("bob")
		phone.next("ring")
	})
}
