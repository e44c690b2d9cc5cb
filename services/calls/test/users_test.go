package test

import (
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

func TestPresence(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob, eve := m.a.as("alice"), m.b.as("bob"), m.c.as("eve")
		bob.ok("PUT", "/v1/users/me", `{"contacts":["alice"]}`)
		alice.ok("PUT", "/v1/users/me", `{"contacts":["bob"]}`)
		eve.ok("PUT", "/v1/users/me", `{"contacts":["bob"]}`)
		friend, stranger := alice.connect("1"), eve.connect("1")
		sees := func(want user.Status) user.Presence {
			t.Helper()
			p := friend.next("presence").Presence
			require.Equal(t, []any{"bob", want}, []any{p.User, p.Status})
			return p
		}
		asks := func(c client) user.Status {
			return decode[struct{ Users []user.Presence }](t, c.ok("GET", "/v1/presence", "").text).Users[0].Status
		}

		phone := bob.connect("phone")
		sees(user.Online)
		phone.send(`{"type":"presence","away":true}`)
		sees(user.Away)
		c := bob.call("first")
		sees(user.InCall)
		bob.act(c.ID, "cancel")
		sees(user.Away)
		bob.ok("PUT", "/v1/presence", `{"status":"dnd"}`)
		sees(user.DoNotDisturb)
		require.Equal(t, []user.Status{user.DoNotDisturb, user.Unknown}, []user.Status{asks(alice), asks(eve)})
		bob.ok("PUT", "/v1/presence", `{"status":"online","visible_to":"nobody"}`)
		sees(user.Unknown)
		bob.ok("PUT", "/v1/users/me", `{"visible_to":"everyone","blocked":["eve"]}`)
		sees(user.Away)
		m.b.kill()
		require.False(t, sees(user.Offline).LastSeen.IsZero())
		stranger.quiet()
	})
}

func TestDirectNeedsBothAndTheMesh(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("bob").ok("PUT", "/v1/users/me", `{"direct":false}`)
		require.False(t, m.a.as("alice").call("bob").Direct)
		require.False(t, m.b.as("bob").call("first").Direct)
		require.True(t, m.a.as("carol").call("first").Direct)
		m.c.stop()
		m.cfg.Direct = false
		c := m.start("c", m.c.dir).as("dora")
		eventually(t, "c is back", func() bool { return c.do("PUT", "/v1/users/me", "").status == 200 })
		require.False(t, c.call("first").Direct)
	})
}

func TestRunningCallStopsBeingDirect(t *testing.T) {
	for _, change := range []string{`{"direct":false}`, `{"blocked":["OTHER"]}`} {
		for who, other := range map[string]string{"alice": "bob", "bob": "alice"} {
			t.Run(who+change, func(t *testing.T) {
				inBothMeshes(t, func(t *testing.T) {
					m := newCluster(t)
					alice, bob := m.a.as("alice"), m.b.as("bob")
					devices := []*device{alice.connect("phone"), bob.connect("phone")}
					started := alice.call("bob")
					m.join(started.ParticipantToken)
					m.join(bob.act(started.ID, "accept").ParticipantToken)
					elsewhere := m.c.as(who)
					elsewhere.ok("PUT", "/v1/users/me", `{"blocked":["eve"]}`)
					require.True(t, alice.get(started.ID).Direct)

					elsewhere.ok("PUT", "/v1/users/me", strings.Replace(change, "OTHER", other, 1))
					for _, d := range devices {
						require.Equal(t, call.Active, d.until(func(c *call.Call) bool { return !c.Direct }).Call.State)
					}
				})
			})
		}
	}
}

func TestBlockDuringARingIsNotShownByDirect(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.a.as("alice"), m.b.as("bob")
		bob.connect("phone")
		started := alice.call("bob")
		bob.block("alice")
		require.True(t, alice.get(started.ID).Direct)
	})
}

func TestExportAndErase(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.a.as("alice"), m.b.as("bob")
		bob.subscribe("phone")
		bob.ok("PUT", "/v1/presence", `{"visible_to":"everyone","where":"welcome screen"}`)
		phone := m.c.as("bob").connect("laptop")
		alice.act(alice.call("bob").ID, "cancel")
		c := bob.call("alice")
		bob.refused(409, "in_call", "DELETE", "/v1/users/me", "")
		bob.act(c.ID, "cancel")

		export := decode[struct {
			User     user.User
			Consents []user.Consent
			Calls    []call.Call
		}](t, bob.ok("GET", "/v1/users/me/export", "").text)
		require.Contains(t, export.User.Device("phone").Push.Endpoint, m.push.Origin)
		require.ElementsMatch(t, []string{"PUT /v1/devices/{id}", "welcome screen"}, []string{export.Consents[0].Where, export.Consents[1].Where})
		require.Len(t, export.Calls, 2)
		require.Equal(t, c.ID, export.Calls[0].ID, "the calls have their fields")
		require.Len(t, export.Calls[0].Invitations, 2)

		receipt := decode[calls.Erasure](t, m.b.as("").ok("DELETE", "/v1/users/bob", "").text)
		require.Equal(t, []any{1, 2, []mesh.NodeID{"a", "b", "c"}, len(m.all())}, []any{receipt.Erased.Users, receipt.Erased.Devices, receipt.Nodes[:3], len(receipt.Nodes)})
		require.Equal(t, websocket.StatusCode(4410), websocket.CloseStatus(<-phone.closed))
		alice.refused(404, "no_user", "POST", "/v1/calls", `{"to":["bob"]}`)
		for _, n := range m.all() {
			require.NotContains(t, n.as("alice").ok("GET", "/v1/calls", "").text, "bob")
			n.stop()
		}
		alice = m.start("a", m.a.dir).as("alice")
		require.Len(t, alice.history(), 2)
		require.NotRegexp(t, "(?i)bob", alice.ok("GET", "/v1/calls", "").text)
	})
}
