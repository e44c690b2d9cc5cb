package testhosts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Key and Secret are the API key of all nodes.
const (
	Key    = "testkey"
	Secret = "testsecret-testsecret-testsecret-"
)

// Settings are keys of deploy/meridian.yaml with their values: "media.udp_port": 7000. A nil value removes a key that Start would
// set.
type Settings map[string]any

// Node is a node of the test's mesh. It can be stopped and started again.
type Node struct {
	ID   string
	Host *Host
	URL  string // URL for clients: the setting http.url, or else the host's first address

	program  string
	settings Settings
	child    *osprocess.Child // latest process
	log      log
}

// Start runs a node on the host and waits until it is ready. The first node of a test starts the mesh; later ones join it.
func (h *Host) Start(s Settings) *Node {
	h.net.t.Helper()
	n := h.Launch(s)
	n.Ready()
	return n
}

// Launch is Start without waiting.
func (h *Host) Launch(s Settings) *Node {
	h.net.t.Helper()
	return h.LaunchProgram(testneed.Meridian(h.net.t), s)
}

// LaunchProgram is Launch with another build of the program, such as testneed.Release.
func (h *Host) LaunchProgram(program string, s Settings) *Node {
	h.net.t.Helper()
	dir := filepath.Join(h.net.dir, h.name)
	n := &Node{ID: h.name, Host: h, program: program, URL: "ws://" + netip.AddrPortFrom(h.addr, 7880).String()}
	n.settings = Settings{
		"node.id": n.ID, "node.region": h.name, "node.latitude": 50, "node.longitude": 8, "node.drain_deadline": "1s",
		"data_dir": filepath.Join(dir, "data"), "keys": map[string]string{Key: Secret},
		"mesh.listen": netip.AddrPortFrom(h.addr, 7946).String(), "mesh.profile": "dev",
		"mesh.ca": filepath.Join(h.net.dir, "ca.crt"), "mesh.cert": filepath.Join(dir, "node.crt"), "mesh.key": filepath.Join(dir, "node.key"),
		"http.url": n.URL, "http.tls.mode": "plain", "http.open_status": true, "http.open_tokens": true, "http.admin_token": Secret,
	}
	var seeds []string
	for _, o := range h.net.nodes {
		seeds = append(seeds, fmt.Sprint(cmp.Or(o.settings["mesh.advertise"], o.settings["mesh.listen"])))
	}
	n.settings["mesh.seeds"], n.settings["mesh.bootstrap"] = seeds, len(seeds) == 0
	h.net.nodes = append(h.net.nodes, n)
	certificate, key, err := h.net.ca.Issue(mesh.NodeID(n.ID), time.Hour)
	h.net.must(err)
	h.net.must(os.MkdirAll(dir, 0o700))
	h.net.must(os.WriteFile(filepath.Join(dir, "node.crt"), certificate, 0o600))
	h.net.must(os.WriteFile(filepath.Join(dir, "node.key"), key, 0o600))
	n.launch(s)
	h.net.t.Cleanup(func() {
		n.Kill()
		if h.net.t.Failed() {
			h.net.t.Logf("the end of %s's log:\n%s", n.ID, n.log.tail(100))
		}
	})
	return n
}

// launch starts the process with the given changes to the settings.
func (n *Node) launch(changed Settings) {
	h := n.Host
	h.net.t.Helper()
	n.Configure(changed)
	cmd := h.Command(context.Background(), n.program, "serve", "--config", n.Config()) // runs until Kill, or until the host is closed
	cmd.Stdout, cmd.Stderr = &n.log, &n.log
	child, err := osprocess.Start(n.ID, cmd, nil)
	h.net.must(err)
	n.child = child
}

// Configure changes the settings for Config and for the next start.
func (n *Node) Configure(changed Settings) {
	maps.Copy(n.settings, changed)
	if url := n.settings["http.url"]; url != nil {
		n.URL = fmt.Sprint(url)
	}
}

// Config writes the node's configuration file and returns its name.
func (n *Node) Config() string {
	n.Host.net.t.Helper()
	tree := map[string]any{}
	for key, value := range n.settings {
		if value == nil {
			continue
		}
		at, path := tree, strings.Split(key, ".")
		for _, section := range path[:len(path)-1] {
			if at[section] == nil {
				at[section] = map[string]any{}
			}
			at = at[section].(map[string]any)
		}
		at[path[len(path)-1]] = value
	}
	text, err := json.MarshalIndent(tree, "", "  ") // JSON is valid YAML
	n.Host.net.must(err)
	name := filepath.Join(n.Host.net.dir, n.Host.name, "meridian.yaml")
	n.Host.net.must(os.WriteFile(name, text, 0o600))
	return name
}

// Ready waits until the node reports that it is ready. It fails the test if the node ends before.
func (n *Node) Ready() {
	n.Host.net.t.Helper()
	n.Host.net.must(n.child.AwaitReady(context.Background(), testneed.Patience, func(ctx context.Context) error {
		return n.client(Secret).Get(ctx, "/readyz", nil)
	}))
}

// Get returns the node's answer to GET path, requested on its own host with the admin token.
func (n *Node) Get(path string) (status int, body []byte) {
	n.Host.net.t.Helper()
	res, err := n.client(Secret).Do(context.Background(), http.MethodGet, path, nil)
	n.Host.net.must(err)
	return res.Status, res.Body
}

// API calls the room service like LiveKit's server SDKs: API("CreateRoom", map[string]any{"name": "standup"}, "standup"). The
// caller may create and list rooms, and administer the room given last.
func (n *Node) API(method string, request any, room string) (status int, body []byte) {
	n.Host.net.t.Helper()
	access, err := token.Mint(Key, Secret, token.Claims{Identity: "test", Grant: token.Grant{RoomCreate: true, RoomList: true, RoomAdmin: true, Room: room}}, time.Hour, time.Now())
	n.Host.net.must(err)
	res, err := n.client(access).Do(context.Background(), http.MethodPost, "/twirp/livekit.RoomService/"+method, request)
	n.Host.net.must(err)
	return res.Status, res.Body
}

// client returns a client on the node's own host.
func (n *Node) client(bearer string) apiclient.Client {
	return apiclient.Client{
		HTTP: &http.Client{Timeout: testneed.Patience, Transport: &http.Transport{DisableKeepAlives: true, DialContext: n.Host.Dial}},
		Base: "http" + strings.TrimPrefix(n.URL, "ws"), Token: bearer,
	}
}

// Stop asks the node to end, like a service manager, waits for it and returns the result of the process.
func (n *Node) Stop() error { return n.child.Stop(testneed.Patience) }

// Wait waits until the node's process ends by itself, and returns its result.
func (n *Node) Wait() error { return n.child.Wait() }

// Kill ends the node immediately, as in a power failure.
func (n *Node) Kill() { n.child.Kill() }

// Restart starts a node that has ended again, with the same data folder and changed settings, and waits until it is ready.
func (n *Node) Restart(changed Settings) {
	n.Host.net.t.Helper()
	n.Relaunch(changed)
	n.Ready()
}

// Relaunch is Restart without waiting.
func (n *Node) Relaunch(changed Settings) {
	n.Host.net.t.Helper()
	n.launch(changed)
}

// Log returns the node's log so far.
func (n *Node) Log() string { return n.log.text() }

// log stores the output of a process.
type log struct {
	mu   sync.Mutex
	data bytes.Buffer // guarded by mu
}

func (l *log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.data.Write(b)
}

func (l *log) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.data.String()
}

func (l *log) tail(lines int) string {
	all := strings.Split(strings.TrimSpace(l.text()), "\n")
	return strings.Join(all[max(len(all)-lines, 0):], "\n")
}
