package participant

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Rooms are the rooms of a mesh, as one node lets participants into them.
type Rooms interface {
	// Enter adds a participant to a room, and replaces one with the same identity. It fails if the node drains or is full, or if the room
	// is full or may not be opened.
	Enter(ctx context.Context, req Request, p Participant) (Seat, error)
}

// Request says who enters which room.
type Request struct {
	Room           mesh.RoomName
	Identity       mesh.Identity
	Kind           string // as in an access token: "sip", "ingress"; empty: "standard"
	Name, Metadata string
	Attributes     map[string]string
	Permission     mesh.Permission
	AutoSubscribe  bool // subscribes to all sources that it may receive
}

// Participant gets the events of its room.
type Participant interface {
	// Subscribed passes the media of a source. A later call for the same source replaces the media, as when its publisher changes its node.
	Subscribed(publisher mesh.ParticipantID, source mesh.Source, media *rtpstream.Source)
	// Unsubscribed takes the media back: the participant closes its rtpstream.Subscription.
	Unsubscribed(mesh.SourceID)
	// Muted reports that the server API mutes or unmutes one of its sources. The room stops the packets.
	Muted(id mesh.SourceID, muted bool)
	// Changed reports that the server API has changed its record, which it must not keep. It may no longer publish the ended sources.
	Changed(record *mesh.Participant, ended []mesh.SourceID)
	// Recorded reports that the room is recorded. The participant is left out of the recording, and asked again, until it returns true.
	Recorded(mesh.ConsentPolicy) (told bool)
	// Draining is called every second while the node drains and another one can take the participant, which should leave before the deadline.
	Draining(deadline time.Time)
	// Left is the last call, after Unsubscribed for all sources. Its own sources end. The reason is a number of LiveKit's DisconnectReason.
	Left(reason int32)
}

// Seat is a participant's place in a room. It is safe for concurrent use, and does nothing after the participant has left.
type Seat interface {
	// Publish adds a source, which gets a new ID. It fails without the permission, and beyond the limit of sources.
	Publish(source mesh.Source, feedback rtpstream.Feedback) (*rtpstream.Source, error)
	// Now returns the time for Packet.Arrival.
	Now() time.Duration
	Mute(id mesh.SourceID, muted bool)
	Unpublish(mesh.SourceID)
	// Subscribe asks for sources, or gives them up. It overrides Request.AutoSubscribe.
	Subscribe(sources []mesh.SourceID, want bool)
	Leave()
}

// Passive is a Participant that ignores all events, and so is never recorded.
type Passive struct{}

// Subscribed implements Participant.
func (Passive) Subscribed(mesh.ParticipantID, mesh.Source, *rtpstream.Source) {}

// Unsubscribed implements Participant.
func (Passive) Unsubscribed(mesh.SourceID) {}

// Muted implements Participant.
func (Passive) Muted(mesh.SourceID, bool) {}

// Changed implements Participant.
func (Passive) Changed(*mesh.Participant, []mesh.SourceID) {}

// Recorded implements Participant.
func (Passive) Recorded(mesh.ConsentPolicy) bool { return false }

// Draining implements Participant.
func (Passive) Draining(time.Time) {}

// Left implements Participant.
func (Passive) Left(int32) {}
