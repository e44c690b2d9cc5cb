package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/user"
)

func TestTokenOfALostDeviceEndsWithIt(t *testing.T) {
	onBothEnginesWithOneVoter(t, func(t *testing.T, m *cluster) {
		laptop := m.b.as("bob")
		ownInbox := laptop.connect("laptop")
		m.a.as("alice").ok("PUT", "/v1/users/me", "")
		var stolen []client
		for range 2 { // The phone is found, signs in again, and is lost once more.
			time.Sleep(2 * time.Second)
			thief := m.c.as("bob")
			stolen = append(stolen, thief)
			phone, disguised := thief.connect("phone"), thief.connect("another")
			m.a.as("").ok("DELETE", "/v1/devices/phone?user=bob", "")
			phone.closedWith(4403)
			time.Sleep(31 * time.Second) // until the next ping
			disguised.closedWith(4401)
		}

		time.Sleep(5 * time.Minute)
		for _, thief := range stolen {
			for _, n := range m.all() {
				thief.node = n
				thief.refused(401, "unauthorized", "GET", "/v1/calls", "")
				thief.refused(401, "unauthorized", "POST", "/v1/calls", `{"to":["alice"]}`)
				thief.refused(401, "unauthorized", "GET", "/v1/inbox?device=another", "")
				thief.connect("phone").closedWith(4403)
			}
		}
		laptop.ok("GET", "/v1/calls", "")
		ownInbox.quiet()

		time.Sleep(2 * time.Hour) // The tokens have expired.
		m.a.as("").refused(404, "no_device", "DELETE", "/v1/devices/tablet?user=bob", "")
		require.NotContains(t, m.b.as("bob").ok("GET", "/v1/users/me/export", "").text, "ended_tokens")
	})
}

// An app gets a new token long before the last one expires, and the earlier ones are still on the phone.
func TestEarlierTokensOfALostDeviceEndWithIt(t *testing.T) {
	onBothEnginesWithOneVoter(t, func(t *testing.T, m *cluster) {
		for _, renewals := range []int{3, user.MaxTokens + 3} {
			time.Sleep(2 * time.Second)
			laptop := m.b.as("bob")
			laptop.connect("laptop")
			var stolen []client
			for range renewals {
				time.Sleep(2 * time.Second)
				stolen = append(stolen, m.c.as("bob"))
				stolen[len(stolen)-1].connect("phone").close()
			}
			m.a.as("").ok("DELETE", "/v1/devices/phone?user=bob", "")
			time.Sleep(2 * time.Second)
			for i, thief := range stolen {
				thief.node = m.all()[i%len(m.all())]
				thief.refused(401, "unauthorized", "GET", "/v1/calls", "")
			}
			if renewals <= user.MaxTokens {
				laptop.ok("GET", "/v1/calls", "")
			}
			later := m.b.as("bob")
			time.Sleep(2 * time.Second)
			m.a.as("").refused(404, "no_device", "DELETE", "/v1/devices/tablet?user=bob", "")
			later.ok("GET", "/v1/calls", "")
		}
	})
}

func TestTokensOfARemovedDeviceEndWhenItIsLost(t *testing.T) {
	onBothEngines(t, func(t *testing.T, m *cluster) {
		for name, remove := range map[string]func(phone client){
			"unregistered": func(phone client) { phone.ok("DELETE", "/v1/devices/phone", "") },
			"replaced": func(client) {
				for i := range user.MaxDevices {
					time.Sleep(time.Second)
					m.a.as("replaced").connect(fmt.Sprint("browser-", i)).close()
				}
			},
		} {
			phone := m.c.as(name)
			phone.connect("phone").close()
			time.Sleep(2 * time.Second)
			laptop := m.b.as(name)
			laptop.connect("laptop").close()
			laptop.ok("DELETE", "/v1/devices/laptop", "")
			remove(phone)
			require.NotContains(t, phone.ok("GET", "/v1/users/me", "").text, "phone")

			m.a.as("").ok("DELETE", "/v1/devices/phone?user="+name, "")
			time.Sleep(2 * time.Second)
			phone.refused(401, "unauthorized", "GET", "/v1/calls", "")
			laptop.ok("GET", "/v1/calls", "")
		}
	})
}
