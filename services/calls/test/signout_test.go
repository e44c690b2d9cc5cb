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
				backend.ok("DELETE", fmt.Sprintf("/v1/devices/other%d?user=bob", i), "")
			}
			stolen.refused(403, "signed_out", "PUT", "/v1/devices/phone", string(m.push.Subscribe("phone", m.a.WebPushKey())))
			require.Equal(t, websocket.StatusCode(4403), websocket.CloseStatus(<-stolen.connect("phone").closed))
		}
		time.Sleep(2 * time.Second)
		m.c.as("bob").subscribe("phone") // with a new token
	})
}
