package directory

import (
	"context"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

const (
	maxRequests = 4096 // So many requests of one peer are served at once.
	lossyFrames = 256  // So many frames that may be lost wait for one peer.

	// An answer lists records that its node has in memory anyway: all of a room, or those of many rooms.
	maxAnswerBytes = 1 << 30
)

// register adds the directory's feeds and its method to the cluster.
func (d *Directory) register() {
	limits := cluster.Limits{RequestBytes: wire.MaxFrameBytes, AnswerBytes: maxAnswerBytes, Parallel: maxRequests}
	service := d.cluster.Service(Service, limits)
	d.frames = cluster.NewFeed(service, "frames", cluster.FeedConfig[pb.Frame]{
		Messages: d.cfg.QueueFrames, Bytes: d.cfg.QueueBytes, Patient: true,
		Receive: d.serve, Resync: d.reconnected, Restarted: d.restarted, Dropped: d.metrics.drop,
	})
	d.requests = cluster.NewOrderedMethod(d.frames, "request", maxTaskTime+taskMargin, d.serveRequest)
	d.ownerless = cluster.NewIndex(service, "ownerless", 2*d.cfg.MaxRooms)

	limits.AnswerBytes, limits.Parallel = 1<<10, 8
	d.lossy = cluster.NewFeed(d.cluster.Service(LossyService, limits), "frames", cluster.FeedConfig[pb.Frame]{
		Messages: lossyFrames, Bytes: d.cfg.QueueBytes, Lossy: true, Receive: d.serve, Dropped: d.metrics.drop,
	})
}

// encode encodes a frame for one or more peers.
func encode(f *pb.Frame) cluster.Encoded[pb.Frame] {
	f.Version = wire.Version
	return cluster.Encode(f)
}

// send queues a frame for a peer.
func (d *Directory) send(peer mesh.NodeID, f *pb.Frame) { d.frames.SendEncoded(peer, encode(f)) }

// accepts checks a frame of a peer, and counts it if it is malformed.
func (d *Directory) accepts(peer mesh.NodeID, f *pb.Frame) bool {
	err := wire.Check(f, peer)
	if err != nil {
		if d.metrics.refused.Inc(); d.problems.IsNew("malformed", string(peer)) {
			d.log.Warn("malformed frame refused", "node", string(peer), "err", err)
		}
	}
	return err == nil
}

// serve handles a frame of a peer. The cluster can run a moment before the directory, and the frame then waits.
func (d *Directory) serve(ctx context.Context, peer mesh.NodeID, f *pb.Frame) {
	select {
	case <-d.started:
	case <-ctx.Done():
	}
	d.mu.Lock()
	running := d.ctx // The feed counts the frame as handled, so the end of its stream must not interrupt it.
	d.mu.Unlock()
	if running != nil && f.GetBody() != nil && d.accepts(peer, f) {
		d.dispatch(running, peer, f)
	}
}

// dispatch forwards a frame to its room, or answers for a room that is not open on this node.
func (d *Directory) dispatch(ctx context.Context, peer mesh.NodeID, f *pb.Frame) {
	name := mesh.RoomName(f.GetRoom())
	r := d.find(name)
	if r == nil && f.GetReport() != nil {
		r = d.adopt(name)
	}
	if r != nil && r.post(ctx, func() { r.receive(peer, f) }) {
		return
	}
	defer func() { // if a participant joined meanwhile, correct the answer sent below
		if late := d.find(name); late != nil && late != r {
			late.post(ctx, func() { late.reconnected(peer) })
		}
	}()
	switch f.GetBody().(type) {
	case *pb.Frame_EndProposal: // the room has no participants on this node
		d.send(peer, &pb.Frame{Room: f.GetRoom(), Epoch: f.GetEpoch(), Body: &pb.Frame_EndAnswer{EndAnswer: &pb.EndAnswer{Empty: true}}})
	case *pb.Frame_Solicit, *pb.Frame_Update: // the owner believes that this node is attached
		d.send(peer, &pb.Frame{Room: f.GetRoom(), Epoch: f.GetEpoch(), Body: &pb.Frame_Detach{Detach: &pb.Detach{}}})
	default:
		d.metrics.dropped.WithLabelValues(dropNoRoom).Inc()
	}
}

// adopt opens a room that this node owns but has not opened, because the node has restarted or another node made it the owner.
func (d *Directory) adopt(name mesh.RoomName) *room {
	if o, ok := d.deps.Owners.Lookup(name); !ok || o.Node != d.self {
		return nil
	}
	r, _ := d.enterRoom(name)
	return r
}
