package signal

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// SessionDescription is one side of a negotiation (RFC 8829).
type SessionDescription struct {
	Type string // "offer" or "answer"
	SDP  string
	ID   uint32 // the same in an offer and its answer; 0: none
}

// Target is one of a client's peer connections. The numbers are those of the protocol.
type Target uint8

// The targets. With a single peer connection it is always TargetPublisher.
const (
	TargetPublisher Target = iota
	TargetSubscriber
)

// Quality is one of the sizes in which a video source is available, lowest first. The numbers are those of the protocol.
type Quality uint8

// The qualities.
const (
	QualityLow Quality = iota
	QualityMedium
	QualityHigh
	QualityOff
)

// AddTrack announces a source that the client is about to offer.
type AddTrack struct {
	ClientID  string        // the client's ID for the source ("cid"), which is also the track ID in the offer's msid
	SourceID  mesh.SourceID // set if the client adds a second codec to a source it already publishes
	Kind      mesh.MediaKind
	Type      mesh.SourceType
	Name      string
	Muted     bool
	Width     uint32          // pixels
	Height    uint32          // pixels
	Encodings []mesh.Encoding // lowest first; empty for audio
	Codecs    []AddTrackCodec // the preferred one first

	StreamName string // groups audio with video for synchronisation; never empty, by default "camera" or "screen_share"
	Encryption mesh.Encryption
	Stereo     bool
	DisableDTX bool
	DisableRED bool

	AudioFeatures []int32 // AudioTrackFeature numbers of the protocol
	BackupPolicy  mesh.BackupPolicy
}

// AddTrackCodec is one codec a source will be published with.
type AddTrackCodec struct {
	Codec     string // lower case, without the kind: "vp8"
	ClientID  string // the client's ID for this version of the source; empty for a backup codec that is not published yet
	Encodings []mesh.Encoding
	Mode      int32 // VideoLayer.Mode number of the protocol
}

// Source returns the announced source as the room stores it, with the given ID. The caller adds what is known only after negotiation: clock
// rate, parameters, extensions, MID and SSRCs.
func (a *AddTrack) Source(id mesh.SourceID) mesh.Source {
	s := mesh.Source{
		ID: id, ClientID: a.ClientID, Kind: a.Kind, Type: a.Type, Name: a.Name, Muted: a.Muted,
		Width: a.Width, Height: a.Height, StreamName: a.StreamName, Encryption: a.Encryption,
		Stereo: a.Stereo, DisableDTX: a.DisableDTX, DisableRED: a.DisableRED,
		Encodings: append([]mesh.Encoding(nil), a.Encodings...),
	}
	if len(a.Codecs) > 0 {
		s.MIMEType = mimeType(a.Kind, a.Codecs[0].Codec)
		if second := a.Codecs[min(1, len(a.Codecs)-1)].Codec; second != a.Codecs[0].Codec {
			s.Backup, s.BackupPolicy = mimeType(a.Kind, second), a.BackupPolicy
		}
	}
	return s
}

// Subscription subscribes to sources, or unsubscribes from them.
type Subscription struct {
	Sources   []mesh.SourceID
	Subscribe bool
}

// TrackSettings is a client's choice how to receive sources.
type TrackSettings struct {
	Sources  []mesh.SourceID
	Disabled bool    // pause the sources
	Quality  Quality // used only if Width and Height are 0
	Width    uint32  // pixels
	Height   uint32  // pixels
	FPS      uint32  // frames per second; 0: no preference
	Priority uint32  // 1 is the highest; 0: no preference
}

// SubscriptionPermission lists the participants that may subscribe to the client's sources.
type SubscriptionPermission struct {
	All    bool // everyone may; Grants is ignored
	Grants []SubscriptionGrant
}

// SubscriptionGrant allows one participant, named by Participant or by Identity.
type SubscriptionGrant struct {
	Participant mesh.ParticipantID
	Identity    mesh.Identity
	AllSources  bool
	Sources     []mesh.SourceID // used if AllSources is false
}

// ACL returns the permission as the room stores it: nil if everyone is allowed. identityOf finds the identity of participants named by ID
// only; unknown participants are allowed nothing.
func (p *SubscriptionPermission) ACL(identityOf func(mesh.ParticipantID) (mesh.Identity, bool)) *mesh.SubscriberACL {
	if p.All {
		return nil
	}
	acl := &mesh.SubscriberACL{Identities: make(map[mesh.Identity][]mesh.SourceID)}
	everything := make(map[mesh.Identity]bool)
	for _, g := range p.Grants {
		identity, ok := g.Identity, g.Identity != ""
		if !ok {
			identity, ok = identityOf(g.Participant)
		}
		if !ok || everything[identity] || (!g.AllSources && len(g.Sources) == 0) {
			continue // in the ACL an empty list would allow everything
		}
		if g.AllSources {
			everything[identity] = true
			acl.Identities[identity] = nil
			continue
		}
		acl.Identities[identity] = append(acl.Identities[identity], g.Sources...)
	}
	return acl
}

// UpdateMetadata changes the client's own name, metadata and attributes. The values are within the limits of package mesh; other requests
// are refused before they reach the Session.
type UpdateMetadata struct {
	Name       string            // empty: no change
	Metadata   string            // empty: no change
	Attributes map[string]string // an empty value deletes the attribute
	RequestID  uint32
}

// UpdateAudioTrack announces changed features of an audio source.
type UpdateAudioTrack struct {
	Source   mesh.SourceID
	Features []int32 // AudioTrackFeature numbers of the protocol
	Stereo   bool
	NoDTX    bool
}

// UpdateVideoTrack announces the new size of a video source.
type UpdateVideoTrack struct {
	Source mesh.SourceID
	Width  uint32 // pixels
	Height uint32 // pixels
}

// SyncState is the state of a resuming client, as the client knows it.
type SyncState struct {
	// Offer and Answer are the latest descriptions: of the subscriber's peer connection if there are two, else of the client's offer.
	Offer         *SessionDescription
	Answer        *SessionDescription
	Subscription  Subscription // exceptions from the default: Subscribe is false if the client subscribes automatically
	Published     []PublishedSource
	DataChannels  []DataChannel
	Disabled      []mesh.SourceID
	ReceiveStates []DataReceiveState
}

// PublishedSource pairs the client's ID of a source with the server's.
type PublishedSource struct {
	ClientID string
	ID       mesh.SourceID
}

// DataChannel is an open channel of a client.
type DataChannel struct {
	Label  string
	ID     uint32
	Target Target
}

// DataReceiveState is the latest reliable data message that a client has received from a sender.
type DataReceiveState struct {
	Sender       mesh.ParticipantID
	LastSequence uint32
}

// ScenarioKind is the kind of an event to simulate for a test client.
type ScenarioKind uint8

// The scenarios.
const (
	SimulateSpeakerUpdate ScenarioKind = iota + 1 // Value seconds of speaker activity
	SimulateNodeFailure
	SimulateMigration
	SimulateServerLeave
	SimulateCandidateProtocol   // Value: 0 UDP, 1 TCP, 2 TLS
	SimulateSubscriberBandwidth // Value bits per second; 0 lifts the limit
	SimulateDisconnectOnResume
	SimulateDisconnectOnResumeSilent // before the server's first message
	SimulateLeaveFullReconnect
)

// Scenario is a test client's request to simulate an event. The Session decides whether to do it.
type Scenario struct {
	Kind  ScenarioKind
	Value int64
}
