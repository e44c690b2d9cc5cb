package db

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
)

const oneWay = 20 * time.Millisecond

// records stands for the group that owns rooms, and takes no time.
type records struct {
	mu   sync.Mutex
	view *RaftView
}

func (r *records) View() *RaftView {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.view == nil {
		r.view = &RaftView{Records: map[string]RaftRecord{}, CaughtUp: true}
	}
	return r.view
}

func (r *records) Put(_ context.Context, key string, record RaftRecord) (bool, error) {
	r.View()
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.view.Records[key]; old.Version >= record.Version {
		return old == record, nil
	}
	r.view = &RaftView{Records: maps.Clone(r.view.Records), CaughtUp: true}
	r.view.Records[key] = record
	return true, nil
}

// op is a request of the tests, whose rows are in the table secrets.
type op struct {
	Put    string // stores a key without reading
	Append string // reads the list, and stores it with this word unless it has it
	Erase  string
	Get    string
	Value  string
}

func (q *op) run(ctx context.Context, e sqldb.Engine) (*string, error) {
	const put = `INSERT INTO secrets (name, value) VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET value = excluded.value`
	kind := sqldb.KindUpdate
	if q.Get != "" {
		kind = sqldb.KindRead
	}
	var found []string
	err := e.Do(ctx, kind, "", func(s *sqldb.Session) error {
		switch {
		case q.Put != "":
			s.Exec(put, q.Put, q.Value)
		case q.Erase != "":
			s.Exec(`DELETE FROM secrets WHERE name = ?`, q.Erase)
		case q.Get != "":
			s.Texts(&found, `SELECT value FROM secrets WHERE name = ?`, q.Get)
		default:
			s.Texts(&found, `SELECT value FROM secrets WHERE name = 'list'`)
			if err := s.Send(); err != nil {
				return err
			}
			if found = append(found, ""); !bytes.Contains([]byte(found[0]), []byte("<"+q.Append+">")) {
				found[0] += "<" + q.Append + ">"
				s.Exec(put, "list", found[0])
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &append(found, "")[0], nil
}

type testMesh struct {
	t       *testing.T
	net     *clustertest.Mesh
	records *records
	configs []Config // of the databases

	upgrading atomic.Bool // the mesh has a node of release 0.4

	mu        sync.Mutex
	nodes     map[mesh.NodeID]*testNode // the latest process of each
	dismissed []mesh.NodeID
}

type testNode struct {
	mesh    *testMesh
	id      mesh.NodeID
	dir     string
	process *clustertest.Node
	dbs     []*DB
	routers []*Router[op, string]
	stop    func()
}

func newMesh(t *testing.T, ids ...mesh.NodeID) *testMesh {
	m := &testMesh{
		t: t, net: clustertest.New(t), records: new(records), nodes: map[mesh.NodeID]*testNode{}, configs: []Config{{}},
	}
	for _, id := range ids {
		m.start(id, t.TempDir())
	}
	return m
}

// placedMesh has a database with the row first.
func placedMesh(t *testing.T, ids ...mesh.NodeID) *testMesh {
	m := newMesh(t, ids...)
	m.node(ids[0]).must(op{Put: "first", Value: "1"})
	time.Sleep(2 * time.Second)
	return m
}

func (m *testMesh) start(id mesh.NodeID, dir string) *testNode {
	n := &testNode{mesh: m, id: id, dir: dir, process: m.net.Add(id)}
	for _, o := range m.net.Members() {
		require.NoError(m.t, m.net.Switch.SetPair(n.process.Addr, o.MeshAddr.Addr(), testnet.Link{Delay: oneWay}))
	}
	log := slog.New(slog.NewTextHandler(m.t.Output(), nil)).With("at", id)
	for _, cfg := range m.configs {
		cfg.Dir = filepath.Join(dir, cfg.Name)
		d := New(cfg, Deps{
			Cluster: n.process.Cluster, Raft: m.records, Joined: func() bool { return true },
			Upgraded: func() bool { return !m.upgrading.Load() },
			Dismissed: func(id mesh.NodeID) bool {
				m.mu.Lock()
				defer m.mu.Unlock()
				return slices.Contains(m.dismissed, id)
			},
		}, log)
		n.dbs = append(n.dbs, d)
		n.routers = append(n.routers, NewRouter(d, "test", func(ctx context.Context, q *op) (*string, error) {
			engine, err := d.Local(ctx)
			if err != nil {
				return nil, err
			}
			return q.run(ctx, engine)
		}))
	}
	n.process.Start()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, d := range n.dbs {
		running.Go(func() { _ = d.Run(ctx) })
	}
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		n.process.Kill()
	})
	m.t.Cleanup(n.stop)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nodes[id] = n
	return n
}

func (m *testMesh) node(id mesh.NodeID) *testNode {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nodes[id]
}

// kill ends a node without a word to the others.
func (n *testNode) kill() {
	n.process.Kill()
	n.stop()
}

// dismiss kills nodes for good, as an operator who revokes them.
func (m *testMesh) dismiss(ids ...mesh.NodeID) {
	for _, id := range ids {
		m.node(id).kill()
		m.net.Unlist(id)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dismissed = append(m.dismissed, ids...)
}

func (n *testNode) do(q op) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	out, err := n.routers[0].Do(ctx, &q)
	if err != nil {
		return "", err
	}
	return *out, nil
}

func (n *testNode) must(q op) string {
	n.mesh.t.Helper()
	out, err := n.do(q)
	require.NoError(n.mesh.t, err)
	return out
}

func (n *testNode) file() string { return n.dbs[0].cfg.file() }

// leader returns the node that has an engine.
func (m *testMesh) leader() (leader *testNode) {
	m.t.Helper()
	m.eventually("a leader", func() bool {
		leader = m.node(decodePlacement(m.records.View().Records[placementKey].Data).Seats.Leader)
		return leader != nil && leader.dbs[0].Opened() != nil
	})
	return leader
}

// others returns the nodes but one, sorted.
func (m *testMesh) others(but *testNode) (nodes []*testNode) {
	for _, member := range m.net.Members() {
		if member.ID != but.id {
			nodes = append(nodes, m.node(member.ID))
		}
	}
	return nodes
}

func (m *testMesh) eventually(what string, holds func() bool) {
	m.t.Helper()
	for began := time.Now(); !holds(); time.Sleep(100 * time.Millisecond) {
		require.Less(m.t, time.Since(began), 2*time.Minute, what)
	}
}

// awaitCopies waits until exactly some nodes vote, each with a complete log and the leader's rows.
func (m *testMesh) awaitCopies(ids ...mesh.NodeID) {
	m.t.Helper()
	m.eventually(fmt.Sprint("complete copies on ", ids), func() bool {
		own := m.leader().dbs[0].local.Load().replica.Standing()
		return slices.Equal(own.Voters, ids) && !slices.ContainsFunc(ids, func(id mesh.NodeID) bool {
			c := m.node(id).dbs[0].local.Load()
			return c == nil || !c.replica.Standing().Complete || c.replica.Standing().Applied != own.Applied
		})
	})
	for _, id := range ids {
		require.Equal(m.t, m.node(ids[0]).rows(), m.node(id).rows(), "the copy of %s", id)
	}
}

func (n *testNode) rows() string {
	var dump bytes.Buffer
	_, err := sqldb.Dump(n.mesh.t.Context(), sqldb.Config{File: n.file()}, false, &dump)
	require.NoError(n.mesh.t, err)
	return dump.String()
}
