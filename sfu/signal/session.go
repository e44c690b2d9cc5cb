package signal

import (
	"context"
	"net/http"
	"net/netip"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Joiner admits clients to rooms. Package node implements it. Its methods are called concurrently.
type Joiner interface {
	// Join admits a participant. It is called before the WebSocket upgrade. A *RefusedError becomes the HTTP response; any other error
	// becomes status 500, and its text is only logged. ctx ends with the request, or after Config.JoinTimeout. If the upgrade fails later,
	// the only call to the Session is Closed.
	Join(ctx context.Context, req JoinRequest) (Session, error)
	// Check runs the checks of Join without admitting the participant.
	Check(ctx context.Context, req JoinRequest) error
}

// Tester is a Joiner that also lets clients test their connection. If the server's Joiner is not a Tester, such tests are refused.
type Tester interface {
	// Try answers the offer of a client that tests whether its media reaches this node. The peer connection belongs to no room and ends
	// with ctx.
	Try(ctx context.Context, offer string, t ConnectionTest) error
}

// Session receives the signalling of one participant. All methods are called from one goroutine, in the order of the client's messages. They
// must not block for long, because no further message is read meanwhile.
type Session interface {
	// Attach is called first, right after the upgrade. The session's first message through c must be a JoinResponse, a ReconnectResponse or
	// a leave.
	Attach(c *Conn)

	Offer(SessionDescription)
	Answer(SessionDescription)
	// Trickle passes an ICE candidate as the JSON of an RTCIceCandidateInit. final means that no more will follow for this target; candidate
	// may be empty then.
	Trickle(target Target, candidate string, final bool)
	AddTrack(AddTrack)
	Mute(source mesh.SourceID, muted bool)
	Subscription(Subscription)
	TrackSettings(TrackSettings)
	SubscriptionPermission(SubscriptionPermission)
	UpdateMetadata(UpdateMetadata)
	UpdateAudioTrack(UpdateAudioTrack)
	UpdateVideoTrack(UpdateVideoTrack)
	SyncState(SyncState)
	PublishData(PublishData)
	UnpublishData(handle uint32)
	DataSubscription([]DataSubscription)
	Simulate(Scenario)
	// Leave means that the client leaves on purpose. This package answers it and closes the connection afterwards.
	Leave(LeaveReason)

	// Closed is called exactly once, as the last method, when the connection has ended. err is nil if the client left or the session closed
	// the connection. Otherwise the connection was lost, and the client may resume.
	Closed(err error)
}

// RefusedError is returned by a Joiner to refuse a client.
type RefusedError struct {
	Status int    // HTTP status
	Text   string // plain text for the client
}

// Error implements error.
func (e *RefusedError) Error() string { return e.Text }

// Refusals whose texts clients know.
var (
	ErrNoSuchRoom = &RefusedError{http.StatusNotFound, "requested room does not exist"}
	ErrDraining   = &RefusedError{http.StatusServiceUnavailable, "node is draining"}
	// ErrRoomFull has a status with which livekit-client shows the text to its user; see withVisibleText.
	ErrRoomFull = &RefusedError{http.StatusForbidden, "the room is full"}
)

// ReconnectSignalLost is the ReconnectReason of a client that lost only its signalling connection, as far as it knows.
const ReconnectSignalLost = 1

// JoinRequest is a client's request to join a room. It was checked: the token allows joining Room, the protocol version is supported, and
// names and metadata are within their limits.
type JoinRequest struct {
	Claims     *token.Claims // not nil
	Room       mesh.RoomName
	Identity   mesh.Identity
	Permission mesh.Permission // Claims.Permission, or less for a client that only publishes or only watches
	Denied     mesh.Denial     // taken from Claims and Permission by Deny
	RemoteAddr netip.Addr      // the client's address from Config.ClientAddr; may be invalid
	RoomConfig mesh.Room       // settings for the room in case this join opens it; the node sets defaults for zero fields
	// RoomMustExist is set by the node for a join that may not open its room.
	RoomMustExist bool
	// Reservation is set by the node for a join that it counts among its participants already; 0: none.
	Reservation uint64

	SinglePC bool // one peer connection for both directions; the client always sends the offer
	Client   ClientInfo

	AutoSubscribe        bool
	AdaptiveStream       bool
	SubscriberAllowPause *bool // nil: the node decides
	AutoSubscribeData    *bool // nil: the node decides
	DisableICELite       bool

	Reconnect       bool               // the client resumes the session of ParticipantID
	ReconnectReason int32              // number from the protocol
	ParticipantID   mesh.ParticipantID // set if Reconnect is

	// Metadata and Attributes are the participant's initial profile: the token's values, overlaid by the client's if the token lets it
	// update its own.
	Metadata   string
	Attributes map[string]string

	// AddTracks and Offer were part of the request. They are here for information only: the Session receives them by AddTrack and Offer right
	// after Attach.
	AddTracks []AddTrack
	Offer     *SessionDescription
	SyncState *SyncState // for information only; clients send it again as a message
}

// ClientInfo holds a client's statements about itself. Strings have at most maxClientInfoBytes and are otherwise unchecked.
type ClientInfo struct {
	SDK            string // "js", "swift", "go", …; empty when unknown
	Version        string
	Protocol       int
	OS             string
	OSVersion      string
	DeviceModel    string
	Browser        string
	BrowserVersion string
	Network        string
	ClientProtocol int32   // version of the data features
	Capabilities   []int32 // numbers from the protocol
}

// RefuseWithLeave returns a Session that tells the client to leave as soon as it is attached, and closes the connection. Use it for a resume
// of an unknown session: LeaveStateMismatch with ActionReconnect makes the client join again.
func RefuseWithLeave(reason LeaveReason, action LeaveAction) Session {
	return &leavingSession{reason: reason, action: action}
}

// ResumeAndDisconnect returns a Session that accepts a resume, and then tells the client to disconnect. livekit-client takes a leave message that
// comes first for a failed attempt, whatever its action, and joins again.
func ResumeAndDisconnect(reason LeaveReason) Session {
	return &leavingSession{resumes: true, reason: reason, action: ActionDisconnect}
}

type leavingSession struct {
	noopSession
	resumes bool
	reason  LeaveReason
	action  LeaveAction
}

func (l *leavingSession) Attach(c *Conn) {
	if l.resumes {
		c.SendReconnect(ReconnectResponse{})
	}
	c.SendLeave(l.reason, l.action)
	c.Close(CloseNormal, "")
}

// noopSession is a Session that ignores everything.
type noopSession struct{}

var _ Session = (*leavingSession)(nil)

func (noopSession) Attach(*Conn)                                  {}
func (noopSession) Offer(SessionDescription)                      {}
func (noopSession) Answer(SessionDescription)                     {}
func (noopSession) Trickle(Target, string, bool)                  {}
func (noopSession) AddTrack(AddTrack)                             {}
func (noopSession) Mute(mesh.SourceID, bool)                      {}
func (noopSession) Subscription(Subscription)                     {}
func (noopSession) TrackSettings(TrackSettings)                   {}
func (noopSession) SubscriptionPermission(SubscriptionPermission) {}
func (noopSession) UpdateMetadata(UpdateMetadata)                 {}
func (noopSession) UpdateAudioTrack(UpdateAudioTrack)             {}
func (noopSession) UpdateVideoTrack(UpdateVideoTrack)             {}
func (noopSession) SyncState(SyncState)                           {}
func (noopSession) PublishData(PublishData)                       {}
func (noopSession) UnpublishData(uint32)                          {}
func (noopSession) DataSubscription([]DataSubscription)           {}
func (noopSession) Simulate(Scenario)                             {}
func (noopSession) Leave(LeaveReason)                             {}
func (noopSession) Closed(error)                                  {}
