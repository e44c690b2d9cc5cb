package test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestBlockReachesAHomeThatWasCutOff(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		bob := m.userAwayFrom("bob", "a", "b", "c")
		m.c.as(bob).ok("PUT", "/v1/users/me", "")
		heal := m.nodes[m.homesOf(bob)[0]].cutOff()
		time.Sleep(10 * time.Second)
		m.c.as(bob).ok("PUT", "/v1/users/me", `{"blocked":["eve"]}`)
		heal()
		time.Sleep(patience)
		m.b.as("eve").refused(404, "no_user", "POST", "/v1/calls", `{"to":["`+bob+`"]}`)
	})
}

func TestSettingsMoveToNewHomesWithoutTheDatabase(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		bob := m.userAwayFrom("bob", "a", "b", "c")
		m.c.as(bob).ok("PUT", "/v1/users/me", `{"blocked":["eve"]}`)
		for _, id := range append(m.homesOf(bob), "a") {
			m.nodes[id].kill()
			time.Sleep(10 * time.Second)
		}
		m.b.as("eve").refused(404, "no_user", "POST", "/v1/calls", `{"to":["`+bob+`"]}`)
	})
}

func TestCallersBlockEndsTheRingAlthoughAHomeHasFailed(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		alice := m.userAwayFrom("alice", "a", "b", "c")
		callee := m.userAwayFrom("bob", m.homesOf(alice)...)
		bob := m.c.as(callee)
		phone := bob.connect("phone")
		c := m.b.as(alice).call(callee)
		phone.next("ring")
		m.nodes[m.homesOf(alice)[0]].kill()
		m.a.as(alice).ok("PUT", "/v1/users/me", `{"blocked":["`+callee+`"]}`)
		time.Sleep(10 * time.Second)
		bob.refused(409, "not_ringing", "POST", "/v1/calls/"+c.ID+"/accept", "")
	})
}

func TestUserInACallIsNotErasedWhileAHomeFails(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 12)
		bob := m.userAwayFrom("bob", append(m.homesOf("alice"), "a", "b", "c")...)
		m.c.as(bob).ok("PUT", "/v1/users/me", "")
		c := m.b.as("alice").call(bob)
		m.join(c.ParticipantToken)
		m.join(m.b.as(bob).act(c.ID, "accept").ParticipantToken)
		homes := m.homesOf(bob)
		m.a.process.Cut(m.nodes[homes[0]].process) // The call's node still reaches this home, and so gives the call to no other.
		m.a.as("").refused(409, "in_call", "DELETE", "/v1/users/"+bob, "")
		m.mesh.Switch.Heal()
		time.Sleep(patience)

		m.nodes[homes[0]].kill()
		m.a.as("").refused(409, "in_call", "DELETE", "/v1/users/"+bob, "")
	})
}

func TestNodeThatMissedAnErasureForgetsAContact(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		bob := m.userAwayFrom("bob", "c")
		m.b.as(bob).ok("PUT", "/v1/users/me", `{"visible_to":"everyone"}`)
		m.c.as("alice").ok("PUT", "/v1/users/me", `{"contacts":["`+bob+`"]}`)
		m.c.as("alice").connect("phone")
		time.Sleep(time.Second)
		heal := m.c.cutOff()
		time.Sleep(10 * time.Second)
		m.b.as("").ok("DELETE", "/v1/users/"+bob, "")
		heal()
		time.Sleep(5 * time.Minute)
		require.Equal(t, 1, m.c.gauge("meridian_calls_inboxes"), "the contact is still watched")
		for _, n := range m.all() {
			n.as("alice").refused(404, "no_user", "POST", "/v1/calls", `{"to":["`+bob+`"]}`)
		}
	})
}

func TestTokensAreJudgedWhileTheCallsHomeIsNew(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 12)
		var c response
		var home mesh.NodeID
		for home <= "c" {
			c = m.b.as("alice").call("first")
			if home = m.a.process.Homes(c.ID, 1)[0]; home <= "c" {
				m.b.as("alice").act(c.ID, "cancel")
			}
		}
		time.Sleep(3 * time.Second)
		m.nodes[home].kill()
		n := m.start(home, t.TempDir()) // It is the home again, and has lost its memory.
		asCaller := make(chan error, 1)
		go func() { asCaller <- n.allows(c.ParticipantToken) }()
		guest := &token.Claims{Identity: "alice", Guest: "GU_1", Grant: token.Grant{RoomJoin: true, Room: c.Room}}
		require.ErrorIs(t, n.Allows(t.Context(), guest, guest.Identity, token.Join), call.ErrReserved)
		require.NoError(t, <-asCaller)
	})
}

func TestEveryNodeCountsTheCallsOfTheMesh(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 9)
		counts := func(gauge string) (each []int) {
			nodes := slices.DeleteFunc(m.all(), func(n *node) bool { return n == m.a }) // It has the database, and is killed below.
			for _, n := range nodes {                                                   // A node publishes this with its load.
				live, unstored := n.Decides()
				m.mesh.Describe(n.id, func(info *mesh.NodeInfo) { info.Load.Calls, info.Load.Unstored = uint32(live), uint32(unstored) })
			}
			for _, n := range nodes {
				each = append(each, n.gauge(gauge))
				require.GreaterOrEqual(t, n.Database().Waiting, n.gauge("meridian_calls_unstored"))
			}
			return slices.Compact(each)
		}
		c := m.b.as("alice").call("first")
		m.c.as("bob").call("first")
		require.Equal(t, []int{2}, counts("meridian_calls_live"))
		require.Equal(t, []int{0}, counts("meridian_calls_unstored"))
		m.a.kill()
		m.b.as("alice").act(c.ID, "cancel")
		require.Equal(t, []int{1}, counts("meridian_calls_live"))
		require.Equal(t, []int{1}, counts("meridian_calls_unstored"))
	})
}
