package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	hookURL = "https://app.example.org/hooks"
	secret  = "a-secret-of-at-least-thirty-two-bytes"
)

// app is a receiver in memory. It records what it takes.
type app struct {
	t        *testing.T
	mu       sync.Mutex
	down     bool
	refuse   int         // refuses every n-th request
	statuses map[int]int // of the answers to events of the room "red", by their number
	requests int
	latency  time.Duration
	took     map[string][]int // by room, the numbers of its events
}

// RoundTrip implements http.RoundTripper. It checks the signature like github.com/livekit/protocol/webhook.Receive.
func (a *app) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(a.latency)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.down {
		return nil, errors.New("connection refused")
	}
	answer := func(status int) (*http.Response, error) {
		return &http.Response{StatusCode: status, Body: http.NoBody, Request: r, Header: http.Header{}}, nil
	}
	if a.requests++; a.refuse > 0 && a.requests%a.refuse == 0 {
		return answer(http.StatusServiceUnavailable)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if problem := checkSignature(r, body, time.Now()); problem != nil {
		a.t.Error(problem)
	}
	var e struct {
		Room string
		N    int
	}
	if err := json.Unmarshal(body, &e); err != nil {
		a.t.Error(err)
	}
	if status := a.statuses[e.N]; status != 0 && e.Room == "red" {
		return answer(status)
	}
	a.took[e.Room] = append(a.took[e.Room], e.N)
	return answer(http.StatusOK)
}

func checkSignature(r *http.Request, body []byte, now time.Time) error {
	claims, err := token.Verify(token.Keys{"app": secret}, r.Header.Get("Authorization"), now)
	switch {
	case err != nil:
		return err
	case claims.SHA256 != digest(body):
		return errors.New("the digest is not that of the body")
	case r.Header.Get("Content-Type") != "application/webhook+json":
		return errors.New("content type " + r.Header.Get("Content-Type"))
	}
	return nil
}

func (a *app) all(room string) []int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.took[room])
}

// events returns the events of a room without those repeated at once, which is what a receiver sees that remembers the last ID.
func (a *app) events(room string) []int { return slices.Compact(a.all(room)) }

func (a *app) set(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

// hooks is a mesh in memory.
type hooks struct {
	t        *testing.T
	app      *app
	net      *clustertest.Mesh
	mu       sync.Mutex
	nodes    map[mesh.NodeID]*hookNode
	draining func(mesh.NodeID) bool // for nodes that start later
	ended    atomic.Bool            // for all subjects
}

type hookNode struct {
	*Webhooks
	h        *hooks
	id       mesh.NodeID
	dir      string
	dead     bool
	cutOff   bool // requests to the receiver fail
	peer     *clustertest.Node
	registry *prometheus.Registry
	stop     func()
}

func newHooks(t *testing.T) *hooks {
	return &hooks{t: t, net: clustertest.New(t), app: &app{t: t, took: map[string][]int{}, latency: 10 * time.Millisecond}, nodes: map[mesh.NodeID]*hookNode{}}
}

func (h *hooks) start(id mesh.NodeID, dir string) *hookNode {
	n := &hookNode{h: h, peer: h.net.Add(id), id: id, dir: dir, registry: prometheus.NewRegistry()}
	cfg := DefaultConfig()
	cfg.Dir, cfg.Receivers = dir, []Receiver{{hookURL, "app"}}
	var err error
	n.Webhooks, err = New(cfg, Deps{
		Cluster: n.peer.Cluster, Joined: func() bool { return true }, Ended: h.endedSubjects, Draining: h.draining,
		Execute: func(_ context.Context, _ mesh.RoomName, _ Subject, body []byte) ([]byte, error) { return body, nil },
		Signer:  func(key string) (string, string) { return key, map[string]string{"app": secret}[key] }, Transport: n,
	}, slog.New(slog.DiscardHandler), n.registry)
	require.NoError(h.t, err)
	h.mu.Lock()
	h.nodes[id] = n
	h.mu.Unlock()
	n.peer.Start()
	synctest.Wait()
	ctx, cancel := context.WithCancel(h.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = n.Run(ctx) })
	n.stop = func() { cancel(); wg.Wait() }
	h.t.Cleanup(n.stop)
	synctest.Wait()
	return n
}

// kill leaves a node without connections, as if its process had been killed, and returns a copy of its folder.
func (n *hookNode) kill() (dir string) {
	n.h.mu.Lock()
	n.dead, n.cutOff = true, true
	n.h.mu.Unlock()
	n.peer.Kill()
	dir = n.h.t.TempDir()
	require.NoError(n.h.t, os.CopyFS(dir, os.DirFS(n.dir)))
	n.stop()
	return dir
}

// startAll starts a node for each letter.
func (h *hooks) startAll(letters string) {
	for _, letter := range letters {
		h.start(mesh.NodeID(letter), h.t.TempDir())
	}
	time.Sleep(time.Second)
}

// requireDelivered lets the receiver take events, and checks that it gets those of the room "red" once and in order, and that nothing is left.
func (h *hooks) requireDelivered(last int) {
	h.t.Helper()
	h.app.set(func() { h.app.down = false })
	left := func() (events int) {
		for _, n := range h.nodes {
			if s := n.Status()[0]; !n.dead {
				events += s.Waiting + s.Copies
			}
		}
		return events
	}
	for i := 0; i < 180 && left() > 0; i++ {
		time.Sleep(time.Second)
	}
	require.Equal(h.t, numbers(1, last), h.app.all("red"))
	require.Zero(h.t, left())
}

// keepers returns the nodes that have copies.
func (h *hooks) keepers() (ids []mesh.NodeID) {
	for _, n := range h.nodes {
		if !n.dead && n.Status()[0].Copies > 0 {
			ids = append(ids, n.id)
		}
	}
	return ids
}

func (n *hookNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n.h.mu.Lock()
	cut := n.cutOff
	n.h.mu.Unlock()
	if cut {
		return nil, errors.New("network is down")
	}
	return n.h.app.RoundTrip(r)
}

func (n *hookNode) add(room string, epoch uint64, number int) {
	n.Add(Event{
		ID: fmt.Sprintf("EV_%s_%d", room, number), Name: "participant_joined", Room: mesh.RoomName(room), Epoch: epoch,
		Body: fmt.Appendf(nil, `{"room":%q,"n":%d}`, room, number),
	})
}

func numbers(from, to int) (all []int) {
	for i := from; i <= to; i++ {
		all = append(all, i)
	}
	return all
}

// A receiver that is down for a minute and refuses every third request gets every event in order, although the node is killed meanwhile.
func TestEveryEventArrivesInOrder(t *testing.T) {
	dir := t.TempDir()
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.refuse, h.app.down = 3, true
		n := h.start("a", dir)
		rooms := []string{"red", "green", "blue"}
		const total = 120
		for i := 1; i <= total; i++ {
			for _, room := range rooms {
				n.add(room, 1, i)
			}
			time.Sleep(time.Second)
			switch i {
			case 40:
				dir := n.kill()
				f, err := os.OpenFile(filepath.Join(dir, journalName), os.O_APPEND|os.O_WRONLY, 0)
				require.NoError(t, err)
				_, err = f.WriteString(`1c291ca3 {"event":{"key":"a-x","url":"htt`) // the crash interrupted a write
				require.NoError(t, err)
				require.NoError(t, f.Close())
				n = h.start("a", dir)
				require.Equal(t, 3*40, n.Status()[0].Waiting)
			case 60:
				h.app.set(func() { h.app.down = false })
			case 90:
				n = h.start("a", n.kill())
			}
		}
		time.Sleep(10 * time.Minute) // a room that is refused several times in a row waits for minutes
		for _, room := range rooms {
			require.Equal(t, numbers(1, total), h.app.events(room), room)
		}
		require.Zero(t, n.Status()[0].Waiting)
		n.stop()
	})
}

// When the owner of a room fails, the new owner sends what the old one could not, and then its own events. It may be a home of the room, or not.
func TestNewOwnerTakesOver(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, since := range map[string]time.Duration{"just failed": time.Millisecond, "failed": 5 * time.Second, "failed long ago": time.Minute, "alive": 0} {
		for rank := range 4 {
			t.Run(fmt.Sprint(name, "/", rank), func(t *testing.T) {
				testbubble.Run(t, func(t *testing.T) {
					h := newHooks(t)
					h.app.down = true
					h.startAll("abcdefgh")
					a := h.nodes["a"]
					for i := range 10 {
						a.add("red", 1, i+1)
					}
					require.False(t, a.Safe("red", "EV_red_1"))
					time.Sleep(time.Second)
					require.True(t, a.Safe("red", "EV_red_1"))
					homes := slices.DeleteFunc(a.cluster.Homes("red", 8), func(id mesh.NodeID) bool { return id == "a" })
					require.Equal(t, homes[:1], h.keepers())
					require.Equal(t, 10, h.nodes[homes[0]].Status()[0].Copies)
					if since > 0 {
						a.kill()
						time.Sleep(since)
					}
					c := h.nodes[homes[rank]]
					c.add("red", 2, 11)
					c.add("red", 2, 12)
					time.Sleep(5 * time.Second)
					c.add("red", 3, 13) // it lost the room, and got it back
					time.Sleep(5 * time.Second)
					require.Equal(t, 13, c.Status()[0].Waiting)
					require.Len(t, h.keepers(), 1)
					h.requireDelivered(13)
				})
			})
		}
	}
}

// If nobody owns the room any more, the node with the copies delivers them. The failed node does not repeat them when it returns.
func TestCopiesAreDelivered(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		a, b := h.start("a", dirs[0]), h.start("b", dirs[1])
		for i := range 5 {
			a.add("red", 1, i+1)
		}
		time.Sleep(time.Second)
		dir := a.kill()
		h.app.set(func() { h.app.down = false })
		time.Sleep(time.Minute)
		require.Equal(t, numbers(1, 5), h.app.all("red"))
		a = h.start("a", dir)
		a.add("red", 3, 6)
		time.Sleep(time.Minute)
		require.Equal(t, numbers(1, 6), h.app.all("red"))
		a.stop()
		b.stop()
	})
}

// A slow room, or a receiver that always refuses one event, does not hold up other rooms. The oldest events are dropped when there are too many.
func TestQueueIsLimited(t *testing.T) {
	dir := t.TempDir()
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		n := h.start("a", dir)
		n.mu.Lock()
		n.cfg.MaxEvents = 10
		n.mu.Unlock()
		for i := range 15 {
			n.add("red", 1, i+1)
		}
		time.Sleep(time.Second)
		s := n.Status()[0]
		require.Equal(t, 10, s.Waiting)
		require.Contains(t, s.Problem, "connection refused")
		require.Equal(t, s.Problem, s.Rooms[0].Problem)
		h.app.set(func() { h.app.down = false })
		time.Sleep(time.Minute)
		require.Equal(t, numbers(6, 15), h.app.events("red"))
		require.Contains(t, exposition(t, n.registry), `meridian_webhook_dropped_total{reason="queue_full"} 5`)
		n.stop()
	})
}

func TestQueueIsLimitedInBytes(t *testing.T) {
	dir := t.TempDir()
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		n := h.start("a", dir)
		defer n.stop()
		n.mu.Lock()
		n.cfg.MaxBytes = 10 * int64(len(`{"room":"red","n":10}`))
		n.mu.Unlock()
		for _, number := range numbers(10, 24) {
			n.add("red", 1, number)
		}
		time.Sleep(time.Second)
		h.app.set(func() { h.app.down = false })
		time.Sleep(time.Minute)
		require.Equal(t, numbers(15, 24), h.app.events("red"))
	})
}

func exposition(t *testing.T, r *prometheus.Registry) string {
	t.Helper()
	families, err := r.Gather()
	require.NoError(t, err)
	var out strings.Builder
	for _, f := range families {
		for _, m := range f.GetMetric() {
			label := ""
			for _, l := range m.GetLabel() {
				label = fmt.Sprintf("{%s=%q}", l.GetName(), l.GetValue())
			}
			fmt.Fprintf(&out, "%s%s %v\n", f.GetName(), label, m.GetCounter().GetValue()+m.GetGauge().GetValue())
		}
	}
	return out.String()
}
