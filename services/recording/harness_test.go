package recording

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// testMesh has the nodes a, b, c and some more, one folder as their storage, and the room "r" of each project, in which ada speaks at node a.
type testMesh struct {
	silent atomic.Bool

	net      *clustertest.Mesh
	t        *testing.T
	cfg      Config
	a, b, c  *node
	projects *project.Table

	mu        sync.Mutex
	nodes     map[mesh.NodeID]*node
	people    []mesh.Participant
	media     map[mesh.SourceID]*rtpstream.Source
	closed    bool
	pin       mesh.Pin
	admit     func(mesh.RoomName) error // called with mu held
	skew      atomic.Uint32             // added to the timestamps of all microphones
	recorders int
	joins     atomic.Int32
	announced []Recording
	audited   []string
}

type node struct {
	*Service
	mesh *testMesh
	peer *clustertest.Node
	id   mesh.NodeID
	dir  string
	mute atomic.Bool // Its announcements are lost.
	halt func()      // ends the service
}

// inCluster runs a test in a mesh of eight nodes, of which at most seven know a recording.
func inCluster(t *testing.T, change func(*Config), test func(*testing.T, *testMesh)) {
	inMeshOf(t, "abcdefgh", change, test)
}

// inMeshOf runs a test with a node for each letter.
func inMeshOf(t *testing.T, letters string, change func(*Config), test func(*testing.T, *testMesh)) {
	t.Parallel()
	testbubble.Run(t, func(t *testing.T) {
		m := &testMesh{net: clustertest.New(t), t: t, cfg: DefaultConfig(), nodes: map[mesh.NodeID]*node{}, media: map[mesh.SourceID]*rtpstream.Source{}}
		m.projects, m.admit = project.NewTable(), func(mesh.RoomName) error { return nil }
		m.cfg.Storage.Folder = t.TempDir()
		if change != nil {
			change(&m.cfg)
		}
		require.NoError(t, m.cfg.Validate())
		for _, letter := range letters {
			m.start(mesh.NodeID(letter), t.TempDir())
		}
		m.a, m.b, m.c = m.nodes["a"], m.nodes["b"], m.nodes["c"]
		m.enter("ada")
		time.Sleep(time.Second)
		test(t, m)
	})
}

func (m *testMesh) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *testMesh) start(id mesh.NodeID, dir string) *node {
	n := &node{mesh: m, peer: m.net.Add(id), id: id, dir: dir}
	m.net.Describe(id, func(info *mesh.NodeInfo) { info.Region, info.Protocol = mesh.Region(id), mesh.Protocol })
	var err error
	n.Service, err = New(m.cfg, Deps{
		Cluster: n.peer.Cluster, Rooms: m, Folder: filepath.Join(dir, "own"), Dir: dir, Projects: m.projects,
		Admit: func(_ context.Context, room mesh.RoomName, _ string) (err error) {
			m.locked(func() { err = m.admit(room) })
			return err
		},
		Announce: func(r Recording) {
			if !n.mute.Load() {
				m.locked(func() { m.announced = append(m.announced, r) })
			}
		},
		Pin:          func(mesh.RoomName) (pin mesh.Pin) { m.locked(func() { pin = m.pin }); return pin },
		CheckWebhook: func(mesh.Project, Webhook) error { return nil },
		Audit:        func(e audit.Entry) { m.locked(func() { m.audited = append(m.audited, e.Identity+" "+e.Change) }) },
	}, slog.New(slog.NewTextHandler(m.t.Output(), nil)).With("at", id), prometheus.NewRegistry())
	require.NoError(m.t, err)
	m.locked(func() { m.nodes[id] = n })
	n.peer.Start()
	n.halt = runUntilHalted(m.t, n.Run)
	return n
}

func runUntilHalted(t *testing.T, run func(context.Context) error) (halt func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = run(ctx) })
	halt = func() { cancel(); wg.Wait() }
	t.Cleanup(halt)
	return halt
}

// stop ends a node in order.
func (n *node) stop() {
	n.halt()
	n.peer.Stop()
}

// kill stops a node without a word to the others.
func (n *node) kill() {
	n.peer.Kill()
	n.halt()
}

// cutOff separates a node from the others, and so from the quorum.
func (n *node) cutOff() {
	n.peer.NoQuorum.Store(true)
	for _, other := range n.mesh.nodes {
		n.peer.Cut(other.peer)
	}
}

func (m *testMesh) heal() {
	m.net.Switch.Heal()
	for _, n := range m.nodes {
		n.peer.NoQuorum.Store(false)
	}
}

func (m *testMesh) drain(id mesh.NodeID) {
	m.net.Describe(id, func(info *mesh.NodeInfo) { info.Draining = true })
}

func (n *node) recorded() map[mesh.RoomName]bool {
	return n.RecordedAmong(n.mesh.t.Context(), []mesh.RoomName{"r", "other"})
}

func (n *node) knows(id string) bool { return len(n.listKnown(&Query{ID: id})) > 0 }

// heirOfA returns the node that would go on with a recording of node a.
func (m *testMesh) heirOfA() *node {
	return m.nodes[m.a.heir(&Recording{Node: "a", State: Active, Request: ofAda()})]
}

func (m *testMesh) Find(_ context.Context, room mesh.RoomName) (id mesh.RoomID, people []mesh.Participant, err error) {
	m.locked(func() {
		if id, people = "RM_1", m.people; room.Local() != "r" || m.closed {
			err = ErrNotFound
		}
	})
	return id, people, err
}

func (m *testMesh) Join(context.Context, mesh.RoomName, mesh.Identity, mesh.ConsentPolicy) (Recorder, error) {
	m.joins.Add(1)
	m.locked(func() { m.recorders++ })
	return m, nil
}

func (m *testMesh) Leave()                 { m.locked(func() { m.recorders-- }) }
func (*testMesh) Changed() <-chan struct{} { return nil }

func (m *testMesh) Look(want func(*mesh.Participant, *mesh.Source) bool) (s Scene) {
	m.locked(func() {
		if m.closed {
			s = Scene{Ended: true, Closed: true}
			return
		}
		s = Scene{Room: mesh.Room{ID: "RM_1"}, People: m.people, Media: map[mesh.SourceID]*rtpstream.Source{}}
		for _, p := range m.people {
			if s.Speakers = append(s.Speakers, p.Identity); len(p.Sources) > 0 && want(&p, &p.Sources[0]) {
				s.Media[p.Sources[0].ID] = m.media[p.Sources[0].ID]
			}
		}
	})
	return s
}

type deaf struct{}

func (deaf) RequestKeyframe(uint8, rtpstream.KeyframeReason) {}
func (deaf) DemandChanged()                                  {}

// enter adds a participant who has been told of recordings, and whose microphone TR_name sends until the test ends.
func (m *testMesh) enter(name mesh.Identity) {
	id := mesh.SourceID("TR_" + name)
	source := rtpstream.NewSource(rtpstream.SourceInfo{ID: string(id), Audio: true, MIMEType: "audio/opus", ClockRate: 48000}, deaf{})
	m.locked(func() {
		m.media[id] = source
		m.people = append(slices.Clone(m.people), mesh.Participant{
			ID: mesh.ParticipantID("PA_" + name), Identity: name, Node: "a", Attributes: map[string]string{mesh.RecordingAttribute: "told"},
			Sources: []mesh.Source{{ID: id, Kind: mesh.Audio, Type: mesh.SourceMicrophone}},
		})
	})
	var wg sync.WaitGroup
	m.t.Cleanup(wg.Wait)
	wg.Go(func() {
		var pool rtpstream.Pool
		for i := uint32(0); m.t.Context().Err() == nil && !m.silent.Load(); i++ {
			p, at := pool.Get(), i*2880+m.skew.Load()
			n := copy(p.Buffer(), []byte{0x80, 111, byte(i >> 8), byte(i), byte(at >> 24), byte(at >> 16), byte(at >> 8), byte(at), 0, 0, 0, 1, 0x18, 1, 2})
			if p.Parse(n) == nil {
				p.Arrival = time.Duration(i+1) * frameTime
				source.Stream(0).Write(p)
			}
			p.Release()
			time.Sleep(frameTime)
		}
	})
}

// silence ends all microphones, so that days pass quickly.
func (m *testMesh) silence() { m.silent.Store(true) }

const frameTime = 60 * time.Millisecond

func (m *testMesh) change(name mesh.Identity, f func(*mesh.Participant)) {
	m.locked(func() {
		m.people = slices.Clone(m.people)
		i := slices.IndexFunc(m.people, func(p mesh.Participant) bool { return p.Identity == name })
		m.people[i] = m.people[i].Clone()
		if f(&m.people[i]); m.people[i].State == mesh.StateDisconnected {
			m.people = slices.Delete(m.people, i, i+1)
		}
	})
}

func (m *testMesh) answer(name mesh.Identity, answer string) {
	m.change(name, func(p *mesh.Participant) { p.Attributes[mesh.ConsentAttribute] = answer })
}

// ofAda asks for ada's microphone as it is, which needs no ffmpeg.
func ofAda() Request {
	return Request{Kind: OfSource, Room: "r", Sources: []mesh.SourceID{"TR_ada"}, Job: compose.Job{Outputs: []compose.Output{{Format: compose.Original, Path: "out/{publisher_identity}"}}}}
}

func (n *node) record(q Request) string {
	r, err := n.Start(n.mesh.t.Context(), q)
	require.NoError(n.mesh.t, err)
	return r.ID
}

func (n *node) find(id string) Recording { return n.findIn(mesh.DefaultProject, id) }

func (n *node) findIn(p mesh.Project, id string) Recording {
	r, err := n.In(p).Find(n.mesh.t.Context(), id)
	require.NoError(n.mesh.t, err)
	return r
}

func (n *node) end(id string) Recording { return n.endIn(mesh.DefaultProject, id) }

// endIn stops a recording if it runs, and returns its final state.
func (n *node) endIn(p mesh.Project, id string) Recording {
	_, _ = n.In(p).Stop(n.mesh.t.Context(), id)
	for range 600 {
		if r := n.findIn(p, id); r.Ended() {
			return r
		}
		time.Sleep(100 * time.Millisecond)
	}
	require.FailNow(n.mesh.t, "the recording does not end", "%+v", n.findIn(p, id))
	return Recording{}
}

func (n *node) events(id string, types ...timeline.Type) []timeline.Event {
	legs, err := n.timelines(n.mesh.t.Context(), &Recording{ID: id})
	require.NoError(n.mesh.t, err)
	var all [][]timeline.Event
	for _, name := range slices.Sorted(maps.Keys(legs)) {
		all = append(all, legs[name])
	}
	return slices.DeleteFunc(timeline.Merge(all...), func(e timeline.Event) bool { return !slices.Contains(types, e.Type) })
}

// sound returns how much sound a file in the storage has.
func (n *node) sound(name string) (total time.Duration) {
	f, err := n.root.Open(n.mesh.t.Context(), name)
	require.NoError(n.mesh.t, err)
	defer func() { _ = f.Close() }()
	r, err := track.NewReader(f)
	for err == nil {
		var frame track.Frame
		if frame, err = r.Next(); err == nil && frame.Data[0] == 0x18 { // other packets fill gaps
			total += frameTime
		}
	}
	require.ErrorIs(n.mesh.t, err, io.EOF)
	return total
}

// states returns the announced states as a receiver sees them, which drops an event that it has had.
func (m *testMesh) states() (all []State) {
	m.locked(func() {
		for i, r := range m.announced {
			if !slices.ContainsFunc(m.announced[:i], func(o Recording) bool { return o.ID == r.ID && o.Leg == r.Leg && o.Version == r.Version }) {
				all = append(all, r.State)
			}
		}
	})
	return slices.Compact(all)
}

func (m *testMesh) recording() (n int) {
	m.locked(func() { n = m.recorders })
	return n
}

func near(t *testing.T, want, got time.Duration) {
	t.Helper()
	require.InDelta(t, want.Seconds(), got.Seconds(), 0.7)
}
