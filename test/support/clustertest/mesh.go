package clustertest

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const (
	port     = 7700
	certLife = 10 * 365 * 24 * time.Hour
)

// Mesh is the nodes of one test.
type Mesh struct {
	Switch *testnet.Switch // delays and cuts the paths between the addresses of the nodes
	// Link is the verdict of a node's media link to another. If it is nil, there are no links. Set it before Add.
	Link func(from, to mesh.NodeID) (up, known bool)

	// Neighbours makes the nodes that are added later watch their neighbours, as real ones do. They have no links, so they send probes.
	Neighbours bool
	// Regions has the regions of the nodes that are added later. The others are in one without a name.
	Regions map[mesh.NodeID]mesh.Region
	// Ephemeral has those of the nodes added later whose disks end with them.
	Ephemeral []mesh.NodeID

	t  *testing.T
	ca *meshnet.CA

	mu      sync.Mutex
	hosts   map[mesh.NodeID]*testnet.Host // guarded by mu
	nodes   map[mesh.NodeID]*Node         // guarded by mu; the latest process of each
	members map[mesh.NodeID]mesh.NodeInfo // guarded by mu
	sorted  []mesh.NodeInfo               // guarded by mu; the members, or nil after a change
}

// Node is one process.
type Node struct {
	*cluster.Cluster
	Net      meshnet.Services
	Addr     netip.Addr
	NoQuorum atomic.Bool
	Metrics  *prometheus.Registry // the cluster's metrics

	mesh    *Mesh
	info    mesh.NodeInfo
	socket  *testnet.Endpoint
	reports *testnet.Endpoint // nil without Mesh.Neighbours
	streams streams
	stop    func()
}

// New returns a mesh without nodes. t is that of testbubble.Run.
func New(t *testing.T) *Mesh {
	t.Helper()
	ca, err := meshnet.NewCA("test mesh", certLife)
	m := &Mesh{
		Switch: testbubble.Switch(t), t: t, ca: ca,
		hosts: map[mesh.NodeID]*testnet.Host{}, nodes: map[mesh.NodeID]*Node{}, members: map[mesh.NodeID]mesh.NodeInfo{},
	}
	m.check(err)
	return m
}

func (m *Mesh) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// Add makes a process of a node, at the address of its former one if it had one. Give it its services, and then call Start.
func (m *Mesh) Add(id mesh.NodeID) *Node {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hosts[id] == nil {
		m.hosts[id] = testbubble.NewHost(m.t)
	}
	addr := netip.AddrPortFrom(m.hosts[id].Addr(), port)
	identity := m.identityLocked(id)
	socket, err := m.hosts[id].ListenUDP(port)
	m.check(err)
	log := slog.New(slog.DiscardHandler)
	network, err := meshnet.New(meshnet.DefaultConfig(), identity, socket, log, prometheus.NewRegistry())
	m.check(err)
	network.SetResolver(func(id mesh.NodeID) (netip.AddrPort, bool) {
		info, ok := m.Lookup(id)
		return info.MeshAddr, ok
	})
	n := &Node{
		Net: meshnet.Services{Network: network}, Addr: addr.Addr(), mesh: m, socket: socket, Metrics: prometheus.NewRegistry(),
		info: mesh.NodeInfo{ID: id, Region: m.Regions[id], MeshAddr: addr, Incarnation: cluster.NewIncarnation(), Ephemeral: slices.Contains(m.Ephemeral, id)},
	}
	deps := cluster.Deps{
		Net: severable{n.Net, &n.streams}, Metrics: n.Metrics, Incarnation: n.info.Incarnation, Members: m.Members, Doubt: network.Doubt,
		Quorum: func() bool { return !n.NoQuorum.Load() },
	}
	if m.Link != nil {
		m.addLinks(&deps, id)
	}
	if m.Neighbours {
		n.reports, err = m.hosts[id].ListenUDP(port + 1)
		m.check(err)
		deps.Keep, deps.Report = func(mesh.NodeID) func() { return func() {} }, n.Report
	}
	n.Cluster = cluster.New(deps, log)
	m.nodes[id] = n
	return n
}

// identityLocked gives a process the key of its former one, as in production. With it the process resets the connections that the former one has left.
func (m *Mesh) identityLocked(id mesh.NodeID) *meshnet.Identity {
	if former := m.nodes[id]; former != nil {
		return former.Net.Network.Identity()
	}
	cert, key, err := m.ca.Issue(id, certLife/2)
	m.check(err)
	identity, err := meshnet.NewIdentity(m.ca.CertPEM(), cert, key)
	m.check(err)
	return identity
}

// addLinks gives a node the links of Mesh.Link. One that is up has just been answered.
func (m *Mesh) addLinks(deps *cluster.Deps, from mesh.NodeID) {
	deps.Link = func(to mesh.NodeID) (up, known bool) { return m.Link(from, to) }
	deps.Answers = func() map[mesh.NodeID]time.Time {
		answers := map[mesh.NodeID]time.Time{}
		for _, member := range m.Members() {
			if up, known := m.Link(from, member.ID); up {
				answers[member.ID] = time.Now()
			} else if known {
				answers[member.ID] = time.Time{}
			}
		}
		return answers
	}
}

// Start lists the node as a member, and runs it until Stop, Kill or the end of the test.
func (n *Node) Start() {
	stopNetwork := run(n.Net.Network.Run)
	n.mesh.List(n.info.ID)
	stopCluster := run(n.Run)
	if n.reports != nil {
		go n.readReports()
	}
	n.stop = sync.OnceFunc(func() {
		if n.reports != nil {
			_ = n.reports.Close()
		}
		stopCluster()
		stopNetwork()
		_ = n.socket.Close()
	})
	n.mesh.t.Cleanup(n.stop)
}

func run(f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = f(ctx) }) // It fails after Kill.
	return func() {
		cancel()
		running.Wait()
	}
}

// Stop ends the node in order, and takes it off the members.
func (n *Node) Stop() {
	n.stop()
	n.mesh.Unlist(n.info.ID)
}

// Kill ends the node without a word to the others. It stays a member until Unlist.
func (n *Node) Kill() {
	_ = n.socket.Close()
	n.stop()
}

// List makes the latest process of a node a member.
func (m *Mesh) List(id mesh.NodeID) { m.change(func() { m.members[id] = m.nodes[id].info }) }

// Unlist takes a node off the members, as gossip does some seconds after a failure.
func (m *Mesh) Unlist(id mesh.NodeID) { m.change(func() { delete(m.members, id) }) }

// Describe changes what gossip says of a node.
func (m *Mesh) Describe(id mesh.NodeID, f func(*mesh.NodeInfo)) {
	m.change(func() {
		f(&m.nodes[id].info)
		if _, listed := m.members[id]; listed {
			m.members[id] = m.nodes[id].info
		}
	})
}

func (m *Mesh) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	m.sorted = nil
	for _, n := range m.nodes {
		n.Refresh()
	}
}

// Members returns the members, sorted by ID.
func (m *Mesh) Members() []mesh.NodeInfo {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sorted == nil {
		for _, id := range slices.Sorted(maps.Keys(m.members)) {
			m.sorted = append(m.sorted, m.members[id])
		}
	}
	return slices.Clone(m.sorted)
}

// Lookup returns a member.
func (m *Mesh) Lookup(id mesh.NodeID) (mesh.NodeInfo, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	info, ok := m.members[id]
	return info, ok
}

// Delay sets the delay of all paths, one way.
func (m *Mesh) Delay(d time.Duration) { m.check(m.Switch.SetDefault(testnet.Link{Delay: d})) }

// Cut drops all packets between a node and some others, until Switch.Heal.
func (n *Node) Cut(others ...*Node) {
	for _, o := range others {
		n.mesh.Switch.Block(n.Addr, o.Addr)
		n.mesh.Switch.Block(o.Addr, n.Addr)
	}
}

// Report passes a report of failed nodes to all members that the node can reach, as gossip does.
func (n *Node) Report(nodes []mesh.NodeID) {
	for _, m := range n.mesh.Members() {
		n.mesh.mu.Lock()
		to := n.mesh.nodes[m.ID]
		n.mesh.mu.Unlock()
		if to != n && to.reports != nil {
			_, _ = n.reports.WriteTo([]byte(fmt.Sprint(n.info.ID, " ", strings.Trim(fmt.Sprint(nodes), "[]"))), to.reports.LocalAddr()) // It fails after Kill.
		}
	}
}

// readReports passes reports to the cluster until their socket is closed.
func (n *Node) readReports() {
	for b := make([]byte, 1<<16); ; {
		size, _, err := n.reports.ReadFrom(b)
		if err != nil {
			return
		}
		var ids []mesh.NodeID
		for name := range strings.FieldsSeq(string(b[:size])) {
			ids = append(ids, mesh.NodeID(name))
		}
		n.Reported(ids[0], ids[1:])
	}
}
