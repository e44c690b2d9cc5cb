package nameserver

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	maxAddresses   = 3
	maxNameServers = 8
)

// view is the state of the mesh for answering one client.
type view struct {
	edges []geo.Edge // shared, must not be modified
	query geo.Query
}

func (s *Server) view(client netip.Prefix) view {
	v := view{edges: s.edges.get(s.deps.Edges), query: geo.Query{Client: client.Addr()}}
	switch {
	case !client.IsValid():
	case s.deps.Query != nil:
		v.query = s.deps.Query(client, v.edges)
	default:
		v.query.Place, v.query.Known = s.deps.Place(client.Addr())
	}
	v.query.Asked, _ = v.node(s.deps.Asked)
	return v
}

// snapshot caches the list of nodes briefly, so that a flood of questions does not collect it each time.
type snapshot struct {
	mu    sync.Mutex
	at    time.Time  // guarded by mu
	edges []geo.Edge // guarded by mu; never modified
}

const snapshotAge = 250 * time.Millisecond

func (s *snapshot) get(fresh func() []geo.Edge) []geo.Edge {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.edges == nil || now.Sub(s.at) >= snapshotAge {
		s.edges, s.at = fresh(), now
	}
	return s.edges
}

// node returns a node by its name in any state, because its clients may have to reconnect to it.
func (v view) node(id mesh.NodeID) (mesh.NodeInfo, bool) {
	for _, e := range v.edges {
		if e.ID == id {
			return e.NodeInfo, true
		}
	}
	return mesh.NodeInfo{}, false
}

// regions returns the regions that a label stands for: one, or several joined by mesh.RegionSeparator. It is empty if
// none of them has a node.
func (v view) regions(label string) mesh.Pin {
	for _, pin := range []mesh.Pin{mesh.Pin(label), mesh.Pin(strings.ReplaceAll(label, mesh.RegionSeparator, ","))} {
		if slices.ContainsFunc(v.edges, func(e geo.Edge) bool { return pin.Allows(e.Region) }) {
			return pin
		}
	}
	return ""
}

// nearest returns the addresses of the best edge and of those equally near, in some regions or in all. Clients that
// have only IPv4 get the best edge with an IPv4 address.
//
// An edge that stands alone gets a spare, because a client whose node fails has only the addresses in its cache.
// Resolvers shuffle addresses, so the spare gets as many clients: it must be a node that forwards them to their edge.
func (v view) nearest(regions mesh.Pin) (a, aaaa []netip.Addr) {
	edges := v.edges
	unfit := func(e geo.Edge) bool {
		return !regions.Allows(e.Region) || !e.IPv4.IsValid() && !e.IPv6.IsValid()
	}
	if slices.ContainsFunc(edges, unfit) {
		edges = slices.DeleteFunc(slices.Clone(edges), unfit)
	}
	if !slices.ContainsFunc(edges, func(e geo.Edge) bool { return e.Healthy }) {
		edges = slices.Clone(edges)
		for i := range edges {
			edges[i].Healthy = true // the name must always resolve, also before the first certificate exists
		}
	}
	ranked := geo.Rank(v.query, edges)
	for i := range ranked {
		e := &ranked[i]
		good := i < maxAddresses && v.query.AsGood(e, &ranked[0])
		spare := e.SharedURL != "" && !e.Draining
		if e.IPv4.IsValid() && (good || len(a) == 0 || len(a) == 1 && spare) {
			a = append(a, e.IPv4)
		}
		if e.IPv6.IsValid() && (good || len(aaaa) == 1 && spare) {
			aaaa = append(aaaa, e.IPv6)
		}
	}
	return a, aaaa
}

func addresses(n mesh.NodeInfo) (a, aaaa []netip.Addr) {
	if n.IPv4.IsValid() {
		a = append(a, n.IPv4)
	}
	if n.IPv6.IsValid() {
		aaaa = append(aaaa, n.IPv6)
	}
	return a, aaaa
}

// nameServers returns the nodes that answer for the zone: one of each region, then a second one, and so on. Resolvers find the
// nearest one by themselves. terraform/modules lists them in the same order for the parent zone.
func (v view) nameServers() []mesh.NodeInfo {
	type server struct {
		mesh.NodeInfo
		turn int
	}
	var all []server
	seen := map[mesh.Region]int{}
	byNumber := slices.SortedFunc(slices.Values(v.edges), func(a, b geo.Edge) int { // eu-west-2 before eu-west-10
		return cmp.Or(cmp.Compare(len(a.ID), len(b.ID)), cmp.Compare(a.ID, b.ID))
	})
	for _, e := range byNumber {
		if e.Healthy && !e.Draining && e.NameServer && (e.IPv4.IsValid() || e.IPv6.IsValid()) {
			all = append(all, server{e.NodeInfo, seen[e.Region]})
			seen[e.Region]++
		}
	}
	slices.SortFunc(all, func(a, b server) int { return cmp.Or(cmp.Compare(a.turn, b.turn), cmp.Compare(a.ID, b.ID)) })
	nodes := make([]mesh.NodeInfo, 0, maxNameServers)
	for _, s := range all[:min(len(all), maxNameServers)] {
		nodes = append(nodes, s.NodeInfo)
	}
	return nodes
}
