package directory

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file keeps one project from taking all rooms of a node, or all its requests to an owner.

// What one project may have on its way to one owner, in changes of settings. Those stay there until their commit.
const (
	maxWriteBytes = 8 << 20
	maxWrites     = maxRequests / 4
)

// writeLane is the writes of one project to one owner.
type writeLane struct {
	project mesh.Project
	owner   mesh.NodeID
}

// awaitTurn waits until a write may be sent. The caller calls release when it has the answer.
func (d *Directory) awaitTurn(
	ctx context.Context, to mesh.NodeID, name mesh.RoomName, req *pb.Request,
) (release func(), err error) {
	weight := max(proto.Size(req), maxWriteBytes/maxWrites)
	return d.writes.Take(ctx, writeLane{name.Project(), to}, weight, maxWriteBytes)
}

// hasRoomFor reports whether a project may open another room here. Beyond the limit, half as many again are reserved
// for projects that have less than a twentieth of it. d.mu must be held.
func (d *Directory) hasRoomFor(p mesh.Project, limit int) bool {
	return len(d.rooms) < limit || len(d.rooms) < limit+limit/2 && d.roomsOf[p] < limit/20
}
