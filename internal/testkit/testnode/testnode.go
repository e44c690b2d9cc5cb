// Package testnode runs a mesh of one node on loopback, for tests of the load generators.
package testnode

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
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/testkit/testneed"
	"github.com/meridian-sfu/meridian/internal/token"
	"github.com/meridian-sfu/meridian/node"
)

// Key and Secret are the node's API key.
const (
	Key    = "key"
	Secret = "testsecret-testsecret-testsecret-"
)

// Start runs the node in this process until the test ends. It returns the URL for clients when the node is ready. A room ends soon
// after its last participant has left.
func Start(t *testing.T) string {
	t.Helper()
	return start(t, false)
}

// StartWithTURN is Start for a node that relays clients.
func StartWithTURN(t *testing.T) string {
	t.Helper()
	return start(t, true)
}

func start(t *testing.T, relays bool) string {
	t.Helper()
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	certPEM, keyPEM, err := ca.Issue("alone", time.Hour)
	require.NoError(t, err)
	cfg := node.DefaultConfig()
	cfg.ID, cfg.Region, cfg.Keys = "alone", "us-east", token.Keys{Key: Secret}
	cfg.Mesh.Profile, cfg.Mesh.Bootstrap, cfg.Rooms.DepartureTimeout = "dev", true, 100*time.Millisecond
	cfg.TURN.Enabled = &relays
	cfg.Media.UDPPort, cfg.Media.TCPPort, cfg.Media.IncludeLoopback = 0, 0, true
	cfg.Mesh.CAFile, cfg.Mesh.CertFile, cfg.Mesh.KeyFile = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "n.crt"), filepath.Join(dir, "n.key")
	require.NoError(t, os.WriteFile(cfg.Mesh.CertFile, certPEM, 0o600))
	require.NoError(t, os.WriteFile(cfg.Mesh.KeyFile, keyPEM, 0o600))
	var n *node.Node
	for taken := true; taken; taken = errors.Is(err, syscall.EADDRINUSE) { // another program may take the port before the node
		cfg.DataDir, cfg.HTTP.Listen = t.TempDir(), freePort(t)
		cfg.Mesh.Listen = cfg.HTTP.Listen // one is TCP, the other UDP
		reg := prometheus.NewRegistry()
		reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
		n, err = node.New(cfg, slog.New(slog.DiscardHandler), reg)
	}
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, testneed.Patience, 10*time.Millisecond)
	return "ws://" + cfg.HTTP.Listen.String()
}

// freePort returns a TCP port of loopback that was free a moment ago.
func freePort(t *testing.T) netip.AddrPort {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return netip.MustParseAddrPort(l.Addr().String())
}
