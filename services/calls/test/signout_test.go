package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"
)

func TestLostDeviceOutlastsLaterSignOuts(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		stolen, backend := m.c.as("bob"), m.a.as("")
		stolen.subscribe("phone")
		backend.ok("DELETE", "/v1/devices/phone?user=bob", "")
		for _, signOuts := range []int{20, 150} {
			for i := range signOuts {
				backend.refused(404, "no_device", "DELETE", fmt.Sprintf("/v1/devices/other%d?user=bob", i), "")
			}
			stolen.refused(403, "signed_out", "PUT", "/v1/devices/phone", string(m.push.Subscribe("phone", m.a.WebPushKey())))
			require.Equal(t, websocket.StatusCode(4403), websocket.CloseStatus(<-stolen.connect("phone").closed))
		}
		time.Sleep(2 * time.Second)
		m.c.as("bob").subscribe("phone") // with a new token
	})
}

func TestSignOutSaysThatANameIsUnknown(t *testing.T) {
	onBothEngines(t, func(t *testing.T, m *cluster) {
		bob, backend := m.c.as("bob"), m.a.as("")
		bob.connect("laptop")
		bob.subscribe("tablet")
		bob.ok("DELETE", "/v1/devices/tablet", "") // It turns push off.
		for range 2 {
			backend.refused(404, "no_user", "DELETE", "/v1/devices/laptop?user=bbo", "")
			backend.refused(404, "no_device", "DELETE", "/v1/devices/lpatop?user=bob", "")
			backend.ok("DELETE", "/v1/devices/lpatop?user=bob&lost=false", "")
			m.b.as("carol").ok("DELETE", "/v1/devices/own?lost=true", "")
		}
		bob.connect("lpatop").closedWith(4403) // It may be a device that has yet to connect.
		for range 2 {
			backend.ok("DELETE", "/v1/devices/laptop?user=bob", "")
			backend.ok("DELETE", "/v1/devices/tablet?user=bob", "")
		}

		time.Sleep(2 * time.Second)
		bob = m.c.as("bob")
		bob.connect("lpatop")
		bob.ok("DELETE", "/v1/devices/own?lost=true", "")
		for range 2 {
			backend.ok("DELETE", "/v1/devices/lpatop?user=bob", "")
			backend.ok("DELETE", "/v1/devices/own?user=bob", "")
		}
	})
}
