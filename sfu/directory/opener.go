package directory

import (
	"context"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// openerTimeout is how long a request about a room that no node seems to have may take. A distant node needs
// up to three round trips, and its silence counts as "no such room".
const openerTimeout = 2 * time.Second

// callOpener sends a request about a room that is neither open nor in the ownership table here. A participant may have opened it on another
// node a moment ago: applications call the server API as soon as a client has joined. The node that opened the room answers, with or without an
// entry in the table. Without such a node the error is ErrNoRoom.
func (d *Directory) callOpener(ctx context.Context, name mesh.RoomName, req *pb.Request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, openerTimeout)
	defer cancel()
	appeared := func() bool {
		_, owned := d.deps.Owners.Lookup(name)
		return owned || d.find(name) != nil
	}
	var nodes []mesh.NodeID
	switch listedBy := time.Now().Add(2 * d.farthest()); { // The opener may have to connect to the homes first.
	case !d.cluster.Quorum(): // The table here may lack any room.
		nodes = d.cluster.Others()
	default:
		nodes = d.candidates(ctx, name)
		if len(nodes) == 0 && d.usesIndex() && !appeared() && wait.For(ctx, time.Until(listedBy)) {
			nodes = d.candidates(ctx, name)
		}
	}
	var wg sync.WaitGroup
	got := make(chan answer, len(nodes))
	for _, node := range nodes {
		if !d.cluster.Alive(node) {
			continue
		}
		wg.Go(func() {
			if a, err := d.callPeer(ctx, node, name, req, openerTimeout); err == nil && a.status != pb.Status_STATUS_NOT_OWNER {
				got <- a
				cancel()
			}
		})
	}
	switch wg.Wait(); {
	case len(got) > 0:
		return <-got, nil
	case appeared():
		return notOwner, nil
	}
	return answer{}, ErrNoRoom
}
