package api

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// RedactWebhook returns the body of an event without the users who are erased, or nil if it has none. The IDs by which
// a receiver pairs events stay.
func RedactWebhook(body []byte, erased func(user string) bool) []byte {
	var e livekit.WebhookEvent
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, &e) != nil {
		return nil
	}
	// owns reports whether an identity in a room is that of an erased user. In a call it may have a suffix.
	owns := func(room, identity string) bool {
		if _, inCall := call.OfRoom(room); inCall {
			if user, _, found := strings.CutLast(identity, "#"); found && erased(user) {
				return true
			}
		}
		return identity != "" && erased(identity)
	}
	p, in, out := e.GetParticipant(), e.GetIngressInfo(), e.GetEgressInfo()
	user := p.GetAttributes()[mesh.UserAttribute]
	switch {
	case owns(e.GetRoom().GetName(), p.GetIdentity()), user != "" && erased(user):
		p.Identity, p.Name, p.Metadata, p.Attributes = "", "", "", nil
	case owns(in.GetRoomName(), in.GetParticipantIdentity()):
		in.ParticipantIdentity, in.ParticipantName, in.ParticipantMetadata = "", "", ""
	case owns(out.GetRoomName(), out.GetParticipant().GetIdentity()),
		owns(out.GetRoomName(), out.GetEgress().GetMedia().GetParticipantVideo().GetIdentity()):
		e.EgressInfo = &livekit.EgressInfo{ // The names of its files have the identity too.
			EgressId: out.GetEgressId(), RoomId: out.GetRoomId(), RoomName: out.GetRoomName(), Status: out.GetStatus(),
			StartedAt: out.GetStartedAt(), EndedAt: out.GetEndedAt(), UpdatedAt: out.GetUpdatedAt(),
		}
	case strings.HasPrefix(e.GetEvent(), "call_") && redactCall(e.GetRoom(), erased):
	default:
		return nil
	}
	body, _ = protojson.Marshal(&e) // It has just been decoded.
	return body
}

// redactCall erases users from the call in the room of a CallEvent, and reports whether there were any.
func redactCall(room *livekit.Room, erased func(user string) bool) (changed bool) {
	var c call.Call
	if json.Unmarshal([]byte(room.GetMetadata()), &c) != nil {
		return false
	}
	for _, i := range slices.Clone(c.Invitations) {
		if i.User != "" && erased(i.User) {
			c.Erase(i.User)
			changed = true
		}
	}
	text, _ := json.Marshal(&c) // plain data
	room.Metadata = string(text)
	return changed
}
