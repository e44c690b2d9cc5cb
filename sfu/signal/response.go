package signal

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// LeaveReason is the reason for a participant's departure. The numbers are those of the protocol's DisconnectReason, as in
// mesh.Participant.
type LeaveReason int32

// The reasons in use.
const (
	LeaveUnknown            LeaveReason = 0
	LeaveClientInitiated    LeaveReason = 1
	LeaveDuplicateIdentity  LeaveReason = 2
	LeaveServerShutdown     LeaveReason = 3
	LeaveParticipantRemoved LeaveReason = 4
	LeaveRoomDeleted        LeaveReason = 5
	LeaveStateMismatch      LeaveReason = 6
	LeaveJoinFailure        LeaveReason = 7
	LeaveMigration          LeaveReason = 8
	LeaveSignalClose        LeaveReason = 9
	LeaveRoomClosed         LeaveReason = 10
	LeaveConnectionTimeout  LeaveReason = 14
	LeaveMediaFailure       LeaveReason = 15
)

// LeaveAction tells a client what to do after a leave message. The numbers are those of the protocol.
type LeaveAction uint8

// The actions.
const (
	ActionDisconnect LeaveAction = iota // stay disconnected
	ActionResume                        // resume over a new connection, as the same participant
	ActionReconnect                     // join again
)

// Codec is a codec clients may publish.
type Codec struct {
	MIMEType string // "video/VP8"
	FMTP     string // format parameters; usually empty
}

// ICEServer is a STUN or TURN server for the client.
type ICEServer struct {
	URLs       []string
	Username   string
	Credential string
}

// RoomCounts holds the numbers that change with every join.
type RoomCounts struct {
	Participants uint32
	Publishers   uint32
	Recording    bool
}

// JoinResponse is the first message to a client that joined. Values that are the same for all clients (version, codecs, ping times) are added
// from Config.
type JoinResponse struct {
	Room              mesh.Room
	Counts            RoomCounts
	Participant       mesh.Participant
	Others            []mesh.Participant // the visible participants except this one
	Roster            *Roster            // takes the place of Others, unless it is nil
	SubscriberPrimary bool               // the client connects its subscriber's peer connection first; needs two peer connections and CanSubscribe
	Patient           bool               // the client waits Config.PatientPingTimeout for answers to its pings, and so needs fewer pongs
	FastPublish       bool               // the client may negotiate before it publishes its first source
	ICEServers        []ICEServer
	ForceRelay        bool
	SIFTrailer        []byte // marks server-injected frames in end-to-end encrypted sources; random for each room
}

// ReconnectResponse is the first message to a client that resumed.
type ReconnectResponse struct {
	ICEServers          []ICEServer
	ForceRelay          bool
	LastMessageSequence uint32 // of the last reliable data message received from the client
}

// Speaker is the speaking state of a participant.
type Speaker struct {
	Participant mesh.ParticipantID
	Level       float32 // 0 to 1, 1 is loudest
	Active      bool
}

// ConnectionLevel rates a connection. The numbers are those of the protocol.
type ConnectionLevel uint8

// The levels.
const (
	ConnectionPoor ConnectionLevel = iota
	ConnectionGood
	ConnectionExcellent
	ConnectionLost
)

// ConnectionQuality is the rating of a participant's connection, for display by clients.
type ConnectionQuality struct {
	Participant mesh.ParticipantID
	Level       ConnectionLevel
	Score       float32 // mean opinion score, 1 to 5
}

// StreamState tells a subscriber whether a source is paused.
type StreamState struct {
	Participant mesh.ParticipantID
	Source      mesh.SourceID
	Paused      bool
}

// SubscribedCodec lists the qualities of a codec that have subscribers.
type SubscribedCodec struct {
	Codec   string  // lower case, without the kind: "vp8"
	Enabled [3]bool // by Quality: low, medium, high
}

// SubscribedAudioCodec says whether a codec of an audio source has subscribers.
type SubscribedAudioCodec struct {
	Codec   string // media type
	Enabled bool
}

// SubscriptionError is the reason why a subscriber gets no media. The numbers are those of the protocol.
type SubscriptionError uint8

// The errors.
const (
	SubscriptionUnknown SubscriptionError = iota
	SubscriptionCodecUnsupported
	SubscriptionSourceNotFound
)

// RequestReason is the outcome of a request. The numbers are those of the protocol.
type RequestReason uint8

// The outcomes.
const (
	RequestOK RequestReason = iota
	RequestNotFound
	RequestNotAllowed
	RequestLimitExceeded
	RequestQueued
	RequestUnsupportedType
	RequestFailed
	RequestInvalidHandle
	RequestInvalidName
	RequestDuplicateHandle
	RequestDuplicateName
)

// MuteRequest is a client's request to mute a source, repeated in a RequestResponse.
type MuteRequest struct {
	Source mesh.SourceID
	Muted  bool
}

// RequestResponse answers a request. At most one of the pointers is set. It repeats the request, by which some clients find the pending
// call.
type RequestResponse struct {
	RequestID uint32 // 0 if the request had none
	Reason    RequestReason
	Message   string

	AddTrack         *AddTrack
	Mute             *MuteRequest
	UpdateMetadata   *UpdateMetadata
	UpdateAudioTrack *UpdateAudioTrack
	UpdateVideoTrack *UpdateVideoTrack
}
