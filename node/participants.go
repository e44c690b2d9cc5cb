package node

import (
	"cmp"
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

var _ participant.Rooms = (*admitter)(nil)

// Enter implements participant.Rooms.
func (a *admitter) Enter(ctx context.Context, r participant.Request, p participant.Participant) (seat participant.Seat, err error) {
	_, badIdentity := mesh.ParseIdentity(string(r.Identity))
	if err := cmp.Or(r.Room.Check(), badIdentity); err != nil {
		return nil, err
	}
	j := &joinAttempt{admitter: a, kind: joinInProcess, req: joinRequestOf(r)}
	if _, records := p.(*participant.Recorder); records {
		j.kind = joinRecorder
	}
	ctx = context.WithValue(ctx, forwardedKey{}, true) // Like a forwarded client, it cannot be passed on to another node.
	err = j.enter(ctx, func(req signal.JoinRequest) (err error) {
		seat, err = a.rooms.Enter(ctx, req, p)
		return err
	})
	return seat, err
}

// joinRequestOf returns the request that an access token for the participant would give.
func joinRequestOf(r participant.Request) signal.JoinRequest {
	return signal.JoinRequest{
		Room: r.Room, Identity: r.Identity, Metadata: r.Metadata, Attributes: r.Attributes, Permission: r.Permission, AutoSubscribe: r.AutoSubscribe,
		RemoteAddr: r.RemoteAddr, Client: signal.ClientInfo{SDK: r.Protocol},
		Claims: &token.Claims{
			Project: r.Room.Project(), Identity: r.Identity, Name: r.Name, Kind: r.Kind, Grant: token.Grant{RoomJoin: true, Room: r.Room.Local()},
			NotBefore: time.Now(), // Each connection is like a new token, which an earlier revocation does not cover.
		},
	}
}
