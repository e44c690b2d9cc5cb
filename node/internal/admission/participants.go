package admission

import (
	"cmp"
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

var _ participant.Rooms = (*Admitter)(nil)

// Enter implements participant.Rooms.
func (a *Admitter) Enter(
	ctx context.Context, r participant.Request, p participant.Participant,
) (seat participant.Seat, err error) {
	if _, records := p.(*participant.Recorder); records {
		return NewRecorders(a.deps.Rooms).Enter(ctx, r, p)
	}
	if err := checkNames(r); err != nil {
		return nil, err
	}
	j := &joinAttempt{admitter: a, kind: joinInProcess, req: joinRequestOf(r)}
	ctx = drain.AsForwarded(ctx) // Like a forwarded client, it cannot be passed on to another node.
	err = j.enter(ctx, func(req signal.JoinRequest) (err error) {
		seat, err = a.deps.Rooms.Enter(ctx, req, p)
		return err
	})
	return seat, err
}

// Recorders seats this node's recorders without the steps of a join: package recording has chosen the node, and
// applied the pin and the project's limits.
type Recorders struct{ rooms *localroom.Registry }

var _ participant.Rooms = Recorders{}

// NewRecorders creates the entrance for recorders.
func NewRecorders(rooms *localroom.Registry) Recorders { return Recorders{rooms} }

// Enter implements participant.Rooms.
func (rs Recorders) Enter(
	ctx context.Context, r participant.Request, p participant.Participant,
) (participant.Seat, error) {
	if err := checkNames(r); err != nil {
		return nil, err
	}
	return rs.rooms.Enter(ctx, joinRequestOf(r), p)
}

func checkNames(r participant.Request) error {
	_, badIdentity := mesh.ParseIdentity(string(r.Identity))
	return cmp.Or(r.Room.Check(), badIdentity)
}

// joinRequestOf returns the request that an access token for the participant would give.
func joinRequestOf(r participant.Request) signal.JoinRequest {
	return signal.JoinRequest{
		Room: r.Room, Identity: r.Identity, Metadata: r.Metadata, Attributes: r.Attributes, Permission: r.Permission,
		AutoSubscribe: r.AutoSubscribe,
		RemoteAddr:    r.RemoteAddr, Client: signal.ClientInfo{SDK: r.Protocol},
		Claims: &token.Claims{
			Project: r.Room.Project(), Identity: r.Identity, Name: r.Name, Kind: r.Kind,
			Grant:     token.Grant{RoomJoin: true, Room: r.Room.Local()},
			NotBefore: time.Now(), // Each connection is like a new token, which an earlier revocation does not cover.
		},
	}
}
