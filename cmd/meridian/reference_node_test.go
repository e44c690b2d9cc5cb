package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/token"
	"github.com/meridian-sfu/meridian/node"
)

// onlyAHang is a deadline that a slow machine does not reach.
const onlyAHang = 5 * time.Minute

const specimenSealKey = "the-seal-key-of-the-nodes-in-this-test"

// specimen is a node on loopback whose routes or metrics are examined.
type specimen struct {
	*node.Node
	cfg     node.Config
	metrics *prometheus.Registry
}

func specimenCA(t *testing.T) *meshnet.CA {
	ca, err := meshnet.NewCA("test", cli.Day)
	require.NoError(t, err)
	return ca
}

// newSpecimen creates a node that founds a mesh, unless change gives it seeds.
func newSpecimen(t *testing.T, ca *meshnet.CA, region string, change func(*node.Config)) *specimen {
	cfg := node.DefaultConfig()
	cfg.ID, cfg.Region, cfg.DataDir = mesh.NodeID(region+"-1"), mesh.Region(region), t.TempDir()
	cfg.Keys = token.Keys{devmesh.Key: devmesh.Secret}
	cfg.DrainDeadline, cfg.Checks.Reachability = 0, cli.Day
	cfg.Media.UDPPort, cfg.Media.TCPPort, cfg.Media.IncludeLoopback = 0, 0, true
	m := &cfg.Mesh
	m.Bootstrap, m.Profile = true, "dev"
	m.CAFile, m.CertFile, m.KeyFile = filepath.Join(cfg.DataDir, "ca.crt"), filepath.Join(cfg.DataDir, "node.crt"), filepath.Join(cfg.DataDir, "node.key")
	cert, key, err := ca.Issue(cfg.ID, cli.Day)
	require.NoError(t, err)
	for name, text := range map[string][]byte{m.CAFile: ca.CertPEM(), m.CertFile: cert, m.KeyFile: key} {
		require.NoError(t, os.WriteFile(name, text, 0o600))
	}
	change(&cfg)
	for attempt := 0; ; attempt++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		cfg.HTTP.Listen = netip.MustParseAddrPort(l.Addr().String())
		cfg.Mesh.Listen = cfg.HTTP.Listen // the same number for UDP
		require.NoError(t, l.Close())
		s := &specimen{cfg: cfg, metrics: prometheus.NewRegistry()}
		s.Node, err = node.New(cfg, slog.New(slog.DiscardHandler), s.metrics)
		if errors.Is(err, syscall.EADDRINUSE) && attempt < 100 {
			continue // another program has the port
		}
		require.NoError(t, err)
		return s
	}
}

// run runs the node until the test ends.
func (s *specimen) run(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		assert.NoError(t, <-ended)
	})
}
