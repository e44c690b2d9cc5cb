package node

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func benchmarkMesh(b *testing.B, regions ...mesh.Region) (first *assembly) {
	dir := b.TempDir()
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(b, err)
	require.NoError(b, ca.Save(dir))
	free := func() netip.AddrPort {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(b, err)
		defer func() { _ = l.Close() }()
		return l.Addr().(*net.TCPAddr).AddrPort()
	}
	for _, region := range regions {
		c := DefaultConfig()
		c.ID, c.Region, c.DataDir, c.DrainDeadline = mesh.NodeID(region), region, b.TempDir(), 0
		c.Keys, c.HTTP.OpenTokens, c.Limits.RequestsPerAddress = token.Keys{"key": strings.Repeat("secret", 6)}, true, 0
		c.Mesh.Listen, c.HTTP.Listen, c.Media.UDPPort, c.Media.TCPPort, c.Media.IncludeLoopback = free(), free(), 0, 0, true
		c.Mesh.CAFile, c.Mesh.CertFile, c.Mesh.KeyFile = filepath.Join(dir, "ca.crt"), filepath.Join(c.DataDir, "node.crt"), filepath.Join(c.DataDir, "node.key")
		cert, key, err := ca.Issue(c.ID, time.Hour)
		require.NoError(b, err)
		require.NoError(b, os.WriteFile(c.Mesh.CertFile, cert, 0o600))
		require.NoError(b, os.WriteFile(c.Mesh.KeyFile, key, 0o600))
		if c.Mesh.Bootstrap = first == nil; first != nil {
			c.Mesh.Seeds = []string{first.cfg.Mesh.Listen.String()}
		}
		a, err := assemble(c, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		require.NoError(b, err)
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error)
		go func() { done <- a.node().Run(ctx) }()
		b.Cleanup(func() { cancel(); <-done })
		if first == nil {
			first = a
		}
	}
	require.Eventually(b, func() bool {
		return len(first.services.readiness.Problems()) == 0 && len(first.media.edges.Candidates()) == len(regions)
	}, time.Minute, 10*time.Millisecond)
	return first
}

// BenchmarkEdge answers POST /v1/edge, by the map alone and with a million networks that have figures for all their candidates.
func BenchmarkEdge(b *testing.B) {
	regions := []mesh.Region{"us-east", "us-west", "sa-east", "eu-central", "ap-south", "ap-northeast"}
	n := benchmarkMesh(b, regions...)
	var clients []netip.Addr
	for i := uint32(1); len(clients) < 1e6; i++ {
		x := i * 2654435761 // It visits the networks in no order, as clients do.
		addr := netip.AddrFrom4([4]byte{byte(x >> 16), byte(x >> 8), byte(x), 1})
		if _, ok := n.media.geo.Lookup(addr); ok {
			clients = append(clients, addr)
		}
	}
	run := func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			r, _ := http.NewRequestWithContext(b.Context(), http.MethodPost, "/v1/edge", strings.NewReader(`{"room_name":"r","participant_identity":"a"}`))
			r.RemoteAddr = clients[i%len(clients)].String()
			w := httptest.NewRecorder()
			if n.ops.api.Handler().ServeHTTP(w, r); w.Code != http.StatusCreated {
				b.Fatal(w.Body)
			}
		}
	}
	b.Run("map", run)
	edges := n.media.edges.Candidates()
	for _, c := range clients {
		plan := n.media.chooser.Plan(time.Now(), nearest.Request{Client: nearest.Host(c)}, edges)
		for _, e := range geo.Rank(plan.Query, edges)[:nearest.Candidates] {
			for range 3 {
				n.media.chooser.Learn(time.Now(), nearest.Sample{Client: c, Region: e.Region, RTT: e.ExpectedRTT}, edges)
			}
		}
	}
	time.Sleep(20 * time.Second) // The nodes pass figures on meanwhile.
	b.Run("learned", run)
}
