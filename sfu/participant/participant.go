package participant

import (
	"context"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Rooms are the rooms of a mesh, as one node lets participants into them.
type Rooms interface {
	// Enter adds a participant to a room, and replaces one with the same identity. The Seat is a Member. Enter fails if the node is
	// overloaded, draining, full or outside the room's regions, if the project is at a limit, or if the room is full or may not be opened.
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

	Protocol   string     // shown as the SDK in its timeline: "rtmp"
	RemoteAddr netip.Addr // for the limit on joins from one address; may be invalid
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

// DataReceiver is a Participant that gets data messages.
type DataReceiver interface {
	// DataReceived passes a message for it or for everybody. The payload is an encoded livekit.DataPacket, and must not be modified.
	DataReceived(mesh.DataMessage)
}

// RosterWatcher is a Participant that follows who is in the room.
type RosterWatcher interface {
	// RosterChanged passes the records that a client would get, which must not be modified: first those of all visible others, then each
	// changed one, its own included. Who has left has mesh.StateDisconnected.
	RosterChanged([]mesh.Participant)
}

// Seat is a participant's place in a room. It is safe for concurrent use, and does nothing after the participant has left.
type Seat interface {
	// Publish adds a source, which gets a new ID. It fails without the permission, and beyond the limit of sources.
	// The caller describes and meters its packets, unless it uses PublishTrack.
	Publish(source mesh.Source, feedback rtpstream.Feedback) (*rtpstream.Source, error)
	// Now returns the time for Packet.Arrival.
	Now() time.Duration
	Mute(id mesh.SourceID, muted bool)
	Unpublish(mesh.SourceID)
	// Subscribe asks for sources, or gives them up. It overrides Request.AutoSubscribe.
	Subscribe(sources []mesh.SourceID, want bool)
	Leave()
}

// Member is all that a participant can do in its room. It extends Seat, whose set of methods is part of the released API.
type Member interface {
	Seat
	// SendData sends an encoded livekit.DataPacket, and needs CanPublishData. Above the limit on the data rate a lossy message fails, and a
	// reliable one waits, as it does for slow recipients.
	SendData(reliable bool, packet []byte) error
	// SetAttributes merges attributes into the participant's, and needs CanUpdateMetadata. An empty value deletes one.
	SetAttributes(map[string]string) error
	// Meter adds bytes of media from and to the participant to its project's usage. It takes no lock, so an rtpstream.Sink may call it.
	Meter(in, out uint64)
	// Look returns the scene to a Recorder, and an empty one to others. The media of the wanted sources flows to this node until a later
	// call no longer wants it. want runs in the room's goroutine.
	Look(want func(*mesh.Participant, *mesh.Source) bool) Scene
}

// Limited is a Member that has to keep to a bitrate ceiling by itself. The node enforces those of WebRTC clients.
type Limited interface {
	// Ceiling returns the lowest publisher ceiling of its project, its room and its attributes in kbit/s, or 0 without one.
	Ceiling() uint32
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
