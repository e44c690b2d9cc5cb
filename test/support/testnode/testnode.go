// Package testnode runs nodes in the test's process, on loopback and the real clock.
package testnode

import (
	"context"
	"errors"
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
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testlog"
	"github.com/meridian-sfu/meridian/test/support/testneed"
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
	n := New(t, NewCA(t), func(cfg *node.Config) {
		cfg.Rooms.DepartureTimeout, cfg.TURN.Enabled = 100*time.Millisecond, &relays
	})
	n.Registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n.Start(t)
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, testneed.Patience, 10*time.Millisecond)
	return "ws://" + n.Config.HTTP.Listen.String()
}

const certificateLife = 24 * time.Hour

// NewCA returns the CA of a new mesh.
func NewCA(t *testing.T) *meshnet.CA {
	t.Helper()
	ca, err := meshnet.NewCA("test", certificateLife)
	require.NoError(t, err)
	return ca
}

// Node is a node with its configuration, metrics and log.
type Node struct {
	*node.Node
	Config   node.Config
	Registry *prometheus.Registry
	Log      testlog.Log
}

// New creates a node on free ports. It bootstraps a mesh, unless change gives it seeds.
func New(t *testing.T, ca *meshnet.CA, change func(*node.Config)) *Node {
	t.Helper()
	cfg := node.DefaultConfig()
	cfg.ID, cfg.Region, cfg.Keys = "alone", "us-east", token.Keys{Key: Secret}
	cfg.Media.UDPPort, cfg.Media.TCPPort, cfg.Media.IncludeLoopback = 0, 0, true
	m := &cfg.Mesh
	m.Profile, m.Bootstrap = "dev", true
	change(&cfg)
	cert, key, err := ca.Issue(cfg.ID, certificateLife)
	require.NoError(t, err)
	for attempt := 0; ; attempt++ {
		cfg.DataDir, cfg.HTTP.Listen = t.TempDir(), freePort(t)
		m.Listen = cfg.HTTP.Listen // one is TCP, the other UDP
		m.CAFile, m.CertFile, m.KeyFile = filepath.Join(cfg.DataDir, "ca.crt"), filepath.Join(cfg.DataDir, "node.crt"), filepath.Join(cfg.DataDir, "node.key")
		for name, text := range map[string][]byte{m.CAFile: ca.CertPEM(), m.CertFile: cert, m.KeyFile: key} {
			require.NoError(t, os.WriteFile(name, text, 0o600))
		}
		n := &Node{Config: cfg, Registry: prometheus.NewRegistry()}
		n.Node, err = node.New(cfg, n.Log.Logger(), n.Registry)
		if errors.Is(err, syscall.EADDRINUSE) && attempt < 100 {
			continue // another process took the port first
		}
		require.NoError(t, err)
		return n
	}
}

// Start runs the node until the test ends.
func (n *Node) Start(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
}

// freePort returns a TCP port of loopback that was free a moment ago.
func freePort(t *testing.T) netip.AddrPort {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return netip.MustParseAddrPort(l.Addr().String())
}
