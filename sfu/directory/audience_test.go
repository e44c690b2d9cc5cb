package directory

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

func TestAudienceOfTenThousand(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(fastPath)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		h := b.join("speaker")
		for i := range 10_000 {
			h.Put(b.participant(fmt.Sprint("listener", i), 1))
		}
		c.pass(2 * time.Second)
		require.EqualValues(t, 10_002, cc.figures(t).Participants)
		people, err := cc.Directory.Participants(c.t.Context(), call)
		require.NoError(t, err)
		require.Len(t, people, 10_002)
		cc.join("carol")
		c.pass(2 * time.Second)
		require.Len(t, cc.roster, 10_002)
		require.Zero(t, a.counter("resyncs_total")+b.counter("resyncs_total")+cc.counter("resyncs_total"))
	})
}

// pipes is a network without packets, so that a benchmark measures the directory and not QUIC.
type pipes struct {
	id       mesh.NodeID
	services map[[2]string]func(mesh.NodeID, io.ReadWriteCloser)
}

func (p pipes) NodeID() mesh.NodeID { return p.id }

func (p pipes) HandleService(name string, h func(mesh.NodeID, io.ReadWriteCloser)) {
	p.services[[2]string{string(p.id), name}] = h
}

func (p pipes) OpenService(_ context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error) {
	here, there := net.Pipe()
	go p.services[[2]string{string(peer), name}](p.id, there)
	return here, nil
}

// BenchmarkAudience measures a visit to a room on three nodes, on all of them: a listener gets a seat, is looked up as a join does, joins, reports
// its quality, gets a message, and leaves. The time must not depend on the number of those who are there.
func BenchmarkAudience(b *testing.B) {
	for _, audience := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(audience), func(b *testing.B) {
			c, services := newTestMesh(b), map[[2]string]func(mesh.NodeID, io.ReadWriteCloser){}
			ctx := b.Context()
			members := func() []mesh.NodeInfo { return []mesh.NodeInfo{{ID: "a"}, {ID: "b"}, {ID: "c"}} }
			for _, id := range abc {
				deps := cluster.Deps{Net: pipes{id, services}, Incarnation: cluster.NewIncarnation(), Members: members}
				c.add(id).run(Deps{Cluster: cluster.New(deps, slog.New(slog.DiscardHandler))})
			}
			var running sync.WaitGroup
			b.Cleanup(running.Wait)
			for _, n := range c.nodes {
				running.Go(func() { _ = n.cluster.Run(ctx) })
			}
			_, err := c.nodes["a"].Create(ctx, mesh.Room{Name: call, MaxParticipants: 20_000})
			require.NoError(b, err)
			var handles []*Handle
			for _, id := range abc {
				h, _ := c.nodes[id].Open(ctx, call, mesh.Room{})
				handles = append(handles, h)
			}
			for i := range audience {
				handles[i%3].Put(c.nodes[abc[i%3]].participant(fmt.Sprint("listener", i), 1))
			}
			require.Eventually(b, func() bool {
				all, _ := c.nodes["b"].mirrored(call)
				others, _ := c.nodes["c"].mirrored(call)
				return len(all) == audience && len(others) == audience
			}, time.Minute, 10*time.Millisecond)

			before := osprocess.CPUTime()
			for i := 0; b.Loop(); i++ {
				n, h := c.nodes[abc[i%3]], handles[i%3]
				p := n.participant(fmt.Sprint("visitor", i), 1)
				n.Figures(ctx, []mesh.RoomName{call})
				require.NoError(b, h.Admit(ctx, Newcomer{Identity: p.Identity}))
				h.Recall(ctx, p.Identity, 1)
				h.Put(p)
				h.Flush()
				p.Version, p.Quality.Score = 2, 4
				h.Put(p)
				h.Data(mesh.DataMessage{Sender: p.ID, Reliable: true, Destinations: []mesh.Identity{"listener0"}})
				h.Flush()
				h.Remove(p.ID, reasonClientInitiated)
				c.mu.Lock()
				n.events, n.data = nil, nil
				c.mu.Unlock()
			}
			b.ReportMetric(float64(osprocess.CPUTime()-before)/float64(b.N), "cpu-ns/op")
		})
	}
}
