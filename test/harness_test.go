package test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	protologger "github.com/livekit/protocol/logger"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	testKey    = testhosts.Key
	testSecret = testhosts.Secret

	testAdminToken = "admin-token-of-tests"
)

// patience returns how long to wait for a condition: a minute of virtual time, or on the real clock a time that only a hang reaches.
func patience(t *testing.T) time.Duration {
	if testbubble.Inside(t) {
		return time.Minute
	}
	return testneed.Patience
}

// testNode is a node that runs in this process.
type testNode struct {
	*node.Node
	cfg node.Config

	gossip       *gossip.Gossip
	ownership    *raft.Ownership
	cascade      *cascade.Cascade
	upstreams    *upstream.Router
	directory    *directory.Directory
	rooms        *localroom.Registry
	reachability *reachability.Monitor

	url     string
	log     *lockedBuffer // from level info on
	stop    func()
	explain func() // log the state of all endpoints if the test has failed
}

func (n *testNode) http() string { return "http" + n.url[len("ws"):] }

// startMesh runs a mesh until the test ends, with a node for each of the regions: in memory if the test is in virtual time, otherwise on loopback.
// A node has the name of its region; a second node in the same region has the suffix "-2".
func startMesh(t *testing.T, regions ...mesh.Region) []*testNode {
	t.Helper()
	return startMeshWith(t, func(*node.Config) {}, regions...)
}

// startMeshWith is startMesh with changes to the configuration of each node.
func startMeshWith(t *testing.T, change func(*node.Config), regions ...mesh.Region) []*testNode {
	t.Helper()
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	var nodes []*testNode
	for i, region := range regions {
		cfg := testConfig(t, ca, dir, region, nodeNames(regions)[i])
		change(&cfg)
		if i == 0 {
			cfg.Mesh.Bootstrap = true
		} else {
			cfg.Mesh.Seeds = []string{nodes[0].cfg.Mesh.Listen.String()}
		}
		nodes = append(nodes, runNode(t, cfg))
	}
	explain := sync.OnceFunc(func() { explain(t, nodes) })
	t.Cleanup(explain)
	for _, n := range nodes {
		n.explain = explain
	}
	for _, n := range nodes {
		require.Eventually(t, func() bool {
			return len(n.NotReady()) == 0 && len(n.gossip.Members()) == len(regions)
		}, patience(t), 10*time.Millisecond, "node %s is not ready: %v", n.cfg.ID, n.NotReady())
	}
	return nodes
}

func nodeNames(regions []mesh.Region) []mesh.NodeID {
	seen := map[mesh.Region]int{}
	var names []mesh.NodeID
	for _, region := range regions {
		name := mesh.NodeID(region)
		if seen[region]++; seen[region] > 1 {
			name += mesh.NodeID(fmt.Sprintf("-%d", seen[region]))
		}
		names = append(names, name)
	}
	return names
}

func testConfig(t *testing.T, ca *meshnet.CA, dir string, region mesh.Region, id mesh.NodeID) node.Config {
	t.Helper()
	cfg := node.DefaultConfig()
	cfg.ID, cfg.Region = id, region
	cfg.DataDir = filepath.Join(dir, string(id))
	cfg.Keys = token.Keys{testKey: testSecret}
	addr := netip.MustParseAddr("127.0.0.1")
	if testbubble.Inside(t) {
		cfg.Host = testbubble.NewHost(t)
		addr = cfg.Host.Addr()
		cfg.Checks.Identity = time.Hour // This check opens a real socket if a member is silent, and that stops virtual time.
	}
	cfg.Mesh.Listen = netip.AddrPortFrom(addr, freePort(t))
	cfg.Mesh.Profile = "dev"
	cfg.Mesh.Linger = 500 * time.Millisecond
	cfg.Checks.Health = time.Hour // a node's call to itself would show in the counters that tests read
	cfg.HTTP.Listen = netip.AddrPortFrom(addr, freePort(t))
	cfg.HTTP.AdminToken, cfg.DrainDeadline = testAdminToken, 20*time.Second
	cfg.HTTP.OpenStatus, cfg.HTTP.OpenTokens, cfg.HTTP.AllowFakeAddress = true, true, true
	cfg.Media.UDPPort, cfg.Media.TCPPort, cfg.Media.IncludeLoopback = 0, 0, true
	require.NoError(t, os.MkdirAll(cfg.DataDir, 0o700))
	certPEM, keyPEM, err := ca.Issue(cfg.ID, time.Hour)
	require.NoError(t, err)
	cfg.Mesh.CAFile = filepath.Join(dir, "ca.crt")
	cfg.Mesh.CertFile, cfg.Mesh.KeyFile = filepath.Join(cfg.DataDir, "node.crt"), filepath.Join(cfg.DataDir, "node.key")
	require.NoError(t, os.WriteFile(cfg.Mesh.CertFile, certPEM, 0o600))
	require.NoError(t, os.WriteFile(cfg.Mesh.KeyFile, keyPEM, 0o600))
	return cfg
}

// ports counts up from a different start in each process, so that tests can run at the same time. The range is outside the one from which the system
// takes ports for connections.
var ports atomic.Uint32

// freePort returns a port that is free for UDP and TCP and was not returned before.
func freePort(t *testing.T) uint16 {
	t.Helper()
	for range 1000 {
		addr := fmt.Sprintf("127.0.0.1:%d", 12000+ports.Add(1)%20000)
		l, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		pc, err := net.ListenPacket("udp", addr)
		_ = l.Close()
		if err == nil {
			_ = pc.Close()
			return netip.MustParseAddrPort(addr).Port()
		}
	}
	t.Fatal("no free port")
	return 0
}

func TestMain(m *testing.M) {
	ports.Store(uint32(os.Getpid() % 40 * 500))
	level := "fatal"
	if os.Getenv("MERIDIAN_TEST_LOG") == "sdk" {
		level = "info"
	}
	// A logger that checks the level first. Others format Pion's objects even for discarded lines, which races with Pion.
	quiet, err := protologger.NewZapLogger(&protologger.Config{Level: level})
	if err != nil {
		panic(err)
	}
	lksdk.SetLogger(quiet)
	sdkLogger = quiet
	testbubble.RouteDefaultTransport()
	websocket.DefaultDialer.NetDialContext = testbubble.Dial            // the SDK takes no other dialer
	if err := os.Setenv("OTEL_BSP_SCHEDULE_DELAY", "100"); err != nil { // milliseconds between batches of spans
		panic(err)
	}
	m.Run()
}

func testLogger(t *testing.T, name string) *slog.Logger {
	if os.Getenv("MERIDIAN_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("test", t.Name(), "at", name)
}

func runNode(t *testing.T, cfg node.Config) *testNode {
	t.Helper()
	log := new(lockedBuffer)
	n, err := node.New(cfg, slog.New(slog.NewMultiHandler(testLogger(t, string(cfg.ID)).Handler(), slog.NewTextHandler(log, nil))), prometheus.NewRegistry())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-ended:
			require.NoError(t, err)
		case <-time.After(patience(t)):
			stacks := make([]byte, 4<<20)
			t.Errorf("node %s does not stop; all goroutines:\n%s", cfg.ID, stacks[:runtime.Stack(stacks, true)])
		}
	})
	t.Cleanup(stop)
	running := newTestNode(n, cfg, stop)
	running.log = log
	return running
}

func newTestNode(n *node.Node, cfg node.Config, stop func()) *testNode {
	parts := n.Parts()
	cfg.HTTP.ClientURL = cfg.ClientURL()
	return &testNode{
		Node: n, cfg: cfg, url: cfg.HTTP.ClientURL, stop: stop,
		gossip: parts.Gossip, ownership: parts.Raft, cascade: parts.Cascade, upstreams: parts.Upstreams,
		directory: parts.Directory, rooms: parts.Rooms, reachability: parts.Reachability,
	}
}

// get requests JSON from a node, like an operator.
func (n *testNode) get(t *testing.T, path string, into any) {
	t.Helper()
	res, err := http.Get(n.http() + path)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	require.Equal(t, http.StatusOK, res.StatusCode)
	require.NoError(t, json.NewDecoder(res.Body).Decode(into))
}

// status returns the state of the mesh as known to the node.
func (n *testNode) status(t *testing.T) (s api.Status) {
	t.Helper()
	n.get(t, "/v1/status", &s)
	return s
}

func copyBody(to io.Writer, res *http.Response) (int64, error) {
	return io.Copy(to, io.LimitReader(res.Body, 16<<20))
}

// lockedBuffer is a buffer for concurrent use.
type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func newRegistry() *prometheus.Registry { return prometheus.NewRegistry() }

// sumMetric adds up the values of all series of a metric in Prometheus text format.
func sumMetric(t *testing.T, text, name string) float64 {
	t.Helper()
	sum := 0.0
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, name); ok && (rest[0] == ' ' || rest[0] == '{') {
			v, err := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]), 64)
			require.NoError(t, err)
			sum += v
		}
	}
	return sum
}

// explain logs the state of all endpoints if the test has failed.
func explain(t *testing.T, nodes []*testNode) {
	if !t.Failed() {
		return
	}
	for _, n := range nodes {
		for _, l := range n.cascade.Links() {
			t.Logf("%s link: %+v", n.cfg.ID, l)
		}
		for _, r := range n.rooms.All() {
			r.View(func(state *room.Room) {
				for p := range state.All() {
					if stats, here := r.Reception(p.ID); here {
						t.Logf("%s %s: %+v", n.cfg.ID, p.Identity, stats)
					}
				}
			})
		}
	}
}
