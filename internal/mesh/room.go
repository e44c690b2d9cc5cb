package mesh

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// MediaKind is audio or video.
type MediaKind uint8

// The media kinds.
const (
	Audio MediaKind = iota + 1
	Video
)

// SourceType is what a source captures. The values are stable, because they are sent between nodes.
type SourceType uint8

// The source types.
const (
	SourceUnknown SourceType = iota
	SourceCamera
	SourceMicrophone
	SourceScreenShare
	SourceScreenShareAudio
)

// ParticipantState is the progress of a participant's connection. The values are stable, because they are sent between nodes.
type ParticipantState uint8

// The participant states, in order.
const (
	StateJoining      ParticipantState = iota // signalling accepted
	StateJoined                               // JoinResponse sent
	StateActive                               // media connection up
	StateDisconnected                         // left
)

// Encryption is the end-to-end encryption of a source's payload. The mesh cannot decrypt it.
type Encryption uint8

// The end-to-end encryptions.
const (
	EncryptionNone Encryption = iota
	EncryptionGCM
	EncryptionCustom
)

// Encoding is a simulcast version of a source. Index 0 is the lowest.
type Encoding struct {
	RID     string // RFC 8851 restriction ID; empty when there is only one encoding
	Width   uint32 // pixels
	Height  uint32 // pixels
	Bitrate uint32 // bits per second, as announced
	SSRC    uint32 // as sent by the publisher; 0 until known
}

// HeaderExtension maps an ID to an RTP header extension on a publisher's connection (RFC 8285).
type HeaderExtension struct {
	ID  uint8
	URI string
}

// Source is a published camera, microphone or screen. Only the edge that its participant is attached to modifies it.
type Source struct {
	ID         SourceID
	ClientID   string // the client's own ID of it ("cid")
	Kind       MediaKind
	Type       SourceType
	Name       string
	Muted      bool
	Width      uint32 // pixels, of the highest encoding
	Height     uint32 // pixels, of the highest encoding
	MIMEType   string // RFC 4855 media type: "video/VP8", "audio/opus"
	ClockRate  uint32 // Hz
	FMTP       string // format parameters as negotiated with the publisher
	Encodings  []Encoding
	MID        string // of the publisher's m-line
	StreamName string // sources with the same name are synchronized; "camera" or chosen by the client
	Encryption Encryption
	Stereo     bool
	DisableDTX bool
	DisableRED bool
	Extensions []HeaderExtension // as negotiated with the publisher
	RED        uint8             // payload type of redundant audio (RFC 2198), or 0
	Backup     string            // media type of a second codec that the publisher can send; empty if none

	BackupPolicy BackupPolicy // who gets the second codec

	ForwardedFrom RoomName // the room whose participant publishes it; empty unless it is forwarded to this one
}

// BackupPolicy selects the subscribers that get a source in its second codec, once one of them needs it. The numbers are those of
// LiveKit's BackupCodecPolicy.
type BackupPolicy uint8

// Policies of a publisher.
const (
	PreferRegression BackupPolicy = iota // Regression in small rooms, otherwise Simulcast
	Simulcast                            // only subscribers that need it; the publisher sends both codecs
	Regression                           // all subscribers: the publisher sends one codec
)

// Backup is a source in its second codec, for subscribers that cannot decode the first. Clients see only the ID of the original
// source.
type Backup struct {
	Of     SourceID
	ForAll bool // replaces the first codec for all subscribers that can decode it
	Source
}

// Permission lists what a participant may do.
type Permission struct {
	CanSubscribe        bool
	CanPublish          bool
	CanPublishData      bool
	CanPublishSources   []SourceType // empty allows all types
	CanUpdateMetadata   bool         // its own name, metadata and attributes
	CanSubscribeMetrics bool
	Hidden              bool // not visible to others
	Recorder            bool
	Agent               bool
}

// MayPublish reports whether a source of type t may be published.
func (p Permission) MayPublish(t SourceType) bool {
	return p.CanPublish && (len(p.CanPublishSources) == 0 || slices.Contains(p.CanPublishSources, t))
}

// Participant is a participant of a room. Only the edge it is attached to (Node) modifies it, and Version only increases.
type Participant struct {
	ID               ParticipantID
	Identity         Identity
	Name             string
	Metadata         string
	Attributes       map[string]string
	Kind             string // "standard", "agent", "egress", "ingress", "sip"
	State            ParticipantState
	Permission       Permission
	JoinedAt         time.Time
	Version          uint32
	Node             NodeID
	FirstNode        NodeID // where the session began, if it has moved to another node since
	Region           Region
	ClientProtocol   int32   // data feature version supported by the client, sent to other clients
	Capabilities     []int32 // client capability numbers, sent to other clients
	Publisher        bool    // has published at least once
	Quality          Quality
	Sources          []Source
	DisconnectReason int32 // LiveKit DisconnectReason number, set with StateDisconnected
	DataTracks       []DataTrack
	DataWanted       []DataTrackID // data tracks it is subscribed to
	Backups          []Backup      // of its own sources, while other participants need them
	BackupsWanted    []SourceID    // sources that it cannot decode, but whose second codec it may be able to
	Profile          uint64        // hash of the values in its token for Name, Metadata and Attributes, set once these have changed; 0 before
	Token            TokenDate     // of the token that it joined with
	ForwardedTo      []RoomName    // further rooms that show it

	// Subscribers restricts who may subscribe to this participant's sources. Nil allows everyone.
	Subscribers *SubscriberACL
}

// Helper reports whether the participant only serves others in the room. Helpers take no seat and do not keep a room open. The
// definition is LiveKit's (ParticipantImpl.IsDependent): ingress participants and merely hidden ones are not helpers.
func (p *Participant) Helper() bool {
	return strings.EqualFold(p.Kind, "agent") || strings.EqualFold(p.Kind, "egress") || p.Permission.Agent || p.Permission.Recorder
}

// DataTrack is a published sequence of data frames, which are not retransmitted.
type DataTrack struct {
	ID         DataTrackID
	Handle     uint16 // the publisher's ID of the track, contained in each of its packets
	Name       string
	Encryption Encryption
	Format     []byte // description of the frames by the publisher; opaque
}

// Quality rates a participant's connection to its edge. If Level and Score are both 0, it is unknown.
type Quality struct {
	Level uint8   // 0 poor, 1 good, 2 excellent, 3 lost
	Score float32 // mean opinion score, 1 to 4.5; 0 if lost or unknown
}

// SubscriberACL lists who may subscribe to a participant's sources.
type SubscriberACL struct {
	Identities map[Identity][]SourceID // allowed identity → allowed sources; an empty list allows all
}

// Clone returns a deep copy that may be modified.
func (p Participant) Clone() Participant {
	p.Attributes = maps.Clone(p.Attributes)
	p.Capabilities = slices.Clone(p.Capabilities)
	p.Permission.CanPublishSources = slices.Clone(p.Permission.CanPublishSources)
	p.Sources = slices.Clone(p.Sources)
	p.DataTracks = slices.Clone(p.DataTracks)
	p.DataWanted = slices.Clone(p.DataWanted)
	p.ForwardedTo = slices.Clone(p.ForwardedTo)
	p.BackupsWanted = slices.Clone(p.BackupsWanted)
	p.Backups = slices.Clone(p.Backups)
	for i := range p.Backups {
		p.Backups[i].Encodings = slices.Clone(p.Backups[i].Encodings)
		p.Backups[i].Extensions = slices.Clone(p.Backups[i].Extensions)
	}
	for i := range p.Sources {
		p.Sources[i].Encodings = slices.Clone(p.Sources[i].Encodings)
		p.Sources[i].Extensions = slices.Clone(p.Sources[i].Extensions)
	}
	return p
}

// Source returns the source with the given ID.
func (p *Participant) Source(id SourceID) (*Source, bool) {
	for i := range p.Sources {
		if p.Sources[i].ID == id {
			return &p.Sources[i], true
		}
	}
	return nil, false
}

// Room holds the properties of a room. Only the owner modifies it, and Version only increases within an epoch.
type Room struct {
	Name             RoomName
	ID               RoomID
	Metadata         string
	CreatedAt        time.Time
	EmptyTimeout     time.Duration // time after which a room closes if nobody ever joined
	DepartureTimeout time.Duration // time after which a room closes when the last participant has left
	MaxParticipants  uint32        // 0 is no limit
	MinPlayoutDelay  time.Duration // minimum delay before clients show media …
	MaxPlayoutDelay  time.Duration // … and the maximum; 0 lets clients decide
	SyncStreams      bool          // a participant's microphone and camera are announced as one stream, which clients synchronize
	Ceilings         Ceilings      // for each of its participants
	Regions          Pin           // the regions to which it is confined; fixed when it opens
	Owner            NodeID        // empty while the room is open provisionally
	Epoch            uint64        // fencing token of the owner; 0 while provisional
	Version          uint64

	LimitedAt     time.Time // when MaxParticipants was set; it does not affect participants that joined earlier
	AskedMetadata uint64    // hash of the metadata it was created with: creating it again with the same metadata changes nothing
	Agents        string    // the agents that were sent for, and their jobs: see package internal/dispatch
}

// DataMessage is a message on a participant's data channel. Payload is opaque to the mesh. The receiving edge has added the sender
// to it.
type DataMessage struct {
	Sender       ParticipantID
	Reliable     bool
	Destinations []Identity // empty addresses everyone but the sender
	Metrics      bool       // only for participants with permission to subscribe to metrics
	Payload      []byte
}

// Voice is the loudness of a microphone.
type Voice struct {
	Source   SourceID
	Loudness uint8 // dB above silence
}

// GuestAttribute is the attribute of a participant who has chosen its identity. It tells two such guests apart. Only the participant's node sets it.
const GuestAttribute = "meridian.guest"

// DirectAttribute is set by a participant while it gets the other's media on a direct path.
const DirectAttribute = "meridian.direct"

// CodecsAttribute is set by a participant to the video codecs that it decodes well. Only other clients read it.
const CodecsAttribute = "meridian.codecs"

// UserAttribute is the attribute of a participant in a call that names its user. A client cannot change it.
const UserAttribute = "meridian.user"

// Ringing reports whether the participant is a device that has connected while its call rings. Its subscriptions are negotiated, so that it hears at once
// when it accepts, but it gets neither media nor data.
func (p *Participant) Ringing() bool {
	return p.Permission.Hidden && !p.Permission.CanSubscribe && p.Attributes[UserAttribute] != ""
}

// AttributesBytes returns the size that MaxAttributesBytes limits.
func AttributesBytes(attributes map[string]string) (n int) {
	for k, v := range attributes {
		n += len(k) + len(v)
	}
	return n
}
