package turn

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestBitrateIsLimitedInEachDirection(t *testing.T) {
	const packetBytes, seconds = 1000, 5
	// Above the limit, the burst of one second passes too.
	for times, wantSeconds := range map[int]float64{1: seconds, 2: seconds + 1} {
		synctest.Test(t, func(t *testing.T) {
			deps := Deps{Addresses: func() []netip.Addr { return nil }}
			s, err := New(Config{}, deps, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			require.NoError(t, err)
			port := &echo{packets: make(chan []byte), done: make(chan struct{})}
			a := &allocation{PacketConn: port, server: s, client: newClient(mesh.DefaultProject, limit)}
			go func() {
				for b := make([]byte, packetBytes); ; {
					if _, _, err := a.ReadFrom(b); err != nil {
						return
					}
				}
			}()
			packet := make([]byte, packetBytes)
			for range int(seconds * limit / 8 / packetBytes) {
				for range times { // The port sends as much as the client: what it does not echo, it adds.
					before := testutil.ToFloat64(s.metrics.bytesIn)
					_, err := a.WriteTo(packet, net.UDPAddrFromAddrPort(media))
					require.NoError(t, err)
					if testutil.ToFloat64(s.metrics.bytesIn) == before {
						port.packets <- packet
					}
				}
				time.Sleep(time.Second * 8 * packetBytes / limit)
			}
			require.NoError(t, port.Close())
			require.InDelta(t, wantSeconds*limit/8, testutil.ToFloat64(s.metrics.bytesIn), 2*packetBytes)
			require.InDelta(t, wantSeconds*limit/8, testutil.ToFloat64(s.metrics.bytesOut), 2*packetBytes)
		})
	}
}
