//go:build unix

package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// BenchmarkCall measures a small request between two nodes on loopback, beside one on a QUIC stream of its own. Both nodes run in this process, so
// cpu-ns/op is the processor time of both.
func BenchmarkCall(b *testing.B) {
	for _, parallel := range []int{1, 32} {
		for _, way := range []string{"stream", "method"} {
			b.Run(fmt.Sprintf("%s/%d", way, parallel), func(b *testing.B) {
				call := loopbackCalls(b)[way]
				require.NoError(b, call())
				b.ReportAllocs()
				b.ResetTimer()
				began := processorTime(b)
				var calling errgroup.Group
				for range parallel {
					calling.Go(func() (err error) {
						for i := 0; i < b.N && err == nil; i += parallel {
							err = call()
						}
						return err
					})
				}
				require.NoError(b, calling.Wait())
				b.ReportMetric(float64(processorTime(b)-began)/float64(b.N), "cpu-ns/op")
			})
		}
	}
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// loopbackCalls starts two nodes, and returns the ways in which one asks the other.
func loopbackCalls(b *testing.B) map[string]func() error {
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(b, err)
	log, message := slog.New(slog.DiscardHandler), make([]byte, 200)
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	start := func(id mesh.NodeID, other netip.AddrPort) (*meshnet.Network, *cluster.Method[[]byte, []byte]) {
		cert, key, err := ca.Issue(id, time.Hour/2)
		require.NoError(b, err)
		identity, err := meshnet.NewIdentity(ca.CertPEM(), cert, key)
		require.NoError(b, err)
		cfg := meshnet.DefaultConfig()
		cfg.Listen = netip.MustParseAddrPort("127.0.0.1:0")
		n, err := meshnet.New(cfg, identity, nil, log, prometheus.NewRegistry())
		require.NoError(b, err)
		n.SetResolver(func(mesh.NodeID) (netip.AddrPort, bool) { return other, other.IsValid() })
		n.HandleService("echo", func(_ mesh.NodeID, s *meshnet.Stream) {
			if q, err := meshnet.ReadBytes(s, 1000); err == nil {
				_ = meshnet.WriteBytes(s, q)
			}
			_ = s.Close()
		})
		c := cluster.New(cluster.Deps{Net: meshnet.Services{Network: n}, Members: noMembers}, log)
		echo := cluster.NewMethod(c.Service("bench", cluster.Limits{RequestBytes: 1000, AnswerBytes: 1000, Parallel: 100}), "echo", time.Minute,
			func(_ context.Context, _ mesh.NodeID, q *[]byte) (*[]byte, error) { return q, nil })
		running.Go(func() { _ = n.Run(b.Context()) })
		running.Go(func() { _ = c.Run(b.Context()) })
		return n, echo
	}
	server, _ := start("server", netip.AddrPort{})
	client, echo := start("client", server.LocalAddr())
	return map[string]func() error{
		"method": func() error {
			_, err := echo.Call(b.Context(), "server", &message)
			return err
		},
		"stream": func() error {
			s, err := client.OpenService(b.Context(), "server", "echo")
			if err != nil {
				return err
			}
			defer s.Close()
			if err = meshnet.WriteBytes(s, message); err == nil {
				_, err = meshnet.ReadBytes(s, 1000)
			}
			return err
		},
	}
}
