package test

import (
	"slices"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// livekit-client joins anew 10 s after it is told that its own connection is lost (RTCEngine.ts, scheduleLostQualityReconnect).
func TestOnlyOthersAreToldThatAConnectionIsLost(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n, net := startMesh(t, "us-east")[0], testbubble.Switch(t)
		phone := testbubble.NewHost(t).Addr().Next() // Each of her two connections has an address.
		alice, bob := joinForData(t, n, "r", "alice"), joinForData(t, n, "r", "bob")
		var id string
		bob.eventually("alice is there", func() bool { id = bob.people["alice"].GetSid(); return id != "" })
		told := func(messages []*livekit.SignalResponse) (all []livekit.ConnectionQuality) {
			for _, m := range messages {
				for _, u := range m.GetConnectionQuality().GetUpdates() {
					if u.ParticipantSid == id {
						all = append(all, u.Quality)
					}
				}
			}
			return slices.Compact(all)
		}
		time.Sleep(7 * time.Second)
		net.Block(phone, n.cfg.Host.Addr())
		net.Block(phone.Next(), n.cfg.Host.Addr())
		time.Sleep(12 * time.Second)
		net.Unblock(phone, n.cfg.Host.Addr())
		net.Unblock(phone.Next(), n.cfg.Host.Addr())

		var own, others []livekit.ConnectionQuality
		alice.eventually("she is rated again", func() bool { own = told(alice.answers); return len(own) >= 3 })
		bob.eventually("she is rated again", func() bool { others = told(bob.answers); return len(others) >= 3 })
		require.Equal(t, livekit.ConnectionQuality_LOST, others[1])
		require.Equal(t, livekit.ConnectionQuality_POOR, own[1])
		require.NotContains(t, own, livekit.ConnectionQuality_LOST)
	})
}
