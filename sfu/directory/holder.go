package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// Holder returns the participant who has an identity. Unlike Participants, it does not fall back on what this node
// knows: ErrNoParticipant means that the identity is free. Other errors: ErrInvalid, ErrUnavailable.
func (d *Directory) Holder(ctx context.Context, room mesh.RoomName, who mesh.Identity) (mesh.Participant, error) {
	d.find(room).call(ctx, func() {}) // as in Participants
	all, sure := d.mirrored(room)
	var err error
	if !sure {
		var a answer
		if a, err = d.call(ctx, room, &pb.Request{Ask: &pb.Request_List{List: &pb.List{}}}); err == nil {
			all = a.participants
		}
	}
	i := slices.IndexFunc(all, func(p mesh.Participant) bool { return p.Identity == who })
	switch o, owned := d.deps.Owners.Lookup(room); {
	case i >= 0:
		return all[i], nil
	case err != nil && !errors.Is(err, ErrNoRoom):
		return mesh.Participant{}, err
	case owned && !d.cluster.Alive(o.Node):
		return mesh.Participant{}, fmt.Errorf("%w: the room's owner is unreachable", ErrUnavailable)
	case !owned && !d.cluster.Quorum():
		return mesh.Participant{}, fmt.Errorf("%w: without a quorum the room may be open elsewhere", ErrUnavailable)
	}
	return mesh.Participant{}, ErrNoParticipant
}
