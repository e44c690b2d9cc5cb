package test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

func TestCallWithSQLite(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		testCall(t, newCluster(t))
	})
}

func TestCallWithPostgres(t *testing.T) {
	database := testdb.Postgres(t)
	testbubble.Run(t, func(t *testing.T) {
		testCall(t, newCluster(t, func(c *calls.Config) { c.Database = database }))
	})
}

func testCall(t *testing.T, m *cluster) {
	alice, bob, carol := m.a.as("alice"), m.b.as("bob"), m.c.as("carol")
	caller, phone, laptop, third := alice.connect("1"), bob.connect("phone"), m.c.as("bob").connect("laptop"), carol.connect("1")

	c := alice.call("bob")
	require.Equal(t, []any{201, call.Ringing, "wss://a", true}, []any{c.status, c.State, c.ServerURL, c.Direct})
	require.Equal(t, mesh.Identity("alice"), m.join(c.ParticipantToken).Identity)
	ring := phone.next("ring")
	require.Equal(t, []any{c.ID, "ALICE", "wss://b"}, []any{ring.Call.ID, ring.Call.Of("alice").Name, ring.Prepare.ServerURL})
	waiting := m.join(ring.Prepare.ParticipantToken)
	require.Equal(t, mesh.Permission{Hidden: true, CanPublish: true}, waiting.Permission(), "a device that rings is not heard, and hears nothing")
	m.join(laptop.next("ring").Prepare.ParticipantToken)

	accepted := bob.ok("POST", "/v1/calls/"+c.ID+"/accept", `{"device":"phone","prepared":true}`)
	require.Equal(t, []any{call.Active, "wss://b"}, []any{accepted.State, accepted.ServerURL})
	require.False(t, phone.next("answered").Elsewhere)
	require.True(t, laptop.next("answered").Elsewhere)
	require.Equal(t, "bob", caller.next("answered").User)
	eventually(t, "the phone is let in, and the laptop removed", func() bool {
		return slices.Equal(m.rooms.in(c.Room), []calls.Participant{{Identity: "alice", User: "alice"}, {Identity: string(waiting.Identity), User: "bob"}})
	})

	bob.ok("POST", "/v1/calls/"+c.ID+"/invite", `{"to":["carol"]}`)
	require.Equal(t, "bob", third.next("ring").Call.Invitations[1].By)
	caller.next("updated")
	m.join(carol.act(c.ID, "accept").ParticipantToken)
	m.c.Measured(c.Room, "carol", calls.Sample{Loss: 0.02, Delay: 80 * time.Millisecond, Froze: true, Network: "wifi"})
	m.a.Measured(c.Room, "alice", calls.Sample{})
	require.Equal(t, call.Active, alice.act(c.ID, "leave").State)
	require.Equal(t, call.Completed, carol.act(c.ID, "leave").Outcome)
	eventually(t, "the room ends", func() bool { return len(m.rooms.in(c.Room)) == 0 })
	alice.ok("PUT", "/v1/calls/"+c.ID+"/quality", `{"network":"cellular","loss":0.1,"freezes":4}`)

	for _, who := range []client{alice, bob, carol} {
		eventually(t, "history has the call", func() bool { return who.history()[0].Outcome == call.Completed })
	}
	eventually(t, "the call has the device's report and the node's measurement", func() bool {
		q := bob.ok("GET", "/v1/calls/"+c.ID, "").Quality
		return len(q) == 2 && q[0].Reported && q[0].Freezes == 4 && q[1].DelayMs == 80 && q[1].Freezes == 1 && q[1].MOS > q[0].MOS
	})
	eventually(t, "statistics have the call", func() bool {
		sum := decode[store.Statistics](t, m.b.as("").ok("GET", "/v1/statistics?last=1h", "").text)
		return sum.Outcomes["completed"] == 1 && sum.AnswerRate == 1 && len(sum.Quality) == 2
	})
	m.c.as("dora").refused(404, "no_call", "GET", "/v1/calls/"+c.ID, "")
}

func TestExactlyOneDeviceAnswers(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("bob").ok("PUT", "/v1/users/me", "")
		for range 10 {
			c := m.a.as("alice").call("bob")
			var wg sync.WaitGroup
			codes := make([]string, 6)
			for i := range codes {
				wg.Go(func() {
					codes[i] = []*node{m.b, m.c, m.a}[i%3].as("bob").do("POST", "/v1/calls/"+c.ID+"/accept", "").Code
				})
			}
			wg.Wait()
			require.ElementsMatch(t, append(slices.Repeat([]string{"answered_elsewhere"}, 5), ""), codes)
			m.a.as("alice").act(c.ID, "leave")
		}
	})
}

func TestTwoWhoCallEachOtherAreInOneCall(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		for round := range 12 {
			a, b := fmt.Sprint("a", round), fmt.Sprint("b", round)
			m.b.as(a).ok("PUT", "/v1/users/me", "")
			m.c.as(b).ok("PUT", "/v1/users/me", "")
			var wg sync.WaitGroup
			var first, second response
			wg.Go(func() { first = m.b.as(a).call(b) })
			time.Sleep(time.Duration(round) * time.Millisecond) // before and after the first call is known on the other node
			wg.Go(func() { second = m.c.as(b).call(a) })
			wg.Wait()
			require.Equal(t, first.Room, second.Room)
			require.NotEmpty(t, first.ParticipantToken)
			require.NotEmpty(t, second.ParticipantToken)
			require.Equal(t, call.Active, m.a.as(a).ok("GET", "/v1/calls/"+first.ID, "").State)
			eventually(t, "history has one call", func() bool { return len(m.a.as(a).history()) == 1 })
		}
	})
}

func TestRingsThatAreNotAnswered(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, ringFor(2))
		alice, bob := m.a.as("alice"), m.b.as("bob")
		phone := bob.connect("phone")

		c := alice.call("bob")
		phone.next("ring")
		require.Equal(t, call.Outcome("missed"), phone.next("ended").Call.Outcome)
		phone.next("missed")
		bob.refused(409, "ended", "POST", "/v1/calls/"+c.ID+"/accept", "")

		c = alice.call("bob")
		phone.next("ring")
		bob.refused(403, "not_caller", "POST", "/v1/calls/"+c.ID+"/cancel", "")
		alice.act(c.ID, "cancel")
		phone.next("ended")
		phone.next("missed")

		c = alice.call("bob")
		phone.next("ring")
		bob.act(c.ID, "decline")
		phone.next("ended")

		bob.ok("PUT", "/v1/presence", `{"status":"dnd"}`)
		phone.next("presence")
		c = alice.call("bob")
		require.Equal(t, []any{call.Ended, call.Outcome("busy"), ""}, []any{c.State, c.Outcome, c.ParticipantToken})
		phone.next("missed")
		bob.ok("PUT", "/v1/presence", `{"status":"online"}`)
		phone.next("presence")

		bob.call("first")
		require.Equal(t, call.Outcome("busy"), alice.call("bob").Outcome, "bob is calling somebody")

		var ids []string
		for path := "/v1/calls?limit=2"; ; {
			page := decode[struct {
				Calls []call.Call
				Next  string
			}](t, m.c.as("alice").ok("GET", path, "").text)
			for _, c := range page.Calls {
				ids = append(ids, string(c.Outcome))
			}
			if path = "/v1/calls?limit=2&before=" + page.Next; page.Next == "" {
				break
			}
		}
		require.Equal(t, []string{"busy", "busy", "declined", "cancelled", "missed"}, ids)
	})
}

func TestUserWhoHangsUpInTheSDKLeaves(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		phone := m.b.as("bob").connect("phone")
		c := m.a.as("alice").call("bob")
		m.join(c.ParticipantToken)
		m.join(m.b.as("bob").act(c.ID, "accept").ParticipantToken)
		m.rooms.Remove(t.Context(), c.Room, "alice")
		m.c.RoomChanged(c.Room, "alice", false, true)
		phone.next("ring")
		phone.next("answered")
		require.Equal(t, call.Completed, phone.next("ended").Call.Outcome)
	})
}

func TestBadRequests(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, func(c *calls.Config) { c.RingsPerMinute = 5 })
		alice, bob, backend := m.a.as("alice"), m.b.as("bob"), m.c.as("")
		phone := bob.connect("phone")
		for _, body := range []string{
			``, `[`, `{"to":"bob"}`, `{"to":[]}`, `{"to":[""]}`, `{"to":["alice"]}`, `{"to":["b\u0000"]}`, `{"to":["bob"],"device":"\n"}`,
			`{"to":[` + strings.Repeat(`"bob",`, 5000) + `"bob"]}`, strings.Repeat("[", 100_000),
		} {
			alice.refused(400, "invalid", "POST", "/v1/calls", body)
		}
		alice.refused(413, "invalid", "POST", "/v1/calls", strings.Repeat(" ", 600<<10))
		alice.refused(405, "invalid", "DELETE", "/v1/calls", "")
		alice.refused(400, "invalid", "GET", "/v1/calls?before=x", "")
		alice.refused(404, "no_call", "POST", "/v1/calls/01900000-0000-7000-8000-000000000000/accept", "")
		alice.refused(426, "invalid", "GET", "/v1/inbox?device=1", "")
		alice.refused(400, "invalid", "PUT", "/v1/presence", `{"status":"in_call"}`)
		alice.refused(400, "invalid", "PUT", "/v1/devices/1", `{"service":"apns","token":"00"}`)
		require.Contains(t, alice.refused(400, "invalid", "PUT", "/v1/devices/1", `{"endpoint":"`+m.a.server.URL+`/x"}`).text, "calls.push.hosts")
		for _, path := range []string{"/v1/calls?user=bob", "/v1/users/bob", "/v1/users/bob/export", "/v1/statistics"} {
			alice.refused(403, "forbidden", "GET", path, "")
		}
		backend.refused(400, "invalid", "POST", "/v1/calls", `{"to":["bob"]}`)
		guest, _ := token.Mint("app", secret, token.Claims{Identity: "bob", Grant: token.Grant{RoomJoin: true, Room: "r"}}, time.Hour, time.Now())
		for _, raw := range []string{"", "x.y.z", guest} {
			client{t, m.a, raw}.refused(401, "unauthorized", "GET", "/v1/calls", "")
		}

		unknown := alice.refused(404, "no_user", "POST", "/v1/calls", `{"to":["bob","dora"]}`)
		bob.ok("PUT", "/v1/users/me", `{"blocked":["alice"]}`)
		blocked := alice.refused(404, "no_user", "POST", "/v1/calls", `{"to":["bob"]}`)
		require.Equal(t, strings.ReplaceAll(unknown.text, "dora", "bob"), blocked.text, "a block does not show")
		bob.refused(403, "blocked", "POST", "/v1/calls", `{"to":["alice"]}`)

		for i := range 5 {
			backend.ok("POST", "/v1/calls?user=eager", `{"to":["first"]}`)
			require.Len(t, m.a.as("eager").history(), i+1)
		}
		m.a.as("eager").refused(429, "too_many", "POST", "/v1/calls", `{"to":["bob"]}`)
		phone.quiet()

		for range 1000 {
			if phone.conn.Write(t.Context(), websocket.MessageText, []byte(`{"type":"presence"}`)) != nil {
				break
			}
		}
		require.Equal(t, websocket.StatusPolicyViolation, websocket.CloseStatus(<-phone.closed))
		require.Equal(t, http.StatusOK, alice.do("GET", "/v1/calls", "").status)
	})
}

func TestInboxEndsWithItsToken(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		raw, err := token.Mint("app", secret, token.Claims{Identity: "bob"}, 4*time.Second, time.Now().Add(-token.Leeway))
		require.NoError(t, err)
		require.Equal(t, websocket.StatusCode(4401), websocket.CloseStatus(<-client{t, m.a, raw}.connect("phone").closed))
	})
}
