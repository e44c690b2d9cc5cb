package test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// allows returns why a node refuses a join with a token.
func (n *node) allows(raw string) error {
	c, err := token.Verify(keys(), raw, time.Now())
	require.NoError(n.cluster.t, err)
	return n.Allows(n.cluster.t.Context(), c, c.Identity, token.Join)
}

func TestNodeCatchesUpBeforeItRefuses(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		bob := m.b.as("bob")
		phone := bob.connect("phone")
		var started sync.WaitGroup
		started.Go(func() { m.b.as("alice").call("bob") })
		ring := phone.next("ring")
		require.Zero(t, m.c.kept("calls"), "the ring is faster than the record")
		require.NoError(t, m.c.allows(ring.Prepare.ParticipantToken))
		started.Wait()
		time.Sleep(time.Second) // The request of c to follow the call reaches b.

		m.a.kill() // with the database
		accepted, began := bob.act(ring.Call.ID, "accept"), time.Now()
		require.NoError(t, m.c.allows(accepted.ParticipantToken))
		require.Equal(t, began, time.Now(), "a user who is in the call waits for nothing")
	})
}

func TestNodeThatIsCutOffDoesNotEndACall(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("bob").connect("phone")
		heal := m.c.cutOff()
		c := m.a.as("alice").call("bob")
		require.ErrorIs(t, m.c.allows(c.ParticipantToken), calls.ErrUnknown)
		heal()
		eventually(t, "the node lets the caller in", func() bool { return m.c.allows(c.ParticipantToken) == nil })
	})
}

// in returns the calls that a user is in, as a node knows them after it has heard of all changes.
func (n *node) in(user string) (ids []string) {
	time.Sleep(time.Second)
	for _, c := range n.Live(user) {
		if c.Of(user).In() {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func TestAcceptingLeavesTheOtherCall(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		twoRings := func(user string) (first, second string) {
			m.b.as(user).connect("phone")
			return m.a.as("alice").call(user).ID, m.c.as("carol").call(user).ID
		}
		accept := func(n *node, user, id string, keep bool) response {
			return n.as(user).ok("POST", "/v1/calls/"+id+"/accept", fmt.Sprintf(`{"device":"phone","keep_other_calls":%t}`, keep))
		}

		first, second := twoRings("bob")
		accept(m.b, "bob", first, false)
		require.NotEmpty(t, accept(m.b, "bob", second, false).ParticipantToken)
		require.Equal(t, []string{second}, m.a.in("bob"))

		first, second = twoRings("holds")
		accept(m.b, "holds", first, false)
		accept(m.b, "holds", second, true)
		accept(m.b, "holds", first, false) // for a new token
		require.ElementsMatch(t, []string{first, second}, m.a.in("holds"))

		first, second = twoRings("both")
		var atOnce sync.WaitGroup
		atOnce.Go(func() { accept(m.a, "both", first, false) })
		atOnce.Go(func() { accept(m.c, "both", second, false) })
		atOnce.Wait()
		require.Len(t, m.b.in("both"), 1)
	})
}

func TestRoomOfAnApplicationIsNoCall(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		for _, room := range []string{"call-9b2f6c1e-53d4-4a7b-8c21-0e5f7a9d3b64", "call-0198C0DE-0000-7000-8000-000000000000", "call-0198c0de000070008000000000000000"} {
			// Somebody who was moved there from a call still has the attribute.
			c := &token.Claims{Identity: "bob", Attributes: map[string]string{mesh.UserAttribute: "bob"}, Grant: token.Grant{RoomJoin: true, Room: room}}
			began := time.Now()
			require.NoError(t, m.a.Allows(t.Context(), c, c.Identity, token.Join), room)
			_, err := m.a.Remove(t.Context(), room, c.Identity)
			require.NoError(t, err)
			require.Equal(t, began, time.Now(), "no other node is asked")
		}
	})
}

func TestGuestIsNoUserByAnAttribute(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		started := m.a.as("alice").call("first") // Alice is not in the room yet
		guest := &token.Claims{Identity: "alice", Guest: "GU_1", Attributes: map[string]string{mesh.UserAttribute: "alice"}, Grant: token.Grant{RoomJoin: true, Room: started.Room}}
		require.ErrorIs(t, m.a.Allows(t.Context(), guest, guest.Identity, token.Join), call.ErrReserved)
	})
}

func TestClientThatNamesItsRegionIsNotMoved(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		for caller, query := range map[string]string{"alice": "", "carol": "?region=eu-west"} {
			m.b.as("for-" + caller).connect("phone")
			c := m.a.as(caller).ok("POST", "/v1/calls"+query, `{"to":["for-`+caller+`"]}`)
			require.Equal(t, query != "", m.join(c.ParticipantToken).Stays)
		}
	})
}
