package previous_test

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/cluster/clustertest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/testbubble"
)

// Forwarded HTTP and handovers are plain bytes on a stream in the previous release.
func TestStreamsOfBytes(t *testing.T) {
	for _, c := range []struct{ service, method, opens, accepts string }{
		{"handover", "move", "handover", "handover"},
		{"handoff", "http", "client-signal/1", "client-signal/1"},
		{"handoff", "http", "client-signal/1", "client-whip/1"},
	} {
		testbubble.Run(t, func(t *testing.T) {
			sent := bytes.Repeat([]byte("bytes"), 20_000)
			echo := func(s io.ReadWriteCloser) {
				_, _ = io.CopyN(s, s, int64(len(sent)))
				_ = s.Close()
			}
			m := clustertest.New(t)
			a, old := m.Add("a"), m.AddPrevious("old")
			s := a.Service(c.service, cluster.Limits{RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 1})
			conns := cluster.NewConnMethod(s, c.method, func(_ mesh.NodeID, c net.Conn) { echo(c) })
			old.Net.HandleService(c.opens, func(_ mesh.NodeID, s io.ReadWriteCloser) { echo(s) })
			a.Start()
			old.Start()

			toOld, err := conns.Dial(t.Context(), "old")
			require.NoError(t, err)
			fromOld, err := old.Net.OpenService(t.Context(), "a", c.accepts)
			require.NoError(t, err)
			for _, stream := range []io.ReadWriteCloser{toOld, fromOld} {
				go func() { _, _ = stream.Write(sent) }()
				got, err := io.ReadAll(stream)
				require.NoError(t, err)
				require.True(t, bytes.Equal(sent, got))
				require.NoError(t, stream.Close())
			}
		})
	}
}
