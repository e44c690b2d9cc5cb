//go:build long

package test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
)

// processes is a mesh on loopback whose nodes are programs.
type processes struct {
	nodes      []*process
	recordings string // the folder that all nodes share
}

// process is a node, through all its restarts.
type process struct {
	id               mesh.NodeID
	url, config, log string
	program, dataDir string
	child            *osprocess.Child // latest process; nil before the first

	inService atomic.Bool  // new connections and requests may go to it
	requests  sync.RWMutex // held for reading by each request of the calls API, so that none is cut off
}

func startProcesses(t *testing.T, program, webhook string, regions ...mesh.Region) *processes {
	return startProcessesOn(t, t.TempDir, program, webhook, regions...)
}

// startProcessesOn gives each node the data directory that disk returns. webhook may be empty.
func startProcessesOn(t *testing.T, disk func() string, program, webhook string, regions ...mesh.Region) *processes {
	if webhook != "" {
		webhook = fmt.Sprintf("{url: %q}", webhook)
	}
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	m := &processes{recordings: filepath.Join(dir, "recordings")}
	var seeds []string
	for i, id := range nodeNames(regions) {
		cfg := testConfig(t, ca, dir, regions[i], id)
		n := &process{
			dataDir: disk(),
			id:      id, url: "http://" + cfg.HTTP.Listen.String(), config: filepath.Join(dir, string(id)+".yaml"),
			log: filepath.Join(cmp.Or(os.Getenv("MERIDIAN_TEST_LOGS"), dir), string(id)+".log"),
		}
		require.NoError(t, os.WriteFile(n.log, nil, 0o600))
		require.NoError(t, os.WriteFile(n.config, fmt.Appendf(nil, `
node: {id: %s, region: %s, drain_deadline: %s}
data_dir: %q
keys: {%s: %s}
mesh: {listen: %s, bootstrap: %t, seeds: [%s], ca: %q, cert: %q, key: %q}
http: {listen: %s, url: "ws://%[13]s", admin_token: %s, open_status: true, tls: {mode: plain}}
media: {udp_port: %d, tcp_port: 0, addresses: [127.0.0.1], include_loopback: true}
webhooks: [%s]
calls: {ring_for: 5m, rings_per_minute: 1000}
recording: {storage: {folder: %q}}
`, id, regions[i], patience(t), n.dataDir, testKey, testSecret,
			cfg.Mesh.Listen, i == 0, strings.Join(seeds, ", "), cfg.Mesh.CAFile, cfg.Mesh.CertFile, cfg.Mesh.KeyFile,
			cfg.HTTP.Listen, testAdminToken, freePort(t), webhook, m.recordings), 0o600))
		seeds = append(seeds, cfg.Mesh.Listen.String())
		t.Cleanup(func() { n.kill(t) })
		n.start(t, program)
		m.nodes = append(m.nodes, n)
	}
	m.awaitWhole(t)
	return m
}

// start runs the node. It also ends if the test's process dies, which closes its input.
func (n *process) start(t *testing.T, program string) {
	log, err := os.OpenFile(n.log, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	defer func() { _ = log.Close() }()
	cmd := exec.Command(program, "serve", "--tethered", "--config", n.config)
	cmd.Stderr = log
	child, err := osprocess.Start(string(n.id), cmd, nil)
	require.NoError(t, err)
	n.program, n.child = program, child
}

// stop ends the node as a service manager does.
func (n *process) stop(t *testing.T) {
	child := n.child
	require.NoError(t, child.Signal(syscall.SIGTERM))
	defer time.AfterFunc(patience(t), func() { _ = child.Signal(syscall.SIGQUIT) }).Stop() // logs all goroutines
	require.NoError(t, child.Wait(), "the exit of %s", n.id)
}

// kill ends the node at the end of the test, and shows its last warnings if the test has failed.
func (n *process) kill(t *testing.T) {
	if n.child != nil {
		n.child.Kill()
	}
	if text, _ := os.ReadFile(n.log); t.Failed() {
		lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(l string) bool {
			return strings.Contains(l, "level=INFO") || strings.Contains(l, "msg=raft") || strings.Contains(l, `"msg":"audit"`)
		})
		t.Logf("%s:\n%s", n.id, strings.Join(lines[max(0, len(lines)-30):], "\n"))
	}
}

// drain takes a node out of service, and returns when its clients are on other nodes.
func (m *processes) drain(t *testing.T, n *process) {
	n.requests.Lock()
	n.inService.Store(false)
	n.requests.Unlock()
	out, err := exec.CommandContext(t.Context(), n.program, "drain", "--config", n.config).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// awaitWhole waits until all nodes are ready, know each other and vote. Then all are in service.
func (m *processes) awaitWhole(t *testing.T) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for _, n := range m.nodes {
			var s api.Status
			_, err := request(t.Context(), "GET", n.url+"/readyz", "", "", nil)
			require.NoError(c, err, n.id)
			_, err = request(t.Context(), "GET", n.url+"/v1/status", "", "", &s)
			require.NoError(c, err, n.id)
			require.NotEmpty(c, s.Ownership.Leader, n.id)
			require.Len(c, s.Ownership.Voters, len(m.nodes), n.id)
			require.Len(c, slices.DeleteFunc(s.Nodes, func(o api.NodeStatus) bool { return o.State != "alive" || o.Draining }), len(m.nodes), n.id)
		}
	}, patience(t), 200*time.Millisecond)
	for _, n := range m.nodes {
		n.inService.Store(true)
	}
}

// pick returns the node with the index, or the next if that one is out of service.
func (m *processes) pick(i int) *process {
	if n := m.nodes[i]; n.inService.Load() {
		return n
	}
	return m.nodes[(i+1)%len(m.nodes)]
}

// name returns an address that leads to pick(i), as a DNS name with health checks does.
func (m *processes) name(t *testing.T, i int) *testNode {
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(m.pick(i).url, "://")
	}})
	t.Cleanup(proxy.Close)
	return &testNode{url: "ws://" + proxy.Listener.Addr().String()}
}

// repeat calls f again and again, with a pause, until stop is called or the test ends.
func repeat(t *testing.T, pause time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait.For(ctx, pause) {
			f()
		}
	})
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// hookLog is a backend that takes webhooks. It ignores an event that it has taken before.
type hookLog struct {
	url      string
	refusing atomic.Bool

	mu     sync.Mutex
	taken  map[string]bool     // guarded by mu; by ID
	events map[string][]string // guarded by mu; by room, recording or "call ROOM": "room_started", "participant_joined alice"
}

func newHookLog(t *testing.T) *hookLog {
	h := &hookLog{taken: map[string]bool{}, events: map[string][]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := signedBody(r)
		if err != nil || h.refusing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var e livekit.WebhookEvent
		assert.NoError(t, protojson.Unmarshal(body, &e))
		about := cmp.Or(e.EgressInfo.GetEgressId(), e.Room.GetName())
		if strings.HasPrefix(e.Event, "call_") {
			about = "call " + about
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		if !h.taken[e.Id] {
			h.taken[e.Id] = true
			h.events[about] = append(h.events[about], strings.TrimSpace(e.Event+" "+e.Participant.GetIdentity()))
		}
	}))
	t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

// awaitOrder waits until the events have arrived. Each must have come once, and in this order; others may lie between them.
func (h *hookLog) awaitOrder(t *testing.T, about string, want ...string) {
	t.Helper()
	var got []string
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		h.mu.Lock()
		defer h.mu.Unlock()
		got = slices.DeleteFunc(slices.Clone(h.events[about]), func(e string) bool { return !slices.Contains(want, e) })
		assert.Subset(c, got, want, "the webhooks of %s", about)
	}, patience(t), 10*time.Millisecond)
	assert.Equal(t, want, got, "the webhooks of %s", about)
}
