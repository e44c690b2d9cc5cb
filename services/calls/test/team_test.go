package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

func TestLinkSaysWhoWaits(t *testing.T) {
	for admission, want := range map[string][]call.State{
		"":        {call.Waiting, call.Waiting},
		"hosts":   {call.Waiting, call.Waiting},
		"users":   {call.Accepted, call.Waiting},
		"anybody": {call.Accepted, call.Accepted},
	} {
		t.Run(admission, func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m := newCluster(t)
				alice, bob := m.a.as("alice"), m.b.as("bob")
				l := alice.link(fmt.Sprintf(`{"hosts":["bob","alice","bob"],"admission":%q}`, admission))
				require.Equal(t, []string{"bob"}, l.Hosts.All())
				alice.ok("PUT", "/v1/users/me", `{"blocked":["eve"]}`)
				m.c.stranger().refused(409, "not_started", "POST", joinPath, visit(l, "Gus"))
				m.c.as("eve").refused(409, "not_started", "POST", joinPath, visit(l, ""))

				id := bob.joinBy(l).ID
				carol, gus := m.c.as("carol").joinBy(l), m.c.knock(l, "Gus")
				now := bob.get(id)
				require.Equal(t, want, []call.State{now.of("carol").State, now.of(gus.id).State})
				require.Equal(t, []bool{want[0] == call.Accepted, false}, []bool{carol.ParticipantToken != "", now.of("carol").Host})
				require.Equal(t, call.Waiting, m.c.as("eve").joinBy(l).of("eve").State)

				bob.act(id, "lock")
				m.c.as("dora").refused(403, "locked", "POST", joinPath, visit(l, ""))
				late := alice.joinBy(l)
				require.Equal(t, []any{id, true, true}, []any{late.ID, late.of("alice").In(), late.of("alice").Host})
			})
		})
	}
}

func TestOwnerChangesALink(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.b.as("alice"), m.c.as("bob")
		l := alice.link(`{}`)
		path := "/v1/links/" + l.ID
		require.Equal(t, store.AdmitHosts, l.Admission)
		bob.refused(409, "not_started", "POST", joinPath, visit(l, ""))
		bob.refused(404, "no_link", "PUT", path, `{"hosts":["bob"]}`)
		for _, body := range []string{`{"admission":"everyone"}`, `{"hosts":[""]}`, `{"hosts":["` + call.GuestID("", "") + `"]}`, `{"host":["bob"]}`} {
			alice.refused(400, "invalid", "PUT", path, body)
		}

		alice.ok("PUT", path, `{"hosts":["bob"]}`)
		for _, method := range []string{"PUT", "DELETE"} {
			require.Contains(t, bob.refused(403, "forbidden", method, path, `{"admission":"anybody"}`).text, "only the owner")
		}
		changed := decode[store.Link](t, alice.ok("PUT", path, `{"admission":"users"}`).text)
		require.Equal(t, []any{[]string{"bob"}, store.AdmitUsers}, []any{changed.Hosts.All(), changed.Admission})
		require.Equal(t, []store.Link{changed}, alice.links())
		id := m.a.as("carol").joinBy(l).ID
		require.True(t, bob.joinBy(l).of("bob").Host)
		bob.act(id, "end")

		alice.ok("PUT", path, `{"hosts":[],"admission":"hosts"}`)
		bob.refused(409, "not_started", "POST", joinPath, visit(l, ""))
	})
}

func TestGuestsGoOnWithoutTheirHost(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.a.meeting()
		gus, hal := m.b.knock(l, "Gus"), m.c.knock(l, "Hal")
		alice.act(id, "admit")
		room := m.join(gus.enter(id).ParticipantToken).Grant.Room
		m.join(hal.enter(id).ParticipantToken)
		alice.act(id, "leave")
		time.Sleep(5 * time.Minute)
		require.Equal(t, call.Active, gus.get(id).State)
		gus.refused(403, "forbidden", "POST", "/v1/calls/"+id+"/admit", "")

		m.vanish(room, hal.id)
		time.Sleep(20 * time.Second)
		require.True(t, gus.get(id).of(hal.id).Dropped)
		m.join(hal.ok("POST", "/v1/calls/"+id+"/accept", on("phone", "2", move)).ParticipantToken)

		require.Equal(t, id, alice.joinBy(l).ID)
		alice.act(id, "leave")
		hal.act(id, "leave")
		require.Equal(t, call.Completed, gus.act(id, "leave").Outcome)
	})
}

func TestLinkMovesAMeetingToAnotherTab(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.a.meeting()
		bob, link := m.b.as("bob"), fmt.Sprintf(`"link":%q`, l.Code)
		bob.ok("POST", joinPath, on("laptop", "1", link))
		alice.act(id, "admit")
		for _, user := range []client{alice, bob} {
			first := m.join(user.ok("POST", joinPath, on("laptop", "1", link)).ParticipantToken)
			second := m.join(user.ok("POST", joinPath, on("laptop", "2", link)).ParticipantToken)
			user.ok("POST", "/v1/calls/"+id+"/leave", on("laptop", "1"))
			require.ErrorIs(t, user.node.letsIn(first), call.ErrAnswered)
			require.NoError(t, user.node.letsIn(second))
		}
	})
}
