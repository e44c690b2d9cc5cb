package localroom

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// sendToRoom sends a participant's client to another room. The client gets a token for it, and reconnects: so this works with every SDK, and
// the other room may be owned by any node. The participant leaves this room at once.
func (r *Room) sendToRoom(id mesh.ParticipantID, to mesh.Room) (out directory.Outcome, here bool) {
	r.call(func() {
		s := r.sessions[id]
		if here = r.seats[id] != nil; s == nil {
			out = refusedTask("the participant has no client that could join another room: forward it instead")
			return
		}
		if s.conn == nil {
			out = refusedTask("the participant's client has lost its connection: try again when it has returned")
			return
		}
		claims := s.nextClaims()
		g := &claims.Grant
		g.Room, g.DestinationRoom, g.RoomAdmin, g.RoomRecord = to.Name.Local(), "", false, false // for this room only
		now := time.Now()
		end := claims.Renew(now)
		claims.RoomConfig, claims.User, claims.NotBefore = nil, "", now
		claims.SetPin(to.Regions)
		delete(claims.Attributes, mesh.ConsentAttribute) // it was given for this room
		key, secret := r.rooms.deps.Keys().SignerFor(claims.Project, claims.APIKey)
		jwt, err := s.mint(key, secret, claims, end, now)
		if err != nil {
			s.log.Error("no token for the other room", "err", err)
			out = refusedTask("the token for the other room cannot be signed")
			return
		}
		s.conn.SendRoomMoved(signal.RoomMoved{Room: to, Token: jwt, Participant: s.record.Clone()}, s.req.Client.Protocol)
		s.log.Info("participant sent to another room", "to", to.Name)
		s.place.free() // It has one in the other room.
		s.evict(signal.LeaveMigration, s.reconnectAction())
	})
	return out, here
}
