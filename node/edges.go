package node

import (
	"context"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/health"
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

// candidates returns all nodes, in the form that package geo ranks for a client.
func (n *Node) candidates() []geo.Edge {
	members := n.gossip.Members()
	edges, outlier := make([]geo.Edge, 0, len(members)), health.Outliers(members)
	for _, m := range members {
		edges = append(edges, geo.Edge{NodeInfo: m, Healthy: m.ClientURL != "" && n.cluster.Alive(m.ID) && !outlier(m)})
	}
	return edges
}
