package node

import (
	"context"
	"math"
	"net/netip"
	"path/filepath"
	"slices"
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
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// This file chooses edges for clients.

// maxTalkers limits the regions of a room whose distance is computed for each edge.
const maxTalkers = 16

// tooBusyToLearn is the share of its cores from which a node adds delay and loss of its own, which say nothing about a path.
const tooBusyToLearn = 0.8

// buildEdges opens the database of places, and prepares to learn RTTs.
func (n *Node) buildEdges(reg prometheus.Registerer) (err error) {
	if n.geo, err = geo.OpenFile(n.cfg.Geo.Database); err != nil {
		return err
	}
	var table *nearest.Table
	if !n.cfg.Geo.NoLearning {
		table = nearest.NewTable()
	}
	n.networks = nearest.NewReplicator(table, filepath.Join(n.cfg.DataDir, "networks"), n.cluster, n.log)
	if n.chooser, err = nearest.New(n.geo.Locate, n.cfg.Networks, table); err != nil {
		return err
	}
	n.reasons = newReasonCounter()
	return metric.Register(reg, n.reasons.answers, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_edge_networks", Help: "Client networks and providers for which this node has learned RTTs.",
	}, func() float64 { return float64(table.Len()) }))
}

// edgeSelector ranks the nodes of the mesh for clients, and learns from their RTTs.
type edgeSelector struct {
	cfg       *Config
	gossip    *gossip.Gossip
	cluster   *cluster.Cluster
	ownership *raft.Ownership
	rooms     *localroom.Registry
	geo       *geo.File
	chooser   *nearest.Chooser
	reasons   *reasonCounter
	load      *load
	address   *publicAddress
	pins      *regionPins
}

// learn counts what this node has measured of a client's path.
func (es *edgeSelector) learn(client netip.Addr, rtt time.Duration, loss float64) {
	if math.Float64frombits(es.load.cpu.Load()) >= tooBusyToLearn {
		return
	}
	es.chooser.Learn(time.Now(), nearest.Sample{Client: client, Region: es.cfg.Region, RTT: rtt, Loss: loss}, es.candidates())
}

// plan returns what this node knows of a client and its room. edges are those that the client may get.
func (es *edgeSelector) plan(q api.EdgeQuery, edges []geo.Edge) nearest.Plan {
	p := es.chooser.Plan(time.Now(), nearest.Request{Client: nearest.Host(q.Client), Region: q.Region, Trial: q.Trial}, edges)
	p.Query.Asked, _ = es.gossip.Lookup(es.cfg.ID)
	if q.Room != "" {
		p.Query.RoomName, p.Query.Link = q.Room, es.gossip.Distance
		p.Query.Room, p.Query.Talkers = es.nodesOfRoom(q.Room)
	}
	return p
}

// planForDNS is plan for a question to the mesh's name server, which names no room.
func (es *edgeSelector) planForDNS(client netip.Prefix, edges []geo.Edge) geo.Query {
	return es.chooser.Plan(time.Now(), nearest.Request{Client: client, Trial: true}, edges).Query
}

// nodesOfRoom returns the nodes that carry a room, and one for each region in which somebody has a microphone on. A node that has nobody in the room
// knows only its owner, which is mostly the node of its first participant.
func (es *edgeSelector) nodesOfRoom(name mesh.RoomName) (carriers, talkers []mesh.NodeInfo) {
	var in, talking []mesh.NodeID
	if r := es.rooms.Find(name); r != nil {
		r.View(func(state *room.Room) {
			in = append(state.RemoteNodes(), es.cfg.ID)
			var regions []mesh.Region
			for p := range state.Publishers() {
				talks := slices.ContainsFunc(p.Sources, func(s mesh.Source) bool { return s.Kind == mesh.Audio && !s.Muted })
				if talks && len(talking) < maxTalkers && !slices.Contains(regions, p.Region) {
					talking, regions = append(talking, p.Node), append(regions, p.Region)
				}
			}
		})
	} else if e, ok := es.ownership.Lookup(name); ok {
		in = []mesh.NodeID{e.Owner}
	}
	members := func(ids []mesh.NodeID) (list []mesh.NodeInfo) {
		for _, id := range ids {
			if m, ok := es.gossip.Lookup(id); ok {
				list = append(list, m)
			}
		}
		return list
	}
	return members(in), members(talking)
}

// rank ranks the nodes of the mesh for a client.
func (es *edgeSelector) rank(_ context.Context, q api.EdgeQuery) api.EdgeList {
	edges, pin, err := es.pins.edgesFor(q, es.candidates())
	if err != nil {
		return api.EdgeList{Refusal: err}
	}
	asks := q.Trial
	q.Trial = asks && pin == "" // A pinned region may be no candidate, and then its trials would teach nothing.
	p := es.plan(q, edges)
	place, known := p.Query.Place, p.Query.Known
	list := api.EdgeList{Client: api.ClientPlace{
		Known: known, Country: place.Country, City: place.City, Latitude: place.Latitude, Longitude: place.Longitude,
	}}
	if q.Client.IsValid() {
		list.Client.Network = nearest.Network(q.Client).String()
	}
	if known && p.Rule == nil && es.geo.Database().Embedded() {
		list.Attribution = geo.Attribution
	}
	ranked := geo.Rank(p.Query, edges)
	probes := p.Probes(edges, ranked)
	list.Edges = make([]api.RankedEdge, len(ranked))
	for i := range ranked {
		e := &ranked[i]
		list.Edges[i] = api.RankedEdge{
			Node: e.ID, Region: e.Region, ClientURL: e.ClientURL, Distance: e.Distance, ExpectedRTT: e.ExpectedRTT,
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
		es.reasons.count(time.Now(), &p, ranked)
	}
	return list
}

// candidates returns all nodes, in the form that package geo ranks for a client.
func (es *edgeSelector) candidates() []geo.Edge {
	members := es.gossip.Members()
	edges, outlier := make([]geo.Edge, 0, len(members)), health.Outliers(members)
	for _, m := range members {
		edges = append(edges, geo.Edge{NodeInfo: m, Healthy: m.ClientURL != "" && es.cluster.Alive(m.ID) && !outlier(m)})
	}
	return edges
}

// nearestURL returns the URL of a client's nearest edge for a room: that of this node, if none is healthy.
func (es *edgeSelector) nearestURL(q api.EdgeQuery, room mesh.RoomName, all []geo.Edge) string {
	q.Room = room
	edges, pin, _ := es.pins.edgesFor(q, all) // The join is refused with the reason.
	q.Trial = pin == ""
	if best, ok := geo.Best(es.plan(q, edges).Query, edges); ok {
		return best.ClientURL
	}
	return es.address.clientURL()
}

// drainTargets returns the nodes that can take over a client of this one, best first.
func (es *edgeSelector) drainTargets(client netip.Addr, room mesh.RoomName) []api.RankedEdge {
	var out []api.RankedEdge
	for _, e := range es.rank(context.Background(), api.EdgeQuery{Client: client, Room: room}).Edges {
		if e.Node != es.cfg.ID && !e.Draining {
			out = append(out, e)
		}
	}
	return out
}
