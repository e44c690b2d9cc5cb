package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// ErrNameConflict is returned by Run if another live process in the mesh uses this node's ID.
var ErrNameConflict = errors.New("another live process uses this node's ID")

// Gossip is this node's view of the mesh's members. It is safe for concurrent use, and no method blocks on the network.
type Gossip struct {
	cfg       Config
	log       *slog.Logger
	metrics   *metrics
	transport *transport
	coords    *coordinates
	events    *dispatcher
	notices   *memberlist.TransmitLimitedQueue

	self           atomic.Pointer[mesh.NodeInfo] // always encodable; replaced, never modified
	dirty          chan struct{}                 // capacity 1: self has changed
	idConflicts    chan netip.AddrPort           // capacity 1: an address that claims this node's ID
	unknownCallers chan caller                   // capacity 16: nodes that contacted this one without being members
	peersChanged   chan struct{}                 // capacity 1: peers has changed
	moves          chan struct{}                 // capacity 1: a member announces another address
	ran            atomic.Bool
	list           atomic.Pointer[memberlist.Memberlist] // nil unless running
	lastErr        atomic.Pointer[string]                // error of the last attempt to join
	refused        atomic.Pointer[refusal]               // latest node refused for its release
	tooOld         func(mesh.NodeInfo) error             // see RefuseRelease; may be nil

	claims   claims
	changing sync.Mutex // orders changes of members with their events; taken before mu

	mu           sync.RWMutex
	members      map[mesh.NodeID]mesh.NodeInfo // guarded by mu; live members except this node
	locations    map[mesh.NodeID]location      // guarded by mu; of the nodes that memberlist has as live
	order        []mesh.NodeID                 // guarded by mu; the IDs of members and of this node, sorted
	lost         map[mesh.NodeID]lostMember    // guarded by mu; failed members, which may be behind a partition
	leaving      map[mesh.NodeID]time.Time     // guarded by mu; members that announced their departure
	peers        map[mesh.NodeID]Peer          // guarded by mu; recent members, live or not
	peersAtStart []Peer                        // guarded by mu; the stored peers at the start
	seenMembers  map[mesh.NodeID]bool          // guarded by mu; members seen since the start
	expectsSeed  bool                          // guarded by mu; there is a seed other than this node, and none has answered since the start
}

// Status describes the state of gossip on this node.
type Status struct {
	Self        mesh.NodeInfo
	Members     int    // live members, including this node
	Lost        int    // failed members that this node still tries to reach
	Alone       bool   // no other member is live
	Expects     bool   // there are seeds, and none of them has answered since the start
	HealthScore int    // memberlist's health score: 0 is healthy, higher values mean that messages are processed late
	JoinError   string // error of the last attempt to join; empty if it succeeded or none was needed
	Refusal     string // why a node was recently refused for its release; empty if none was
}

// New prepares gossip over net and registers the handler for ALPNGossip: call it before net.Run. self describes this node to
// others. Its ID must equal net's, and its MeshAddr is replaced by cfg.Advertise if that is set. Nothing starts before Run. Errors
// name every invalid field of self.
func New(cfg Config, net *meshnet.Network, self mesh.NodeInfo, log *slog.Logger, reg prometheus.Registerer) (*Gossip, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if self.ID != net.NodeID() {
		return nil, fmt.Errorf("gossip: node ID %q is not the certificate's %q", self.ID, net.NodeID())
	}
	if cfg.Advertise.IsValid() {
		self.MeshAddr = cfg.Advertise
	} else if !self.MeshAddr.IsValid() {
		self.MeshAddr = net.LocalAddr()
	}
	self.MeshAddr = netip.AddrPortFrom(self.MeshAddr.Addr().Unmap(), self.MeshAddr.Port())
	if !reachable(self.MeshAddr) {
		return nil, fmt.Errorf("gossip: advertise: must be set, because other nodes cannot reach %s", self.MeshAddr)
	}
	if _, err := encodeMeta(self); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("gossip: metrics: %w", err)
	}
	g := &Gossip{
		cfg: cfg, log: log, metrics: m, events: newDispatcher(), claims: newClaims(),
		dirty: make(chan struct{}, 1), idConflicts: make(chan netip.AddrPort, 1),
		unknownCallers: make(chan caller, 16), peersChanged: make(chan struct{}, 1),
		moves: make(chan struct{}, 1), locations: make(map[mesh.NodeID]location),
		members: make(map[mesh.NodeID]mesh.NodeInfo),
		order:   []mesh.NodeID{self.ID},
		lost:    make(map[mesh.NodeID]lostMember),
		leaving: make(map[mesh.NodeID]time.Time),
		peers:   make(map[mesh.NodeID]Peer), seenMembers: make(map[mesh.NodeID]bool), expectsSeed: len(cfg.Seeds) > 0,
	}
	if g.peersAtStart, err = readPeers(cfg.PeersFile, time.Now()); err != nil {
		log.Warn("starting without stored members", "err", err)
	}
	g.peersAtStart = slices.DeleteFunc(g.peersAtStart, func(p Peer) bool { return p.Node == self.ID })
	slices.SortFunc(g.peersAtStart, func(a, b Peer) int { return b.Seen.Compare(a.Seen) })
	for _, p := range g.peersAtStart {
		g.peers[p.Node] = p
	}
	g.coords, err = newCoordinates(self.ID, func(id mesh.NodeID) bool { _, ok := g.Lookup(id); return ok })
	if err != nil {
		return nil, err
	}
	g.notices = &memberlist.TransmitLimitedQueue{NumNodes: g.count, RetransmitMult: 4}
	g.self.Store(&self)
	m.members.WithLabelValues(string(self.Region)).Inc()
	g.transport = newTransport(net, g.Resolve, g.forwarding, log, m)
	g.transport.onSelf, g.transport.onCall, g.transport.onCertificate = g.checkIDConflict, g.noteCaller, g.noteCertificate
	net.Handle(meshnet.ALPNGossip, g.transport.accept)
	net.OnControl(g.noteControl)
	return g, nil
}

// Members returns all live members, including this node, sorted by ID. The caller owns the slice.
func (g *Gossip) Members() []mesh.NodeInfo {
	self := g.self.Load()
	g.mu.RLock()
	defer g.mu.RUnlock()
	all := make([]mesh.NodeInfo, len(g.order))
	for i, id := range g.order {
		if id == self.ID {
			all[i] = *self
		} else {
			all[i] = g.claims.corrected(g.members[id])
		}
	}
	return all
}

// Lookup returns a live member or this node.
func (g *Gossip) Lookup(id mesh.NodeID) (mesh.NodeInfo, bool) {
	if self := g.self.Load(); self.ID == id {
		return *self, true
	}
	g.mu.RLock()
	defer g.mu.RUnlock()
	n, ok := g.members[id]
	return g.claims.corrected(n), ok
}

// Resolve returns the mesh address of a live member, for meshnet.SetResolver.
func (g *Gossip) Resolve(id mesh.NodeID) (netip.AddrPort, bool) {
	n, ok := g.Lookup(id)
	return n.MeshAddr, ok
}

// UpdateSelf changes the metadata of this node. f may run more than once and must only modify its argument; the ID cannot be
// changed, and the mesh address only by Move. Changes are published together, at most once a second. An invalid change (see New) is logged and ignored.
func (g *Gossip) UpdateSelf(f func(*mesh.NodeInfo)) {
	err := g.changeSelf(func(self *mesh.NodeInfo) {
		id, addr := self.ID, self.MeshAddr
		f(self)
		self.ID, self.MeshAddr = id, addr
	})
	if err != nil {
		g.log.Warn("update of this node's metadata rejected", "err", err)
	}
}

// encodeSelf encodes metadata of this node.
func (g *Gossip) encodeSelf(self mesh.NodeInfo) ([]byte, error) {
	if listed := g.transport.listed.Load(); listed != nil && *listed != self.MeshAddr {
		return encodeMovedMeta(self, self.MeshAddr)
	}
	return encodeMeta(self)
}

func (g *Gossip) changeSelf(f func(*mesh.NodeInfo)) error {
	for {
		old := g.self.Load()
		next := *old
		f(&next)
		if next == *old {
			return nil
		}
		if _, err := g.encodeSelf(next); err != nil {
			return err
		}
		if !g.self.CompareAndSwap(old, &next) {
			continue
		}
		if next.Region != old.Region {
			g.metrics.members.WithLabelValues(string(old.Region)).Dec()
			g.metrics.members.WithLabelValues(string(next.Region)).Inc()
		}
		select {
		case g.dirty <- struct{}{}:
		default:
		}
		return nil
	}
}

// Subscribe calls f for every later change of other members, in order and on one goroutine, while Run runs. If f blocks, it delays
// all subscribers. Members, called after Subscribe has returned, includes every earlier change. After cancel has returned, a last
// call of f may still be in progress.
func (g *Gossip) Subscribe(f func(Event)) (cancel func()) { return g.events.subscribe(f) }

// RTT returns the measured round-trip time to a live member: the lowest of the last pings. It returns false before the first
// answer.
func (g *Gossip) RTT(node mesh.NodeID) (time.Duration, bool) { return g.coords.rtt(node) }

// Distance returns the expected round-trip time between two live members: measured if one of them is this node, otherwise estimated
// from network coordinates. It returns false if unknown.
func (g *Gossip) Distance(a, b mesh.NodeID) (time.Duration, bool) { return g.coords.distance(a, b) }

// Clocks returns by how much the clocks of live members are ahead of this node's, as far as pings can determine.
func (g *Gossip) Clocks() map[mesh.NodeID]time.Duration { return g.coords.clocks() }

// Status returns the state of gossip.
func (g *Gossip) Status() Status {
	g.mu.RLock()
	s := Status{Self: *g.self.Load(), Members: len(g.members) + 1, Lost: len(g.lost), Alone: len(g.members) == 0, Expects: g.expectsSeed}
	g.mu.RUnlock()
	if m := g.list.Load(); m != nil {
		s.HealthScore = m.GetHealthScore()
	}
	if e := g.lastErr.Load(); e != nil {
		s.JoinError = *e
	}
	s.Refusal = g.refusal()
	return s
}

// count returns the number of live members, including this node.
func (g *Gossip) count() int {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return len(g.members) + 1
}

// checkIDConflict asks watchIDConflicts to check which process answers at addr.
func (g *Gossip) checkIDConflict(addr netip.AddrPort) {
	if addr == g.self.Load().MeshAddr {
		return
	}
	select {
	case g.idConflicts <- addr:
	default:
	}
}
