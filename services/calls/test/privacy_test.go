package test

import (
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

func TestErasureFromACallThatGoesOn(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		for _, name := range []string{"bob", "carol", "dora"} {
			m.c.as(name).ok("PUT", "/v1/users/me", "")
		}
		alice, backend := m.b.as("alice"), m.c.as("")
		c := alice.call("bob", "carol", "dora")
		m.c.as("bob").act(c.ID, "decline")
		m.c.as("carol").act(c.ID, "accept")
		time.Sleep(5 * time.Second) // the database has the call
		backend.ok("DELETE", "/v1/users/bob", "")
		backend.ok("DELETE", "/v1/users/dora", "") // whose phone rings
		backend.refused(409, "in_call", "DELETE", "/v1/users/carol", "")
		live := m.a.as("carol").ok("GET", "/v1/calls/"+c.ID, "")
		require.Equal(t, call.Active, live.State)
		require.NotRegexp(t, "(?i)bob|dora", live.text)

		alice.act(c.ID, "leave")
		time.Sleep(5 * time.Minute) // only the database has the call now
		stored := alice.ok("GET", "/v1/calls/"+c.ID, "")
		require.Equal(t, call.Completed, stored.Outcome)
		require.NotRegexp(t, "(?i)bob|dora", stored.text)
		require.Empty(t, m.a.as("bob").history())
	})
}

func TestWhereUsersAreStaysHidden(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob, carol := m.a.as("alice"), m.b.as("bob"), m.c.as("carol")
		phone, tablet := bob.connect("phone"), carol.connect("tablet")
		alice.ok("PUT", "/v1/users/me", `{"contacts":["bob"]}`)
		c := alice.call("bob")
		require.Equal(t, "a", phone.next("ring").Call.Region, "bob may see alice's presence")
		alice.ok("POST", "/v1/calls/"+c.ID+"/invite", `{"to":["carol"]}`)
		require.Empty(t, tablet.next("ring").Call.Region)
		alice.act(c.ID, "cancel")
		phone.next("ended")
		phone.next("missed")

		alice.ok("PUT", "/v1/presence", `{"visible_to":"nobody"}`)
		c = alice.call("bob", "carol")
		require.Equal(t, []string{"a", "", ""}, []string{c.Region, phone.next("ring").Call.Region, bob.act(c.ID, "decline").Region})
		carol.act(c.ID, "accept")
		carol.act(c.ID, "leave")
		alice.ok("PUT", "/v1/calls/"+c.ID+"/quality", `{"network":"cellular","freezes":4}`)
		time.Sleep(time.Second)
		for _, path := range []string{"/v1/calls", "/v1/calls?live=true", "/v1/calls/" + c.ID, "/v1/users/me/export"} {
			require.NotRegexp(t, `"region":"a"|cellular`, carol.ok("GET", path, "").text, path)
		}
		require.Empty(t, bob.ok("GET", "/v1/calls/"+c.ID, "").Quality)
		require.Equal(t, 4, carol.ok("GET", "/v1/calls/"+c.ID, "").Quality[0].Freezes)
		for _, sees := range []client{alice, m.b.as("")} {
			r := sees.ok("GET", "/v1/calls/"+c.ID, "")
			require.Equal(t, []string{"a", "a", "cellular"}, []string{r.Region, r.Quality[0].Region, r.Quality[0].Network})
		}
	})
}

func TestLostDeviceStaysOut(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		const signedOut = websocket.StatusCode(4403)
		m := newCluster(t)
		bob := m.b.as("bob")
		time.Sleep(time.Second) // for another token
		stolen := m.c.as("bob")
		phone, laptop := stolen.connect("phone"), bob.connect("laptop")
		stolen.subscribe("phone")
		m.a.as("").ok("DELETE", "/v1/devices/phone?user=bob", "")
		require.Equal(t, signedOut, websocket.CloseStatus(<-phone.closed))
		bob.ok("DELETE", "/v1/devices/laptop", "") // as an app does to turn push off
		m.a.as("alice").call("bob")
		laptop.next("ring")
		laptop.close()

		time.Sleep(5 * time.Minute) // only the database knows of the device now
		require.Equal(t, signedOut, websocket.CloseStatus(<-stolen.connect("phone").closed))
		stolen.refused(403, "signed_out", "PUT", "/v1/devices/phone", string(m.push.Subscribe("phone", m.a.WebPushKey())))
		require.Contains(t, bob.ok("GET", "/v1/users/me", "").text, `"devices":[]`)
		require.Empty(t, m.pushed)

		found := m.c.as("bob").connect("phone") // with a new token
		found.quiet()
		bob.ok("DELETE", "/v1/devices/phone?lost=true", "")
		require.Equal(t, signedOut, websocket.CloseStatus(<-found.closed))
	})
}

// Tokens of LiveKit's server SDK for Node had an nbf of 0 until the end of 2025, and last six hours by default.
func TestLostDeviceReturnsWithAnUndatedToken(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		for device, claims := range map[string]jwt.MapClaims{"zero": {"nbf": 0}, "absent": {}} {
			signIn := func() client {
				claims["iss"], claims["sub"], claims["exp"] = "app", "bob", time.Now().Add(6*time.Hour).Unix()
				raw, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
				require.NoError(t, err)
				return client{t, m.b, raw}
			}
			stolen := signIn()
			stolen.subscribe(device)
			m.a.as("").ok("DELETE", "/v1/devices/"+device+"?user=bob", "")
			time.Sleep(2 * time.Second)
			stolen.refused(403, "signed_out", "PUT", "/v1/devices/"+device, string(m.push.Subscribe(device, m.a.WebPushKey())))
			signIn().subscribe(device)
		}
	})
}

func TestRingOfABlockedCallerEndsOnAllDevices(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		bob := m.b.as("bob")
		bob.subscribe("tablet")
		laptop := m.c.as("bob").connect("laptop")
		for _, end := range []struct {
			by   client
			verb string
		}{{bob, "decline"}, {m.a.as("alice"), "cancel"}} {
			bob.ok("PUT", "/v1/users/me", `{"blocked":[]}`)
			c := m.a.as("alice").call("bob")
			laptop.next("ring")
			require.Equal(t, "tablet ring", m.nextPush())
			bob.ok("PUT", "/v1/users/me", `{"blocked":["alice"]}`)
			end.by.act(c.ID, end.verb)
			laptop.next("ended")
			require.Equal(t, "tablet ended", m.nextPush())
			laptop.quiet() // no missed call
		}
	})
}
