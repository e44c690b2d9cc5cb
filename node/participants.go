package node

import (
	"cmp"
	"context"
	"errors"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/participant"
	"github.com/meridian-sfu/meridian/internal/token"
	"github.com/meridian-sfu/meridian/node/signal"
)

// admit applies the node's rules for new participants of any kind, and calls join if they let one in.
func (n *Node) admit(ctx context.Context, req *signal.JoinRequest, join func() error) (err error) {
	defer func() { err = n.noteRefusal(req, err) }()
	release, err := n.quota.Take(ctx, n.placesFor(req)...) // first, so that a refused join takes no turn from another project
	if err != nil {
		return joinRefusal(err)
	}
	defer release()
	if err := n.awaitTurn(ctx, *req); err != nil {
		return err
	}
	if err := n.refuseUnmade(ctx, req); err != nil {
		return err
	}
	err = n.recordingJoin(ctx, req, join)
	if err == nil && req.RoomConfig.Agents != "" && req.Claims.Participant == "" { // An SDK that joins again by itself asks for nothing new.
		n.agents.Summon(req.Room, req.RoomConfig.Agents)
	}
	return err
}

// entrance implements participant.Rooms.
type entrance struct{ n *Node }

func (e entrance) Enter(ctx context.Context, r participant.Request, p participant.Participant) (seat participant.Seat, err error) {
	req := signal.JoinRequest{
		Room: r.Room, Identity: r.Identity, Metadata: r.Metadata, Attributes: r.Attributes, Permission: r.Permission, AutoSubscribe: r.AutoSubscribe,
		Claims: &token.Claims{
			Project: r.Room.Project(), Identity: r.Identity, Name: r.Name, Kind: r.Kind, Grant: token.Grant{RoomJoin: true, Room: r.Room.Local()},
		},
	}
	if e.n.drain.active.Load() {
		return nil, errors.New("this node is draining: use another one")
	}
	_, badIdentity := mesh.ParseIdentity(string(r.Identity))
	if err := cmp.Or(r.Room.Check(), badIdentity); err != nil {
		return nil, err
	}
	if req.RoomConfig.Regions, err = e.n.withProjectPin(r.Room, ""); err != nil {
		return nil, err
	}
	if err := e.n.allowJoin(ctx, req); err != nil {
		return nil, err
	}
	if err := e.n.refuseIfFull(req); err != nil {
		return nil, e.n.noteRefusal(&req, err)
	}
	err = e.n.admit(ctx, &req, func() (err error) {
		seat, err = e.n.rooms.Enter(ctx, req, p)
		return err
	})
	return seat, err
}
