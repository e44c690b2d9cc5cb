package handover

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// The client is silent from the release until the new node sends, so the cluster must add no round trip to either step.
func TestEachStepTakesOneRoundTripOnTheCluster(t *testing.T) {
	const oneWay = 40 * time.Millisecond
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		m.Delay(oneWay)
		var packets atomic.Int32
		var conns *cluster.ConnMethod
		former, next := m.Add("former"), m.Add("next")
		for _, n := range []*clustertest.Node{former, next} {
			s := n.Service(Service, cluster.Limits{RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 1})
			conns = cluster.NewConnMethod(s, "move", func(_ mesh.NodeID, c net.Conn) {
				defer c.Close()
				if _, err := Accept(c); err == nil {
					d := Departure{testConnection(), func([]byte) { packets.Add(1) }, func() (media.Release, error) { return testRelease(), nil }}
					_ = d.Serve(c)
				}
			})
			n.Start()
		}
		_, err := next.Net.OpenService(t.Context(), "former", "other") // The nodes have a QUIC connection, but have never used the service.
		require.NoError(t, err)
		time.Sleep(time.Second)

		began := time.Now()
		stream, err := conns.Dial(t.Context(), "former")
		require.NoError(t, err)
		arrival, err := Request{Room: "room", Participant: "PA_bob"}.Ask(t.Context(), stream)
		require.NoError(t, err)
		require.Equal(t, testConnection().Outgoing, arrival.Outgoing)
		require.InDelta(t, 2*oneWay, time.Since(began), float64(oneWay/4))

		for range 10 {
			arrival.Pass(make([]byte, 200))
		}
		began = time.Now()
		arrival.Release()
		arrival.Run(func(r media.Release, err error) {
			require.NoError(t, err)
			require.Equal(t, testRelease(), r)
			require.InDelta(t, 2*oneWay, time.Since(began), float64(oneWay/4))
			arrival.Close()
		})
		require.EqualValues(t, 10, packets.Load())
	})
}
