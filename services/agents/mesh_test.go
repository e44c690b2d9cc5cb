package agents

import (
	"bufio"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const shopKey = "mpk_shop_23456789ABCD"

var testKeys = token.Keys{"key": "secret-secret-secret-secret-secret", shopKey: "another-secret-another-secret-another"}

// fakeMesh is a mesh in memory with one room, which its nodes share.
type fakeMesh struct {
	t        *testing.T
	net      *clustertest.Mesh
	nodes    map[mesh.NodeID]*fakeNode
	projects *project.Table
	views    atomic.Int64 // number of calls of View

	mu      sync.Mutex
	room    mesh.Room
	people  []mesh.Participant
	removed []mesh.Identity
}

type fakeNode struct {
	*Agents
	mesh    *fakeMesh
	id      mesh.NodeID
	process *clustertest.Node
	stop    func()
	conns   *pipeListener
}

// inMesh runs f in a bubble with a mesh. The first node owns the room.
func inMesh(t *testing.T, names []mesh.NodeID, f func(*testing.T, *fakeMesh)) {
	testbubble.Run(t, func(t *testing.T) {
		m := &fakeMesh{t: t, net: clustertest.New(t), nodes: map[mesh.NodeID]*fakeNode{}}
		m.projects = project.NewTable(&project.Project{ID: "shop", State: project.Active})
		m.room = mesh.Room{Name: "r", ID: "RM_1", Owner: names[0], Epoch: 1, CreatedAt: time.Now()}
		for _, id := range names {
			m.start(id)
		}
		defer func() {
			for _, n := range m.nodes {
				n.stop()
			}
		}()
		f(t, m)
	})
}

func (m *fakeMesh) start(id mesh.NodeID) {
	n := &fakeNode{mesh: m, id: id, process: m.net.Add(id), conns: &pipeListener{conns: make(chan net.Conn), done: make(chan struct{})}}
	m.nodes[id] = n
	n.Agents = New(Deps{
		Cluster: n.process.Cluster, Rooms: n, Projects: m.projects, Keys: func() token.Keys { return testKeys }, Accepts: func() bool { return true },
		ClientAddr: func(*http.Request) netip.Addr { return netip.MustParseAddr("192.0.2.1") },
		RoomInfo:   func(r mesh.Room) *livekit.Room { return &livekit.Room{Name: string(r.Name)} },
		ParticipantInfo: func(p *mesh.Participant) *livekit.ParticipantInfo {
			return &livekit.ParticipantInfo{Identity: string(p.Identity)}
		},
		Server: &livekit.ServerInfo{AgentProtocol: 1},
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	n.process.Start()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = n.Run(ctx) }()
	srv := &http.Server{Handler: n.Agents}
	go func() { _ = srv.Serve(n.conns) }()
	n.stop = sync.OnceFunc(func() {
		n.process.Kill()
		cancel()
		<-ended
		_ = srv.Close()
	})
	synctest.Wait()
}

func (n *fakeNode) Owner(mesh.RoomName) (mesh.NodeID, bool) {
	n.mesh.mu.Lock()
	defer n.mesh.mu.Unlock()
	return n.mesh.room.Owner, true
}

func (n *fakeNode) Owned() []mesh.Room {
	if r, _, ok := n.View(n.mesh.name()); ok {
		return []mesh.Room{r}
	}
	return nil
}

func (n *fakeNode) View(name mesh.RoomName) (mesh.Room, []mesh.Participant, bool) {
	n.mesh.views.Add(1)
	n.mesh.mu.Lock()
	defer n.mesh.mu.Unlock()
	return n.mesh.room, slices.Clone(n.mesh.people), name == n.mesh.room.Name && n.mesh.room.Owner == n.id
}

func (n *fakeNode) SetAgents(_ context.Context, _ mesh.RoomName, epoch uint64, text string) {
	n.mesh.mu.Lock()
	defer n.mesh.mu.Unlock()
	if n.mesh.room.Epoch == epoch {
		n.mesh.room.Agents = text
	}
}

func (n *fakeNode) Remove(_ context.Context, _ mesh.RoomName, who mesh.Identity) {
	n.mesh.mu.Lock()
	n.mesh.removed = append(n.mesh.removed, who)
	n.mesh.mu.Unlock()
	n.mesh.leave(who, livekit.DisconnectReason_PARTICIPANT_REMOVED)
}

func (m *fakeMesh) name() mesh.RoomName {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.room.Name
}

func (m *fakeMesh) owner() *fakeNode {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nodes[m.room.Owner]
}

// move gives the room another owner.
func (m *fakeMesh) move(to mesh.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.room.Owner, m.room.Epoch = to, m.room.Epoch+1
}

func (m *fakeMesh) join(who mesh.Identity, kind string) {
	m.mu.Lock()
	m.people = append(m.people, mesh.Participant{ID: mesh.ParticipantID("PA_" + who), Identity: who, Kind: kind, JoinedAt: time.Now()})
	m.mu.Unlock()
	m.owner().Changed(m.name())
}

func (m *fakeMesh) leave(who mesh.Identity, why livekit.DisconnectReason) {
	m.mu.Lock()
	m.people = slices.DeleteFunc(slices.Clone(m.people), func(p mesh.Participant) bool { return p.Identity == who })
	m.mu.Unlock()
	m.owner().Left(m.name(), who, int32(why))
}

// pipeListener accepts connections in memory, which a bubble of synctest needs.
type pipeListener struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.done) }); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// dial opens a connection to the node. It is buffered like a socket: over a bare net.Pipe both ends could wait for each other.
func (n *fakeNode) dial(context.Context, string, string) (net.Conn, error) {
	here, there := net.Pipe()
	select {
	case n.conns.conns <- buffered(there):
		return buffered(here), nil
	case <-n.conns.done:
		return nil, net.ErrClosed
	}
}

type bufferedConn struct {
	net.Conn
	out chan []byte
	end chan struct{}
	off sync.Once
}

func buffered(c net.Conn) net.Conn {
	b := &bufferedConn{Conn: c, out: make(chan []byte, 1024), end: make(chan struct{})}
	go func() {
		w := bufio.NewWriterSize(c, 1)
		for {
			select {
			case p := <-b.out:
				if _, err := w.Write(p); err != nil {
					return
				}
				_ = w.Flush()
			case <-b.end:
				for len(b.out) > 0 {
					if _, err := c.Write(<-b.out); err != nil {
						break
					}
				}
				_ = c.Close()
				return
			}
		}
	}()
	return b
}

func (b *bufferedConn) Write(p []byte) (int, error) {
	select {
	case b.out <- slices.Clone(p):
		return len(p), nil
	case <-b.end:
		return 0, net.ErrClosed
	}
}

func (b *bufferedConn) Close() error { b.off.Do(func() { close(b.end) }); return nil }

// hand is a worker, as its framework would be.
type hand struct {
	t    *testing.T
	ws   *websocket.Conn
	id   string
	from chan *livekit.ServerMessage // what it received after its registration; closed with the connection
	err  error                       // why the connection ended
}

func jwt(t *testing.T, g token.Grant) http.Header { return jwtBy(t, "key", g) }

func jwtBy(t *testing.T, key string, g token.Grant) http.Header {
	raw, err := token.Mint(key, testKeys[key], token.Claims{Grant: g}, 0, time.Now())
	require.NoError(t, err)
	return http.Header{"Authorization": {"Bearer " + raw}}
}

func (n *fakeNode) connect(t *testing.T, h http.Header) (*websocket.Conn, *http.Response, error) {
	client := &http.Client{Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
	return websocket.Dial(t.Context(), "ws://node/agent", &websocket.DialOptions{HTTPClient: client, HTTPHeader: h})
}

// register connects a worker.
func (n *fakeNode) register(r *livekit.RegisterWorkerRequest) *hand { return n.registerBy("key", r) }

func (n *fakeNode) registerBy(key string, r *livekit.RegisterWorkerRequest) *hand {
	t := n.mesh.t
	ws, _, err := n.connect(t, jwtBy(t, key, token.Grant{Agent: true}))
	require.NoError(t, err)
	h := &hand{t: t, ws: ws, from: make(chan *livekit.ServerMessage, 256)}
	h.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Register{Register: r}})
	go func() {
		defer close(h.from)
		defer func() { _ = ws.CloseNow() }() // a failed read leaves the connection open
		for {
			_, b, err := ws.Read(context.Background())
			if err != nil {
				h.err = err
				return
			}
			m := new(livekit.ServerMessage)
			if err = proto.Unmarshal(b, m); err != nil {
				t.Error(err)
			}
			h.from <- m
		}
	}()
	synctest.Wait()
	if m, ok := h.next(); ok {
		h.id = m.GetRegister().GetWorkerId()
	}
	return h
}

func (h *hand) send(m *livekit.WorkerMessage) {
	b, err := proto.Marshal(m)
	require.NoError(h.t, err)
	_ = h.ws.Write(context.Background(), websocket.MessageBinary, b)
}

// next returns what the worker has received, if anything.
func (h *hand) next() (m *livekit.ServerMessage, ok bool) {
	select {
	case m, ok = <-h.from:
	default:
	}
	return m, ok
}

// offered returns the job that the worker was offered within the time.
func (h *hand) offered(within time.Duration) *livekit.Job {
	h.t.Helper()
	select {
	case m := <-h.from:
		require.NotNil(h.t, m.GetAvailability(), "%v", m)
		return m.GetAvailability().GetJob()
	case <-time.After(within):
		return nil
	}
}

// accept takes a job, and returns the token for its room.
func (h *hand) accept(job *livekit.Job) *token.Claims {
	h.t.Helper()
	h.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Availability{Availability: &livekit.AvailabilityResponse{JobId: job.GetId(), Available: true, ParticipantIdentity: "agent"}}})
	synctest.Wait()
	m, ok := h.next()
	require.True(h.t, ok)
	claims, err := token.Verify(testKeys, m.GetAssignment().GetToken(), time.Now())
	require.NoError(h.t, err)
	return claims
}

func (n *fakeNode) refused(reason string) float64 {
	return testutil.ToFloat64(n.m.refused.WithLabelValues(reason))
}

func testAddr(i byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, i}) }
