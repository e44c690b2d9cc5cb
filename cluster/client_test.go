package cluster_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// After each silence, new streams take a new connection. The signalling of a forwarded client stays on its own for hours.
func TestStreamsOutlastManySilences(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		m.Delay(oneWay)
		var conns *cluster.ConnMethod
		a, b := m.Add("a"), m.Add("b")
		for _, n := range []*clustertest.Node{b, a} {
			s := n.Service("test", cluster.Limits{RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 100})
			conns = cluster.NewConnMethod(s, "echo", func(_ mesh.NodeID, c net.Conn) {
				_, _ = io.Copy(c, c)
				_ = c.Close()
			})
			n.Start()
		}
		defer a.Watch("b")()
		var open []net.Conn
		for silences := range 8 {
			c, err := conns.Dial(t.Context(), "b")
			require.NoError(t, err)
			open = append(open, c)
			for _, c := range open {
				_, err = c.Write([]byte{1})
				require.NoError(t, err, "after %d silences", silences)
				_, err = c.Read(make([]byte, 1))
				require.NoError(t, err, "after %d silences", silences)
			}
			a.Cut(b)
			time.Sleep(3 * time.Second)
			require.True(t, a.Gone("b"))
			m.Switch.Heal()
			time.Sleep(10 * time.Second)
		}
	})
}

func TestConnectionsOfAPeerAreBounded(t *testing.T) {
	for name, c := range map[string]struct {
		requests, most int
	}{"idle": {0, 4}, "in use": {1, 16}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := handlers{}
				node := cluster.New(cluster.Deps{Net: network, Members: noMembers}, slog.New(slog.DiscardHandler))
				s := node.Service("test", cluster.Limits{RequestBytes: 100, AnswerBytes: 100, Parallel: 100})
				cluster.NewStreamMethod(s, "wait", func(ctx context.Context, _ mesh.NodeID, _ *cluster.Stream[text, text]) error {
					<-ctx.Done()
					return nil
				})
				closed := make(chan struct{}, 50)
				for range cap(closed) {
					here, there := net.Pipe()
					defer here.Close()
					go func() {
						_, _ = io.Copy(io.Discard, here)
						closed <- struct{}{}
					}()
					network["rpc.test"]("b", there)
					_, err := here.Write(rawRequests("/test/wait", c.requests))
					require.NoError(t, err)
					synctest.Wait()
				}
				require.Len(t, closed, cap(closed)-c.most)
			})
		})
	}
}
