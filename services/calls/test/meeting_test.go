package test

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const joinPath = "/v1/meeting/join"

// stranger returns a client without a token.
func (n *node) stranger() client { return client{t: n.cluster.t, node: n} }

func (c client) link(body string) store.Link {
	c.t.Helper()
	return decode[store.Link](c.t, c.ok("POST", "/v1/links", body).text)
}

func (c client) links() []store.Link {
	c.t.Helper()
	return decode[struct{ Links []store.Link }](c.t, c.ok("GET", "/v1/links", "").text).Links
}

func visit(l store.Link, name string) string {
	return fmt.Sprintf(`{"link":%q,"name":%q,"device":"phone"}`, l.Code, name)
}

func code(l store.Link) string { return `{"link":"` + l.Code + `"}` }

func (c client) joinBy(l store.Link) response {
	c.t.Helper()
	return c.ok("POST", joinPath, visit(l, ""))
}

// tell sends a host's verb about some users.
func (c client) tell(id, verb string, users ...string) response {
	c.t.Helper()
	return c.ok("POST", "/v1/calls/"+id+"/"+verb, `{"users":["`+strings.Join(users, `","`)+`"]}`)
}

func (c client) enter(id string) response {
	c.t.Helper()
	return c.ok("POST", "/v1/calls/"+id+"/accept", `{"device":"phone"}`)
}

func (r response) of(user string) *call.Invitation { return r.Of(user) }

func (m message) of(user string) *call.Invitation { return m.Call.Of(user) }

type guest struct {
	client
	id string
}

func (n *node) knock(l store.Link, name string) guest {
	n.cluster.t.Helper()
	r := n.stranger().ok("POST", joinPath, visit(l, name))
	return guest{client{n.cluster.t, n, r.GuestToken}, r.Guest}
}

// meeting starts a meeting of alice at a node, and puts her into its room.
func (n *node) meeting() (host client, l store.Link, id string) {
	host = n.as("alice")
	l = host.link(`{"title":"Planning"}`)
	r := host.joinBy(l)
	n.cluster.join(r.ParticipantToken)
	return host, l, r.ID
}

// until skips events up to the first whose call satisfies f.
func (d *device) until(f func(*call.Call) bool) message {
	d.t.Helper()
	for {
		select {
		case m := <-d.messages:
			if m.ID != "" && f(&m.Call) {
				return m
			}
		case <-time.After(patience):
			d.t.Fatal("no such event")
		}
	}
}

func (n *node) letsIn(c *token.Claims) error {
	return n.Allows(n.cluster.t.Context(), c, c.Identity, token.Join)
}

func TestGuestComesByLink(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice := m.b.as("alice")
		desk := alice.connect("phone")
		l := alice.link(`{"title":"Planning"}`)
		require.Equal(t, []store.Link{l}, m.c.as("alice").links())
		require.Equal(t, 30*24*time.Hour, l.ExpiresAt.Sub(l.CreatedAt))
		require.JSONEq(t, `{"title":"Planning","host_name":"ALICE","running":false}`, m.c.stranger().ok("POST", "/v1/meeting/check", code(l)).text)
		m.c.stranger().refused(409, "not_started", "POST", joinPath, visit(l, "Gus"))

		started := alice.joinBy(l)
		id := started.ID
		require.Equal(t, []any{call.Active, l.ID, "Planning", false}, []any{started.State, started.Link, started.Title, started.Direct})
		m.join(started.ParticipantToken)
		desk.next("updated")
		require.Contains(t, m.c.stranger().ok("POST", "/v1/meeting/check", code(l)).text, `"running":true`)

		asked := m.c.stranger().ok("POST", joinPath, strings.Replace(visit(l, " Gus "), "Gus", `\u202eGus`, 1))
		require.Empty(t, asked.ParticipantToken)
		require.NotContains(t, strings.ToLower(asked.text), "alice")
		gus := guest{client{t, m.a, asked.GuestToken}, asked.Guest}
		phone := gus.connect("phone")
		require.Equal(t, call.Waiting, phone.next("updated").of(gus.id).State)
		waits := desk.next("updated").Call.Invitations[0]
		require.Equal(t, []any{gus.id, "Gus", call.Waiting, true}, []any{waits.User, waits.Name, waits.State, waits.Guest})
		gus.refused(409, "not_in_call", "POST", "/v1/calls/"+id+"/accept", `{"device":"phone"}`)

		m.c.as("alice").act(id, "admit")
		require.Len(t, phone.next("updated").Call.Invitations, 2)
		desk.next("updated")
		gus.refused(409, "answered_elsewhere", "POST", "/v1/calls/"+id+"/accept", `{"device":"tablet"}`)
		seat := m.join(gus.enter(id).ParticipantToken)
		require.NoError(t, m.c.letsIn(seat))
		require.Equal(t, "Gus", seat.Name)
		require.Contains(t, gus.ok("GET", "/v1/calls?live=true", "").text, id)

		gus.act(id, "raise")
		require.NotZero(t, desk.next("updated").Call.Invitations[0].HandRaisedAt)
		require.Zero(t, alice.tell(id, "lower", gus.id).Invitations[0].HandRaisedAt)

		gus.act(id, "leave")
		phone.until(func(c *call.Call) bool { return !c.Of(gus.id).In() })
		time.Sleep(5 * time.Minute)
		require.Equal(t, call.Active, alice.ok("GET", "/v1/calls/"+id, "").State, "a host may be alone")
		require.Equal(t, call.Completed, alice.act(id, "leave").Outcome)
		require.NotEqual(t, id, alice.joinBy(l).ID, "the link starts the next meeting")

		time.Sleep(5 * time.Second)
		m.a.as("").refused(400, "invalid", "PUT", "/v1/users/"+gus.id, "")
		_, _, err := m.a.Profile(t.Context(), gus.id)
		require.ErrorContains(t, err, "not known")
	})
}

func TestGuestTokenOpensLittle(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.b.meeting()
		gus := m.c.knock(l, "Gus")
		alice.act(id, "admit")
		for _, route := range []string{
			"POST /v1/calls", "GET /v1/calls", "GET /v1/presence", "PUT /v1/users/me", "PUT /v1/devices/phone", "POST /v1/links", "POST " + joinPath,
			"POST /v1/calls/" + id + "/invite", "POST /v1/calls/" + id + "/admit", "POST /v1/calls/" + id + "/end",
		} {
			method, path, _ := strings.Cut(route, " ")
			gus.refused(403, "forbidden", method, path, "")
		}
		m.a.as("bob").ok("PUT", "/v1/users/me", "")
		gus.refused(404, "no_call", "GET", "/v1/calls/"+m.a.as("carol").call("bob").ID, "")
		gus.refused(403, "not_host", "POST", "/v1/calls/"+id+"/lower", `{"users":["alice"]}`)
		gus.connect("phone")
		alice.refused(404, "no_user", "POST", "/v1/calls/"+id+"/invite", `{"to":["`+gus.id+`"]}`)
		alice.refused(400, "invalid", "POST", "/v1/calls/"+id+"/promote", `{"users":["`+gus.id+`"]}`)
		m.a.as(gus.id).refused(400, "invalid", "POST", "/v1/calls/"+id+"/leave", "")
		m.a.as("").refused(400, "invalid", "POST", "/v1/calls/"+id+"/leave?user="+gus.id, "")
		require.Error(t, m.a.Allows(t.Context(), m.join(gus.enter(id).ParticipantToken), "", token.Review))
	})
}

func TestOwnerJoinsAtTwoNodesAtOnce(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		l := m.a.as("alice").link("")
		for range 3 {
			var ids [3]string
			var wg sync.WaitGroup
			for k, n := range []*node{m.a, m.b, m.c} {
				wg.Go(func() { ids[k] = n.as("alice").do("POST", joinPath, visit(l, "")).ID })
			}
			wg.Wait()
			require.NotEmpty(t, ids[0])
			require.Equal(t, [3]string{ids[0], ids[0], ids[0]}, ids)
			m.b.as("alice").act(ids[0], "end")
		}
		require.Len(t, m.c.as("alice").history(), 3)
	})
}

func TestHostsDecide(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.b.meeting()
		path, bob := "/v1/calls/"+id, m.c.as("bob")
		require.Equal(t, call.Waiting, bob.joinBy(l).of("bob").State)
		m.a.as("").ok("POST", path+"/admit?user=alice", `{"users":["bob"]}`)
		seat := m.join(bob.enter(id).ParticipantToken)
		bob.refused(403, "not_host", "POST", path+"/lock", "")
		alice.refused(400, "invalid", "POST", path+"/admit", `{"users":[]}`)
		alice.refused(400, "invalid", "POST", path+"/remove", "")
		alice.refused(404, "no_user", "POST", path+"/remove", `{"users":["nobody"]}`)

		alice.ok("POST", path+"/mute", `{"keep":true}`)
		silenced := func() bool {
			is, _ := m.c.Silences(seat, seat.Identity)
			return is
		}
		eventually(t, "bob is kept muted", silenced)
		bob.act(id, "leave")
		bob.joinBy(l)
		require.True(t, alice.act(id, "admit").of("bob").KeptMuted, "leaving does not lift it")
		alice.act(id, "allow")
		eventually(t, "bob may unmute", func() bool { return !silenced() })

		gus := m.a.knock(l, "Gus")
		phone := gus.connect("phone")
		phone.next("updated")
		require.Len(t, bob.ok("GET", path, "").Invitations, 2, "only hosts see who waits")
		carol := m.a.as("carol")
		carol.joinBy(l)
		alice.act(id, "lock")
		require.True(t, phone.next("ended").of(gus.id).Removed)
		m.a.stranger().refused(403, "locked", "POST", joinPath, visit(l, "Gus"))
		bob.refused(403, "locked", "POST", path+"/invite", `{"to":["carol"]}`)
		outsider := &token.Claims{Identity: "viewer", Grant: token.Grant{RoomJoin: true, Room: seat.Grant.Room}}
		require.ErrorIs(t, m.a.letsIn(outsider), call.ErrLocked)
		out, _ := m.a.Expels(outsider, outsider.Identity)
		require.False(t, out, "who is in stays")
		require.NoError(t, m.a.letsIn(seat))
		alice.act(id, "unlock")
		require.NoError(t, m.a.letsIn(outsider))
		require.Equal(t, call.Waiting, carol.joinBy(l).of("carol").State, "the lock has barred nobody")

		alice.tell(id, "remove", "bob")
		time.Sleep(100 * time.Millisecond)
		require.Len(t, m.rooms.in(seat.Grant.Room), 1)
		require.ErrorIs(t, m.a.letsIn(seat), call.ErrRemoved)
		bob.refused(403, "removed", "POST", joinPath, visit(l, ""))
		alice.ok("POST", path+"/invite", `{"to":["bob"]}`)
		require.NotEmpty(t, bob.joinBy(l).ParticipantToken, "the link accepts a ring")

		require.True(t, alice.act(id, "leave").of("bob").Host)
		require.NotEmpty(t, alice.joinBy(l).ParticipantToken)
		bob.refused(403, "forbidden", "POST", path+"/remove", `{"users":["alice"]}`)
		require.Equal(t, call.Completed, bob.act(id, "end").Outcome)
		require.Equal(t, call.Cancelled, carol.history()[0].Of("carol").State)
	})
}

func TestLinkIntoARunningCall(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.b.as("alice"), m.c.as("bob")
		bob.connect("phone")
		id := alice.call("bob").ID
		into := `{"call":"` + id + `"}`
		alice.refused(409, "not_started", "POST", "/v1/links", into)
		require.True(t, bob.enter(id).Direct)
		bob.refused(403, "not_host", "POST", "/v1/links", into)
		m.a.as("carol").refused(404, "no_call", "POST", "/v1/links", into)
		l := m.a.as("alice").link(into)
		left := bob.act(id, "leave")
		require.Equal(t, []any{call.Active, false}, []any{left.State, left.Direct})

		gus := m.c.knock(l, "Gus")
		phone := gus.connect("phone")
		alice.act(id, "admit")
		alice.act(id, "leave")
		require.Equal(t, call.Active, gus.get(id).State, "the link has made it a meeting, which outlasts its host")
		gus.ok("POST", "/v1/calls/"+id+"/leave", "")
		require.Equal(t, "ended", phone.until(func(c *call.Call) bool { return c.State == call.Ended }).Type)
		require.Empty(t, alice.links())
		m.a.stranger().refused(404, "no_link", "POST", "/v1/meeting/check", code(l))
		alice.refused(404, "no_link", "POST", joinPath, visit(l, ""))
	})
}

func TestLinksThatDoNotWork(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.b.meeting()
		gus := m.c.knock(l, "Gus")
		short, good := alice.link(`{"expires_in_s":1}`), alice.link("")
		m.c.stranger().ok("POST", "/v1/meeting/check", code(good))
		m.c.as("bob").refused(404, "no_link", "DELETE", "/v1/links/"+l.ID, "")
		m.a.as("alice").ok("DELETE", "/v1/links/"+l.ID, "")
		require.True(t, gus.ok("GET", "/v1/calls/"+id, "").of(gus.id).Removed)
		time.Sleep(time.Second)

		guess := store.Link{Code: strings.Repeat("A", len(l.Code))}
		want := m.c.stranger().refused(404, "no_link", "POST", joinPath, visit(guess, "Eve")).text
		for _, dead := range []store.Link{l, short, {Code: "short"}} {
			require.Equal(t, want, m.c.stranger().do("POST", joinPath, visit(dead, "Eve")).text)
			require.Equal(t, want, m.c.stranger().do("POST", "/v1/meeting/check", code(dead)).text)
		}
		for range 20 {
			m.c.stranger().do("POST", "/v1/meeting/check", code(guess))
		}
		m.c.stranger().refused(429, "too_many", "POST", "/v1/meeting/check", code(guess))
		m.c.stranger().ok("POST", "/v1/meeting/check", code(good)) // from the same address

		for _, body := range []string{`{"expires_in_s":0}`, `{"expires_in_s":9000000000000}`, `{"title":"a\nb"}`, `{"title":"` + strings.Repeat("é", 129) + `"}`} {
			alice.refused(400, "invalid", "POST", "/v1/links", body)
		}
		for _, name := range []string{"", " \u200b", "a\tb", strings.Repeat("x", 129)} {
			m.a.stranger().refused(400, "invalid", "POST", joinPath, visit(good, name))
		}
		for range store.MaxLinks - 1 {
			alice.link("")
		}
		alice.refused(429, "too_many", "POST", "/v1/links", "")
	})
}

func TestCrowdAtALink(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.a.meeting()
		bob := m.b.as("bob")
		bob.joinBy(l)
		alice.act(id, "admit")
		m.join(bob.enter(id).ParticipantToken)
		phone := bob.connect("phone")

		stays := m.a.knock(l, "Stays")
		stays.connect("phone")
		for range call.MaxWaiting - 1 {
			m.a.knock(l, "Goes")
		}
		require.Contains(t, m.b.stranger().refused(429, "too_many", "POST", joinPath, visit(l, "Late")).text, "the waiting room is full")
		time.Sleep(90 * time.Second)
		now := alice.ok("GET", "/v1/calls/"+id, "")
		require.Equal(t, []any{1, call.Waiting}, []any{now.Count(call.Waiting), now.Of(stays.id).State}, "those without an inbox have gone")
		phone.quiet()

		admitted := 0
		for ; admitted < 1000; admitted++ {
			r := m.a.stranger().do("POST", joinPath, visit(l, "Again"))
			if r.status == http.StatusTooManyRequests {
				break
			}
			client{t, m.a, r.GuestToken}.act(id, "leave")
		}
		require.InDelta(t, 200, admitted, 50)
		require.Len(t, alice.ok("GET", "/v1/calls/"+id, "").Invitations, call.KeptInvitations)
		time.Sleep(time.Second)
		m.b.knock(l, "Later")
	})
}

func TestMeetingOutlivesItsNodeAndTheDatabase(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, func(c *calls.Config) { c.DatabaseNode = "a" })
		_, l, id := m.a.meeting()
		gus := m.b.knock(l, "Gus")
		phone := gus.connect("phone")
		phone.next("updated")
		m.a.kill()
		time.Sleep(2 * time.Minute)
		m.b.stranger().refused(503, "database_away", "POST", joinPath, visit(l, "Hal"))
		m.c.as("alice").tell(id, "admit", gus.id)
		phone.until(func(c *call.Call) bool { return c.Of(gus.id).In() })
		require.NoError(t, m.c.letsIn(m.join(gus.enter(id).ParticipantToken)))
		require.NotEmpty(t, m.c.as("alice").enter(id).ParticipantToken, "a host's page can load again")
	})
}

func TestGuestsWaitForAHostWhoHasVanished(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.b.meeting()
		gus := m.c.knock(l, "Gus")
		alice.act(id, "admit")
		room := m.join(gus.enter(id).ParticipantToken).Grant.Room
		vanish := func() {
			m.rooms.Remove(t.Context(), room, "alice")
			m.b.RoomChanged(room, "alice", false, true)
		}
		vanish()
		time.Sleep(110 * time.Second)
		m.join(alice.joinBy(l).ParticipantToken)
		time.Sleep(time.Minute)
		require.True(t, gus.ok("GET", "/v1/calls/"+id, "").of(gus.id).In())
		vanish()
		time.Sleep(130 * time.Second)
		after := gus.get(id)
		require.Equal(t, []bool{true, true}, []bool{after.of("alice").Dropped, after.of(gus.id).In()})
	})
}

func TestMeetingRequestsMayBeRepeated(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		made := m.a.as("alice").doOnce("one", "POST", "/v1/links", `{"title":"A"}`)
		require.Equal(t, made.text, m.b.as("alice").doOnce("one", "POST", "/v1/links", `{"title":"A"}`).text)
		require.Equal(t, "key_reused", m.b.as("alice").doOnce("one", "POST", "/v1/links", `{"title":"B"}`).Code)
		l := decode[store.Link](t, made.text)
		id := m.a.as("alice").doOnce("two", "POST", joinPath, visit(l, "")).ID

		const key = "5f0e6b1c9a7d4e32"
		first := m.b.stranger().doOnce(key, "POST", joinPath, visit(l, "Gus"))
		require.NotEmpty(t, first.Guest)
		require.Equal(t, first.Guest, m.c.stranger().doOnce(key, "POST", joinPath, visit(l, "Gus")).Guest)
		require.Equal(t, "invalid", m.c.stranger().doOnce("1", "POST", joinPath, visit(l, "Gus")).Code)

		m.b.as("alice").doOnce("three", "POST", "/v1/calls/"+id+"/admit", "")
		late := m.c.knock(l, "Late")
		require.Equal(t, call.Waiting, m.c.as("alice").doOnce("three", "POST", "/v1/calls/"+id+"/admit", "").of(late.id).State)
		m.c.as("alice").act(id, "end")
		require.Equal(t, id, m.b.as("alice").doOnce("two", "POST", joinPath, visit(l, "")).ID)
	})
}

func TestLinksAreExportedAndErased(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.b.meeting()
		m.c.as("bob").joinBy(l)
		m.c.as("bob").ok("DELETE", "/v1/users/me", "")
		require.NotContains(t, alice.ok("GET", "/v1/calls/"+id, "").text, "bob")
		m.c.knock(l, "Never admitted")
		require.NotContains(t, alice.act(id, "end").text, "Never admitted")
		require.Contains(t, alice.ok("GET", "/v1/users/me/export", "").text, l.Code)
		require.Equal(t, 1, decode[calls.Erasure](t, alice.ok("DELETE", "/v1/users/me", "").text).Erased.Links)
		m.a.stranger().refused(404, "no_link", "POST", "/v1/meeting/check", code(l))
	})
}

func TestOperatorSeesWhatHostsDo(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.forgetAudited()
		alice, l, id := m.b.meeting()
		gus := m.b.knock(l, "Gus")
		alice.tell(id, "admit", gus.id)
		gus.act(id, "raise")
		m.b.as("").ok("POST", "/v1/calls/"+id+"/mute?user=alice", `{"keep":true}`)
		refused := m.b.stranger().refused(404, "no_link", "POST", "/v1/meeting/check", `{"link":"guess"}`)
		require.Contains(t, refused.header.Get("Access-Control-Expose-Headers"), "Date")
		m.mu.Lock()
		defer m.mu.Unlock()
		require.Equal(t, []audit.Entry{
			{Actor: "user", Identity: "alice", Action: audit.LinkCreate, Object: "link/" + l.ID, Outcome: audit.OK},
			{Actor: "user", Identity: "alice", Action: audit.CallAdmit, Object: "room/call-" + id + "/participant/" + gus.id, Outcome: audit.OK},
			{Actor: "key:app", Identity: "alice", Action: audit.CallMute, Object: "room/call-" + id, Change: "keep", Outcome: audit.OK},
		}, m.audited)

		families, err := m.b.process.Metrics.Gather()
		require.NoError(t, err)
		counted := map[string]float64{}
		for _, f := range families {
			for _, sample := range f.GetMetric() {
				if n := sample.GetCounter().GetValue(); n > 0 && (strings.Contains(f.GetName(), "_link_requests_") || strings.Contains(f.GetName(), "_meeting_")) {
					counted[sample.GetLabel()[0].GetValue()] = n
				}
			}
		}
		require.Equal(t, map[string]float64{"ok": 2, "no_link": 1, "admit": 1, "raise": 1, "mute": 1}, counted)
	})
}

func TestRecordingsStayClosedOnceAMeetingIsForgotten(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.b.meeting()
		gus, bob := m.c.knock(l, "Gus"), m.c.as("bob")
		bob.joinBy(l)
		alice.act(id, "admit")
		host, guest, removed := m.join(alice.enter(id).ParticipantToken), m.join(gus.enter(id).ParticipantToken), m.join(bob.enter(id).ParticipantToken)
		alice.tell(id, "remove", "bob")
		alice.act(id, "end")
		time.Sleep(10 * time.Minute)
		for _, use := range []token.Use{token.Review, token.Discard} {
			assert.NoError(t, m.a.Allows(t.Context(), host, host.Identity, use))
			assert.ErrorIs(t, m.a.Allows(t.Context(), guest, guest.Identity, use), call.ErrGuestRecordings)
			assert.ErrorIs(t, m.a.Allows(t.Context(), removed, removed.Identity, use), call.ErrRemoved)
		}
	})
}

func TestFullWaitingRoomLimitsThoseWhoAskAgain(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, l, id := m.a.meeting()
		for range call.MaxWaiting - 1 {
			m.a.knock(l, "Waits")
		}
		var keys [2]string
		for n := range keys {
			key, err := ecdh.P256().GenerateKey(rand.Reader)
			require.NoError(t, err)
			keys[n] = base64.RawURLEncoding.EncodeToString(key.PublicKey().Bytes())
		}
		for n := range 300 {
			m.a.stranger().doOnce("5f0e6b1c9a7d4e32", "POST", joinPath, fmt.Sprintf(`{"link":%q,"name":"Gus","device":"phone","public_key":%q}`, l.Code, keys[n%2]))
		}
		require.InDelta(t, 200, alice.ok("GET", "/v1/calls/"+id, "").Version, 50)
	})
}
