package gossip

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func FuzzReport(f *testing.F) {
	f.Add(encodeReport([]mesh.NodeID{"a", "eu-west-1"}))
	f.Add([]byte("\xc8" + strings.Repeat("a\x00", 100) + "not an ID"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		nodes, _ := decodeReport(b)
		require.LessOrEqual(t, len(nodes), maxReported)
		b = encodeReport(nodes)
		require.LessOrEqual(t, len(b), packetBytes)
		again, ok := decodeReport(b)
		require.True(t, ok)
		require.Equal(t, nodes, again)
	})
}

func TestReportReachesTheOtherMembers(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca := testCA(t)
		a := startNode(t, ca, "a")
		b := startNode(t, ca, "b", a.addr.String())
		time.Sleep(3 * time.Second)
		a.Report([]mesh.NodeID{"x", "y"})
		time.Sleep(time.Second)
		require.Equal(t, []mesh.NodeID{"a", "x", "y"}, b.reported())
		require.Zero(t, testutil.ToFloat64(a.transport.metrics.drops.WithLabelValues(dropClosed)), "it sends itself none")
	})
}
