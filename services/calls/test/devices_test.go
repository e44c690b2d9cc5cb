package test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// on returns the body of a request of a leg, with further fields.
func on(device, leg string, more ...string) string {
	return fmt.Sprintf(`{%s"device":%q,"leg":%q}`, strings.Join(append(more, ""), ","), device, leg)
}

const move = `"move":true`

func (c client) get(id string) response { return c.ok("GET", "/v1/calls/"+id, "") }

// vanish takes a participant out of a room, as a lost connection does.
func (m *cluster) vanish(room, identity string) {
	m.rooms.Remove(m.t.Context(), room, identity)
	m.c.RoomChanged(room, identity, false, false)
}

func TestCallMovesToAnotherDevice(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.a.as("alice"), m.b.as("bob")
		laptop := bob.connect("laptop")
		started := alice.call("bob")
		path := "/v1/calls/" + started.ID
		m.join(started.ParticipantToken)
		first := m.join(bob.ok("POST", path+"/accept", on("laptop", "1")).ParticipantToken)
		bob.refused(409, "answered_elsewhere", "POST", path+"/accept", on("laptop", "2")) // another tab

		second := m.join(m.c.as("bob").doOnce("key", "POST", path+"/accept", on("phone", "3", move)).ParticipantToken)
		laptop.until(func(c *call.Call) bool { return c.Of("bob").Leg == "3" })
		require.ErrorIs(t, m.b.letsIn(first), call.ErrAnswered)
		require.NoError(t, m.a.letsIn(second))
		eventually(t, "the laptop is out of the room", func() bool { return len(m.rooms.in(started.Room)) == 2 })
		require.Equal(t, call.Active, bob.ok("POST", path+"/leave", on("laptop", "1")).State)

		m.join(bob.ok("POST", path+"/accept", on("laptop", "4", move)).ParticipantToken)
		require.Equal(t, call.Active, bob.ok("POST", path+"/leave", on("laptop", "1")).State, "it is of the laptop's earlier leg")
		repeated := bob.doOnce("key", "POST", path+"/accept", on("phone", "3", move))
		require.Equal(t, []any{"4", ""}, []any{repeated.of("bob").Leg, repeated.ParticipantToken})
		time.Sleep(2 * time.Minute)
		require.Equal(t, call.Active, alice.get(started.ID).State)
		require.Equal(t, call.Completed, bob.ok("POST", path+"/leave", `{"device":"tablet"}`).Outcome, "without a leg it is the user's")
		bob.ok("POST", path+"/leave", on("laptop", "4"))
		bob.refused(409, "ended", "POST", path+"/accept", on("phone", "5", move))
	})
}

func TestDevicesTakeACallAtOnce(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("bob").connect("laptop")
		id := m.a.as("alice").call("bob").ID
		answers := make([]response, 3)
		var wg sync.WaitGroup
		for n, at := range m.all() {
			bob := at.as("bob")
			wg.Go(func() {
				answers[n] = bob.do("POST", "/v1/calls/"+id+"/accept", on(fmt.Sprint("device", n), fmt.Sprint(n), move))
				assert.Equal(t, 200, answers[n].status)
			})
		}
		wg.Wait()
		time.Sleep(time.Second)
		joins := 0
		for _, r := range answers {
			if r.ParticipantToken != "" && m.a.letsIn(m.join(r.ParticipantToken)) == nil {
				joins++
			}
		}
		require.Equal(t, 1, joins)
	})
}

func TestWhoDropsOutCanComeBack(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob, carol := m.a.as("alice"), m.b.as("bob"), m.c.as("carol")
		phone := bob.connect("phone")
		carol.connect("phone")
		started := alice.call("bob", "carol")
		id, path, legs := started.ID, "/v1/calls/"+started.ID, 0
		m.join(started.ParticipantToken)
		m.join(carol.enter(id).ParticipantToken)
		take := func() string { legs++; return on("phone", fmt.Sprint(legs), move) }
		dropOut := func() (identity mesh.Identity) {
			identity = m.join(bob.ok("POST", path+"/accept", take()).ParticipantToken).Identity
			time.Sleep(time.Second)
			m.vanish(started.Room, string(identity))
			time.Sleep(20 * time.Second)
			phone.until(func(c *call.Call) bool { return c.Of("bob").Dropped && c.Of("bob").Leg == fmt.Sprint(legs) })
			return identity
		}

		dropOut()
		bob.refused(409, "not_ringing", "POST", path+"/accept", `{"device":"phone"}`)
		alice.act(id, "lock")
		dropOut()
		bob.ok("POST", path+"/leave", on("phone", fmt.Sprint(legs))) // Bob had hung up while he was offline.
		bob.refused(409, "not_ringing", "POST", path+"/accept", take())

		alice.ok("POST", path+"/invite", `{"to":["bob"]}`)
		_, err := m.a.Remove(t.Context(), started.Room, dropOut())
		require.NoError(t, err)
		bob.refused(409, "not_ringing", "POST", path+"/accept", take())

		alice.ok("POST", path+"/invite", `{"to":["bob"]}`)
		dropOut()
		alice.tell(id, "remove", "bob")
		bob.refused(403, "removed", "POST", path+"/accept", take())

		alice.ok("POST", path+"/invite", `{"to":["bob"]}`)
		dropOut()
		alice.act(id, string(calls.End))
		phone.until(func(c *call.Call) bool { return c.State == call.Ended && !c.Of("bob").Dropped })
	})
}

func TestLegThatHasLostTheRoomFailsACallOfTwo(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		bob := m.b.as("bob")
		bob.connect("phone")
		path := "/v1/calls/" + m.a.as("alice").call("bob").ID
		bob.refused(400, "invalid", "POST", path+"/accept", `{"move":true}`)
		bob.refused(400, "invalid", "POST", path+"/accept", on("phone", strings.Repeat("x", call.MaxLeg+1)))
		bob.ok("POST", path+"/accept", on("phone", "1"))
		bob.refused(400, "invalid", "POST", path+"/leave", `{"dropped":true}`)
		over := bob.ok("POST", path+"/leave", on("phone", "1", `"dropped":true`))
		require.Equal(t, []any{call.Failed, call.ConnectionLost}, []any{over.Outcome, over.Cause})
	})
}
