package node

import (
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/metric"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/sfu/localroom"
)

// edgeParts has the parts that know where clients are.
type edgeParts struct {
	geo      *geo.File
	networks *nearest.Replicator
	chooser  *nearest.Chooser
	edges    *edge.Selector
	origins  *edge.Origins
}

func (c *Config) edge() edge.Config {
	return edge.Config{Node: c.ID, Region: c.Region, Place: geo.Place{Latitude: c.Latitude, Longitude: c.Longitude}}
}

// newEdgeParts opens the database of places, and prepares to learn RTTs.
func newEdgeParts(p *process, m *meshLayer, rooms *localroom.Registry, pins *edge.Pins) (*edgeParts, error) {
	places, err := geo.OpenFile(p.cfg.Geo.Database)
	if err != nil {
		return nil, err
	}
	var table *nearest.Table
	if !p.cfg.Geo.NoLearning {
		table = nearest.NewTable()
	}
	networks := nearest.NewReplicator(table, filepath.Join(p.cfg.DataDir, "networks"), m.cluster, p.log)
	chooser, err := nearest.New(places.Locate, p.cfg.Networks, table)
	if err != nil {
		return nil, err
	}
	edges, err := edge.NewSelector(p.cfg.edge(), edge.SelectorDeps{
		Gossip: m.gossip, Cluster: m.cluster, Raft: m.raft, Rooms: rooms, Geo: places, Chooser: chooser, Load: p.load,
		Pins: pins, ClientURL: m.address.clientURL,
	}, p.reg)
	if err != nil {
		return nil, err
	}
	origins := edge.NewOrigins(p.cfg.edge(), edge.OriginsDeps{
		Rooms: rooms, Geo: places, Chooser: chooser, Edges: edges,
	}, p.reg)
	err = metric.Register(p.reg, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_edge_networks", Help: "Client networks and providers for which this node has learned RTTs.",
	}, func() float64 { return float64(table.Len()) }))
	return &edgeParts{geo: places, networks: networks, chooser: chooser, edges: edges, origins: origins}, err
}
