package directory

import (
	"context"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file moderates a room whose owner has failed and cannot be replaced, for want of a quorum. The request goes to all edges, and each acts on its
// own participants.

// moderates reports whether edges execute a request in the owner's place. The server API lists a room before it mutes.
func moderates(req *pb.Request) bool {
	return req.GetModerate() != nil || req.GetEndRoom() != nil || req.GetList() != nil
}

// callEdges sends a request to all nodes that may have lost the room's owner, and returns the answer of one that has executed it.
func (d *Directory) callEdges(ctx context.Context, name mesh.RoomName, req *pb.Request) answer {
	own := d.find(name).request(ctx, req)
	if executed(own) {
		return own
	}
	nodes := slices.DeleteFunc(d.candidates(ctx, name), func(id mesh.NodeID) bool { return !d.cluster.Alive(id) })
	answers := make([]answer, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { answers[i], _ = d.callPeer(ctx, node, name, req, answerTimeout) }) // After an error the answer has no status.
	}
	wg.Wait()
	if i := slices.IndexFunc(answers, executed); i >= 0 {
		return answers[i]
	}
	return notOwner
}

// executed reports whether an edge has executed a request, or has refused it for its participant.
func executed(a answer) bool { return a.status == pb.Status_STATUS_OK || a.outcome.Problem != 0 }

// standIn executes an edge's part of a request. The end of the room is not acknowledged, because only an owner can make it last.
func (r *room) standIn(req *pb.Request) answer {
	switch ask := req.GetAsk().(type) {
	case *pb.Request_List:
		return answer{status: pb.Status_STATUS_OK, room: r.meta, participants: r.roster.Except("")}
	case *pb.Request_Moderate:
		if p, ok := r.roster.First(mesh.Identity(ask.Moderate.GetIdentity())); ok && p.Node == r.d.self {
			return r.moderate(ask.Moderate, true)
		}
	case *pb.Request_EndRoom:
		r.send(r.claim.owner.Node, &pb.Frame{Body: &pb.Frame_Detach{Detach: &pb.Detach{}}})
		r.end(ReasonRoomDeleted)
	}
	return notOwner
}
