package cluster

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// FeedBridge is a Bridge that also carries feeds.
type FeedBridge interface {
	// Carry returns the carrier of a feed, which is named by its service, a slash and its own name. It returns nil if the release lacks the feed.
	Carry(name string, feed CarriedFeed) Carrier
}

// Carrier does the work of a feed for the nodes of the previous release. Its methods are those of Feed, for encoded messages.
type Carrier interface {
	Send(peer mesh.NodeID, message []byte, share string) bool
	Waiting(peer mesh.NodeID, share string) int
	Up(peer mesh.NodeID) bool
}

// CarriedFeed has what a Carrier needs of its feed.
type CarriedFeed struct {
	Incarnation     uint64 // It is that of this process.
	Messages, Bytes int
	Lossy           bool

	Spawn   func(func(context.Context)) bool // It runs a goroutine until the cluster stops, and reports false afterwards.
	Meet    func(peer mesh.NodeID, incarnation uint64)
	Receive func(ctx context.Context, peer mesh.NodeID, message []byte)
	Resync  func(peer mesh.NodeID)
	Dropped func(why Drop, messages int)
}

func (f *Feed[M]) newCarrier() Carrier {
	c := f.cluster
	bridge, ok := c.deps.Previous.(FeedBridge)
	if !ok {
		return nil
	}
	return bridge.Carry(f.name, CarriedFeed{
		Incarnation: c.deps.Incarnation, Messages: f.cfg.Messages, Bytes: f.cfg.Bytes, Lossy: f.cfg.Lossy, Resync: f.resync, Dropped: f.dropped,
		Spawn: func(run func(context.Context)) bool { return c.spawn(func() { run(c.ctx) }) },
		Meet:  func(peer mesh.NodeID, incarnation uint64) { f.meet(c.ctx, peer, f.inFor(peer), incarnation) },
		Receive: func(ctx context.Context, peer mesh.NodeID, message []byte) {
			f.inFor(peer).inTurn(ctx, func() { f.deliver(ctx, peer, message) })
		},
	})
}

func (f *Feed[M]) carried(peer mesh.NodeID) bool {
	return f.carrier != nil && f.cluster.IsPrevious(peer)
}

// IsPrevious reports whether a node is of the previous release.
func (c *Cluster) IsPrevious(node mesh.NodeID) bool {
	return c.deps.Previous != nil && node != c.self && c.deps.Previous.Needs(node)
}
