package localroom

import (
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/handover"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A client's node waits for the answer before it connects the client, so a refusal has to be quick, too.
func TestHandoverOfAStrangerIsRefused(t *testing.T) {
	const oneWay = 40 * time.Millisecond
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		m.Delay(oneWay)
		start := func(id mesh.NodeID) *Registry {
			n := m.Add(id)
			defer n.Start()
			g := New(Config{Node: id}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			g.Use(Deps{Cluster: n.Cluster})
			return g
		}
		a, _ := start("a"), start("b")

		silent, err := a.handovers.Dial(t.Context(), "b")
		require.NoError(t, err)
		began := time.Now()
		_, err = silent.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		require.InDelta(t, askTimeout+2*oneWay, time.Since(began), float64(oneWay/2), "a request that never comes")
		require.NoError(t, silent.Close())

		began = time.Now()
		stream, err := a.handovers.Dial(t.Context(), "b")
		require.NoError(t, err)
		_, err = handover.Request{Room: "room", Participant: "PA_stranger"}.Ask(t.Context(), stream)
		require.ErrorIs(t, err, io.EOF)
		require.InDelta(t, 2*oneWay, time.Since(began), float64(oneWay/2))
	})
}
