package api

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// RoomEvent is an event of a room, for webhooks.
type RoomEvent struct {
	Name        string // as in LiveKit's webhooks: participant_joined
	Time        time.Time
	Room        RoomInfo
	Participant *mesh.Participant // nil in events of a room
	Source      *mesh.Source      // set in events of a source
	Absences    uint32            // how often the participant was taken for gone before
}

// Webhook returns the event as JSON of LiveKit's WebhookEvent, and its ID, which is the same each time the event is announced. As in LiveKit's server,
// events of a source only name the room and the participant.
func (e *RoomEvent) Webhook() (id string, body []byte, err error) {
	out := &livekit.WebhookEvent{Event: e.Name, CreatedAt: unix(e.Time), Room: roomProto(e.Room)}
	about := string(e.Room.ID) + " " + e.Name
	if e.Participant != nil {
		out.Participant = participantProto(e.Participant)
		about += " " + string(e.Participant.ID) + " " + string(e.Participant.Node) // who left a failed node may return on another with the same ID
	}
	if e.Source != nil {
		out.Room = &livekit.Room{Sid: string(e.Room.ID), Name: e.Room.Name.Local()}
		out.Participant = &livekit.ParticipantInfo{Sid: out.Participant.GetSid(), Identity: out.Participant.GetIdentity(), Name: out.Participant.GetName()}
		out.Track = trackProto(e.Source)
		about += " " + string(e.Source.ID)
	}
	if e.Absences > 0 {
		about += fmt.Sprint(" ", e.Absences)
	}
	out.Id = eventID(about)
	if body, err = protojson.Marshal(out); err != nil {
		return "", nil, fmt.Errorf("api: webhook event: %w", err)
	}
	return out.Id, body, nil
}

// eventID returns the ID of the event that a text describes.
func eventID(about string) string {
	sum := sha256.Sum256([]byte(about))
	return "EV_" + hex.EncodeToString(sum[:8])
}
