package drain

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestThousandsOfClientsAreForwardedToOneNode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		var conns *cluster.ConnMethod
		for _, id := range []mesh.NodeID{"refuge", "draining"} {
			n := m.Add(id)
			conns = cluster.NewConnMethod(n.Service("handoff", handoffLimits), "http", func(_ mesh.NodeID, c net.Conn) {
				_, _ = c.Write([]byte{1})
				_, _ = io.Copy(io.Discard, c)
			})
			n.Start()
		}
		for i := range 2000 {
			c, err := conns.Dial(t.Context(), "refuge")
			require.NoError(t, err)
			_, err = c.Read(make([]byte, 1))
			require.NoError(t, err, "client %d", i)
		}
	})
}
