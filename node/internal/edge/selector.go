package edge

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/metric"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/internal/load"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// maxTalkers limits the regions of a room whose distance is computed for each edge.
const maxTalkers = 16

// tooBusyToLearn is the share of its cores from which a node adds delay and loss of its own, which say nothing about a
// path.
const tooBusyToLearn = 0.8

// SelectorDeps has what NewSelector builds on.
type SelectorDeps struct {
	Gossip    *gossip.Gossip
	Cluster   *cluster.Cluster
	Raft      *raft.Ownership
	Rooms     *localroom.Registry
	Geo       *geo.File
	Chooser   *nearest.Chooser
	Load      *load.Meter
	Pins      *Pins
	ClientURL func() string // base URL of this node
}

// Selector ranks the nodes of the mesh for clients, and learns from their RTTs.
type Selector struct {
	cfg  Config
	deps SelectorDeps

	reasons *reasonCounter
	recent  recentEdges
}

// NewSelector creates the selector, and registers its metrics.
func NewSelector(cfg Config, deps SelectorDeps, reg prometheus.Registerer) (*Selector, error) {
	s := &Selector{cfg: cfg, deps: deps, reasons: newReasonCounter()}
	s.recent.list = s.Candidates
	return s, metric.Register(reg, s.reasons.answers)
}

// Learn counts what this node has measured of a client's path.
func (s *Selector) Learn(client netip.Addr, rtt time.Duration, loss float64) {
	if s.deps.Load.CPU() >= tooBusyToLearn {
		return
	}
	s.deps.Chooser.Learn(time.Now(), nearest.Sample{Client: client, Region: s.cfg.Region, RTT: rtt, Loss: loss},
		s.Candidates())
}

// Plan returns what this node knows of a client and its room. edges are those that the client may get.
func (s *Selector) Plan(q api.EdgeQuery, edges []geo.Edge) nearest.Plan {
	p := s.deps.Chooser.Plan(time.Now(), nearest.Request{Client: nearest.Host(q.Client), Region: q.Region, Trial: q.Trial},
		edges)
	p.Query.Asked, _ = s.deps.Gossip.Lookup(s.cfg.Node)
	if q.Room != "" {
		p.Query.RoomName, p.Query.Link = q.Room, s.deps.Gossip.Distance
		p.Query.Room, p.Query.Talkers = s.nodesOfRoom(q.Room)
	}
	return p
}

// PlanForDNS is Plan for a question to the mesh's name server, which names no room.
func (s *Selector) PlanForDNS(client netip.Prefix, edges []geo.Edge) geo.Query {
	return s.deps.Chooser.Plan(time.Now(), nearest.Request{Client: client, Trial: true}, edges).Query
}

// nodesOfRoom returns the nodes that carry a room, and one for each region in which somebody has a microphone on. A
// node that has nobody in the room knows only its owner, which is mostly the node of its first participant.
func (s *Selector) nodesOfRoom(name mesh.RoomName) (carriers, talkers []mesh.NodeInfo) {
	var in, talking []mesh.NodeID
	if r := s.deps.Rooms.Find(name); r != nil {
		r.View(func(state *room.Room) {
			in = append(state.RemoteNodes(), s.cfg.Node)
			var regions []mesh.Region
			for p := range state.Publishers() {
				talks := slices.ContainsFunc(p.Sources, func(s mesh.Source) bool { return s.Kind == mesh.Audio && !s.Muted })
				if talks && len(talking) < maxTalkers && !slices.Contains(regions, p.Region) {
					talking, regions = append(talking, p.Node), append(regions, p.Region)
				}
			}
		})
	} else if e, ok := s.deps.Raft.Lookup(name); ok {
		in = []mesh.NodeID{e.Owner}
	}
	members := func(ids []mesh.NodeID) (list []mesh.NodeInfo) {
		for _, id := range ids {
			if m, ok := s.deps.Gossip.Lookup(id); ok {
				list = append(list, m)
			}
		}
		return list
	}
	return members(in), members(talking)
}

// Rank ranks the nodes of the mesh for a client.
func (s *Selector) Rank(_ context.Context, q api.EdgeQuery) api.EdgeList {
	edges, pin, err := s.deps.Pins.EdgesFor(q, s.Candidates())
	if err != nil {
		return api.EdgeList{Refusal: err}
	}
	asks := q.Trial
	q.Trial = asks && pin == "" // A pinned region may be no candidate, and then its trials would teach nothing.
	p := s.Plan(q, edges)
	place, known := p.Query.Place, p.Query.Known
	list := api.EdgeList{Client: api.ClientPlace{
		Known: known, Country: place.Country, City: place.City, Latitude: place.Latitude, Longitude: place.Longitude,
	}}
	if q.Client.IsValid() {
		list.Client.Network = nearest.Network(q.Client).String()
	}
	if known && p.Rule == nil && s.deps.Geo.Database().Embedded() {
		list.Attribution = geo.Attribution
	}
	ranked := geo.Rank(p.Query, edges)
	probes := p.Probes(edges, ranked)
	urls := s.recent.urls()
	list.Edges = make([]api.RankedEdge, len(ranked))
	for i := range ranked {
		e := &ranked[i]
		list.Edges[i] = api.RankedEdge{
			Node: e.ID, Region: e.Region, URL: urls.Edge(&e.NodeInfo, pin), ClientURL: e.ClientURL,
			Distance: e.Distance, ExpectedRTT: e.ExpectedRTT,
			Load: e.Load, Draining: e.Draining, Probe: slices.Contains(probes, e.ID), Extra: e.RoomCost + e.LoadCost,
		}
		if q.Explain {
			list.Edges[i].Score = scoreOf(e, p.Learned(e.Region))
		}
	}
	if q.Explain && len(ranked) > 0 {
		if list.Why = whyOf(&p, ranked); pin != "" {
			list.Why.Pinned, list.Why.Text = pin.Regions(), "The room is pinned to "+string(pin)+". "+list.Why.Text
		}
	} else if asks && len(ranked) > 0 {
		s.reasons.count(time.Now(), &p, ranked)
	}
	return list
}

// Candidates returns all nodes, in the form that package geo ranks for a client.
func (s *Selector) Candidates() []geo.Edge {
	members := s.deps.Gossip.Members()
	edges, outlier := make([]geo.Edge, 0, len(members)), health.Outliers(members)
	for _, m := range members {
		edges = append(edges, geo.Edge{NodeInfo: m, Healthy: m.ClientURL != "" && s.deps.Cluster.Alive(m.ID) && !outlier(m)})
	}
	return edges
}

// NearestURL returns the URL of a client's nearest edge for a room: that of this node, if none is healthy.
// Its list of nodes is up to edgesMaxAge old.
func (s *Selector) NearestURL(q api.EdgeQuery, room mesh.RoomName) string {
	q.Room = room
	edges, pin, _ := s.deps.Pins.EdgesFor(q, s.recent.get()) // The join is refused with the reason.
	q.Trial = pin == ""
	if best, ok := geo.Best(s.Plan(q, edges).Query, edges); ok {
		return s.URLOf(&best.NodeInfo, pin)
	}
	self, _ := s.deps.Gossip.Lookup(s.cfg.Node)
	return cmp.Or(s.URLOf(&self, pin), s.deps.ClientURL())
}

// URLOf returns the URL at which an SDK joins at a node, in a room with a pin.
func (s *Selector) URLOf(n *mesh.NodeInfo, pin mesh.Pin) string { return s.recent.urls().Edge(n, pin) }

// Serving returns the node that should serve a client which has reached this one by a shared URL. That is this node if
// it is about as good as any, which saves a hop. The region of the named edge, if any, comes first. resumes says that
// the client's session is at that edge, which then need not have room for another.
func (s *Selector) Serving(q api.EdgeQuery, named mesh.NodeID, resumes bool) mesh.NodeID {
	edges, pin, _ := s.deps.Pins.EdgesFor(q, s.recent.get()) // Admission refuses the join with the reason.
	edges = slices.DeleteFunc(slices.Clone(edges), func(e geo.Edge) bool { return !s.deps.Cluster.Alive(e.ID) })
	if n, ok := s.deps.Gossip.Lookup(named); ok {
		q.Region = n.Region
	}
	q.Room, q.Trial = "", pin == "" && named == "" // as in DNS: the room has counted when the edge was named
	query := s.Plan(q, edges).Query
	ranked := geo.Rank(query, edges)
	for _, id := range []mesh.NodeID{s.cfg.Node, named} {
		i := slices.IndexFunc(ranked, func(e geo.RankedEdge) bool { return e.ID == id })
		if i >= 0 && (query.AsGood(&ranked[i], &ranked[0]) || id == named && resumes && !ranked[i].Draining) {
			return id
		}
	}
	if len(ranked) == 0 {
		return s.cfg.Node
	}
	return ranked[0].ID
}

// DrainTargets returns the nodes that can take over a client of this one, best first.
func (s *Selector) DrainTargets(client netip.Addr, room mesh.RoomName) []api.RankedEdge {
	var out []api.RankedEdge
	for _, e := range s.Rank(context.Background(), api.EdgeQuery{Client: client, Room: room}).Edges {
		if e.Node != s.cfg.Node && !e.Draining {
			out = append(out, e)
		}
	}
	return out
}

// edgesMaxAge is half the interval at which links probe their nodes, which is how a failure is noticed.
const edgesMaxAge = 50 * time.Millisecond

// recentEdges shares one list of the mesh's nodes between the rings of a moment.
type recentEdges struct {
	list func() []geo.Edge

	mu    sync.Mutex
	edges []geo.Edge // guarded by mu; replaced, never changed
	nodes mesh.URLs  // guarded by mu; the same nodes
	at    time.Time  // guarded by mu
}

func (r *recentEdges) get() []geo.Edge {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refreshLocked()
	return r.edges
}

func (r *recentEdges) urls() mesh.URLs {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refreshLocked()
	return r.nodes
}

func (r *recentEdges) refreshLocked() {
	if time.Since(r.at) <= edgesMaxAge {
		return
	}
	r.edges, r.at = r.list(), time.Now()
	r.nodes = make(mesh.URLs, len(r.edges))
	for i := range r.edges {
		r.nodes[i] = r.edges[i].NodeInfo
	}
}
