package node

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/node/room"
)

// locate adds what this node knows of a client's place and room.
func (n *Node) locate(q api.EdgeQuery) geo.Query {
	place, known := n.geo.Lookup(q.Client)
	query := geo.Query{Client: q.Client, Place: place, Known: known, Region: q.Region}
	query.Asked, _ = n.gossip.Lookup(n.cfg.ID)
	if r := n.rooms.Find(q.Room); r != nil {
		in := map[mesh.NodeID]bool{n.cfg.ID: true}
		r.View(func(state *room.Room) {
			for _, id := range state.RemoteNodes() {
				in[id] = true
			}
		})
		for _, m := range n.gossip.Members() {
			if in[m.ID] {
				query.Room = append(query.Room, m)
			}
		}
	}
	return query
}

// edges ranks the nodes of the mesh for a client.
func (n *Node) edges(_ context.Context, q api.EdgeQuery) api.EdgeList {
	query := n.locate(q)
	place, known := query.Place, query.Known
	list := api.EdgeList{Client: api.ClientPlace{
		Known: known, Country: place.Country, City: place.City, Latitude: place.Latitude, Longitude: place.Longitude,
	}}
	if known && n.geo.Database().Embedded() {
		list.Attribution = geo.Attribution
	}
	for _, e := range geo.Rank(query, n.candidates()) {
		list.Edges = append(list.Edges, api.RankedEdge{
			Node: e.ID, Region: e.Region, ClientURL: e.ClientURL, Distance: e.Distance, ExpectedRTT: e.ExpectedRTT,
			Load: e.Load, Draining: e.Draining,
		})
	}
	return list
}

// buildHealth creates the component that takes this node out of the edges while it serves clients badly.
func (n *Node) buildHealth() {
	n.health = &health.Monitor{
		CallSelf: n.sfm.CallSelf, Interval: n.cfg.Checks.Health, Log: n.log,
		Others: func() []mesh.NodeID {
			return slices.DeleteFunc(n.witnesses(), func(id mesh.NodeID) bool { return !n.alive(id) })
		},
		Probe: func(ctx context.Context, witness mesh.NodeID) map[string]string {
			a := n.clientAddresses()
			a.TCP = nil // few clients need it
			found, err := n.checker.Ask(ctx, witness, a)
			if err != nil {
				return nil
			}
			return reachability.Judge(a, found)
		},
		Changed: func(failing bool) { n.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.Failing = failing }) },
	}
}

// clientAddr returns the address a request came from. X-Forwarded-For counts only if a trusted proxy sent it.
func (n *Node) clientAddr(r *http.Request) netip.Addr {
	return api.ClientAddr(r, n.cfg.HTTP.TrustedProxies)
}

// NotReady returns the reasons why the node cannot accept clients, if any. Once the node has been ready, the loss of quorum is no such reason:
// calls continue, and new rooms are provisional.
func (n *Node) NotReady() []string {
	var why []string
	if n.drain.active.Load() {
		why = append(why, "the node is draining")
	}
	if self, _ := n.gossip.Lookup(n.cfg.ID); self.Failing && health.Outliers(n.gossip.Members())(self) {
		why = append(why, "the node serves clients badly: "+n.health.Problem())
	}
	if n.servers.certificate != nil {
		if p := n.servers.certificate.Problem(); p != "" {
			why = append(why, p)
		}
	}
	if !n.ready.Load() {
		switch group := n.ownership.Status(); {
		case len(n.cfg.Mesh.Seeds) > 0 && !n.cfg.Mesh.Bootstrap && len(n.gossip.Members()) < 2:
			text := "no other node of the mesh answers yet: check mesh.seeds and that UDP is open between the nodes"
			if last := n.gossip.Status().JoinError; last != "" { // for example, a certificate that is not valid by this machine's clock
				text += "; the last error: " + last
			}
			why = append(why, text)
		case !group.Ready && group.WaitsFor != "":
			why = append(why, "the ownership group has no leader yet: this node waits for "+group.WaitsFor)
		case !group.Ready:
			why = append(why, "the ownership group has no leader yet")
		default:
			n.ready.Store(true)
		}
	}
	return why
}
