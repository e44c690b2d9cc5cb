package directory

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// reconnected is called when frames to a peer may have been lost.
func (r *room) reconnected(peer mesh.NodeID) {
	switch {
	case r.claim.known && r.claim.owner.Node == peer, r.attachment.direct:
		if r.wantsOwner() {
			r.report(peer, r.claim.owner.Epoch, true, r.roster.At(r.d.self))
		}
	case r.currentRole() == RoleOwner:
		if e := r.edges[peer]; e != nil && e.attached {
			r.sequencer.snapshotTo(peer, e)
		} else if e != nil && !e.reported {
			r.sequencer.solicit(peer)
		}
	}
}

// restarted is called when a peer has restarted, so that its earlier participants are gone.
func (r *room) restarted(peer mesh.NodeID) {
	delete(r.messages.received, peer)
	if r.currentRole() == RoleOwner || r.attachment.direct || r.claim.owner.Node == peer {
		r.dropNode(peer)
	} else {
		r.attachment.scheduleResync(peer) // not dropped: the owner may have sent records of its new participants already
	}
}

// receive handles a frame from a peer. All but data has to pass the check of its epoch (fencing.go).
func (r *room) receive(peer mesh.NodeID, f *pb.Frame) {
	if !r.screen(peer, f) {
		return
	}
	switch b := f.GetBody().(type) {
	case *pb.Frame_Data:
		r.messages.receive(peer, b.Data)
		return
	case *pb.Frame_Gap:
		r.messages.receiveGap(peer, b.Gap)
		return
	case *pb.Frame_Behind:
		r.messages.receiveBacklog(peer, b.Behind)
		return
	case *pb.Frame_Voices:
		r.d.deps.Handler.Voices(r.name, peer, voicesFromWire(b.Voices))
		return
	case *pb.Frame_TrackData:
		r.d.metrics.data.WithLabelValues("in").Inc()
		r.d.deps.Handler.TrackData(r.name, peer, mesh.DataTrackID(b.TrackData.GetTrack()), b.TrackData.GetPayload())
		return
	}
	if f.GetReport().GetMore() {
		r.awaitRest(peer)
	}
	if f.GetEnded() != nil && r.claim.released.Epoch != 0 && peer == r.claim.released.Node && f.GetEpoch() == r.claim.released.Epoch {
		// The ownership table reported the end before the owner's last frame arrived. This node may have claimed the room again.
		r.endLate(f.GetEnded().GetReason())
		return
	}
	if !r.claim.fence(peer, f) {
		return
	}
	switch b := f.GetBody().(type) {
	case *pb.Frame_Report:
		span := r.d.deps.Trace.Continue(f.GetTraceparent(), "directory.attach")
		span.Set("room", r.name.LogValue().String())
		r.receiveReport(peer, f.GetEpoch(), b.Report)
		span.End(nil)
	case *pb.Frame_Update:
		if r.currentRole() == RoleEdge {
			r.attachment.receiveUpdate(b.Update)
		}
	case *pb.Frame_Solicit:
		r.receiveSolicit(peer, f.GetEpoch())
	case *pb.Frame_Detach:
		r.dropNode(peer)
		delete(r.edges, peer)
	case *pb.Frame_Command:
		r.receiveCommand(b.Command)
	case *pb.Frame_EndProposal:
		r.receiveEndProposal(peer, f.GetEpoch())
	case *pb.Frame_EndAnswer:
		r.sequencer.receiveEndAnswer(peer, b.EndAnswer.GetEmpty())
	case *pb.Frame_Ended:
		if r.claim.known && !r.rejoined(b.Ended.GetReason()) {
			r.end(b.Ended.GetReason())
		}
	}
}
