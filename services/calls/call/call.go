package call

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// MaxUsers is the number of users that a call can have, the caller included.
const MaxUsers = 100

// MaxMetadata is the size of a call's metadata in bytes. It is in every version that nodes exchange.
const MaxMetadata = 2048

// State is the state of a call or of an invitation.
type State string

// A call is Ringing, Active or Ended. An invitation is Ringing, or in one of the other states.
const (
	Ringing   State = "ringing"
	Active    State = "active"
	Ended     State = "ended"
	Waiting   State = "waiting" // came by a link, and waits for a host
	Accepted  State = "accepted"
	Declined  State = "declined"
	Missed    State = "missed"
	Busy      State = "busy"
	Cancelled State = "cancelled"
)

// Outcome says how a call ended. Without an answer it is the state of the invitations: missed, declined, busy or cancelled.
type Outcome string

// The outcomes besides those of invitations.
const (
	Completed Outcome = "completed"
	Failed    Outcome = "failed"
	Merged    Outcome = "merged" // two users called each other at once, and the other call stayed
)

// Outcomes lists the outcomes that history keeps.
var Outcomes = []Outcome{Completed, Failed, Outcome(Missed), Outcome(Declined), Outcome(Busy), Outcome(Cancelled)}

// Cause is the reason of a failure.
type Cause string

// The causes.
const (
	NotConnected   Cause = "not_connected"   // a user accepted, but their media never connected
	ConnectionLost Cause = "connection_lost" // a user vanished from the room without hanging up
	NodesLost      Cause = "nodes_lost"      // all nodes that knew the call stopped
	Suspended      Cause = "suspended"       // its project was suspended or deleted
	LimitReached   Cause = "limit_reached"   // a user's join was refused with status 429
	JoinRefused    Cause = "join_refused"    // a user's join was refused for another reason
	NodeFailed     Cause = "node_failed"     // a user's node failed, and the user reached no other
)

// Call is a room with invited users. Its JSON is that of the database and between nodes, and after ForUser or ForBackend that of the API: fields
// may be added, but not changed.
type Call struct {
	ID     string `json:"id"` // a UUID of version 7, so IDs sort by time
	State  State  `json:"state"`
	Room   string `json:"room"`
	From   string `json:"from"`
	Video  bool   `json:"video"`
	Direct bool   `json:"direct"` // two users may send media to each other without the mesh
	Region string `json:"region"` // where it was started

	// Invitations has one for each user. The caller's is the last.
	Invitations []Invitation `json:"invitations"`

	StartedAt  time.Time `json:"started_at"`
	AnsweredAt time.Time `json:"answered_at,omitzero"`
	EndedAt    time.Time `json:"ended_at,omitzero"`
	ChangedAt  time.Time `json:"changed_at"`
	Outcome    Outcome   `json:"outcome,omitempty"`
	Cause      Cause     `json:"cause,omitempty"`
	HungUp     bool      `json:"hung_up,omitempty"` // failed, but ended by a user and not by a timeout
	Version    uint32    `json:"version"`           // grows with every change

	Key        Key         `json:"key,omitzero"`
	SealedKeys []SealedKey `json:"sealed_keys,omitempty"` // one for each user who is in the call, or none; replaced, never changed
	Askers     []Asker     `json:"askers,omitempty"`      // only while the call rings; replaced, never changed
	Outsiders  []Outsider  `json:"outsiders,omitempty"`   // replaced, never changed

	Metadata   string `json:"metadata,omitempty"`    // of the application; at most MaxMetadata bytes
	MetadataBy string `json:"metadata_by,omitempty"` // "backend" or "user": whose token has set it

	Meeting bool   `json:"meeting,omitempty"` // has or had a link, so it goes on while a user is alone in it
	Title   string `json:"title,omitempty"`
	Link    string `json:"link,omitempty"` // the ID of the link with which it was started
	Locked  bool   `json:"locked,omitempty"`

	Links []string `json:"links,omitempty"` // the IDs of those that lead into it; replaced, never changed
	Quiet uint32   `json:"quiet,omitempty"` // So many of the latest versions have changed only what hosts see.

	RegionShown bool        `json:"region_shown,omitempty"` // at the start, the caller showed their presence to all who were invited
	Requests    []RequestID `json:"requests,omitempty"`     // that have changed the call; replaced, never changed
}

// Invitation is one user's part in a call.
type Invitation struct {
	User  string `json:"user"` // empty once the user is erased
	Name  string `json:"name,omitempty"`
	State State  `json:"state"`
	By    string `json:"invited_by,omitempty"` // empty for the caller
	Round uint32 `json:"round,omitempty"`      // how often somebody was invited to this place, has asked for it, or has come back

	RangAt     time.Time `json:"rang_at,omitzero"`
	RingsUntil time.Time `json:"rings_until,omitzero"`
	DecidedAt  time.Time `json:"decided_at,omitzero"` // when it stopped ringing
	LeftAt     time.Time `json:"left_at,omitzero"`
	EarlierS   uint32    `json:"earlier_s,omitempty"` // seconds in the call in earlier rounds

	PublicKey string `json:"public_key,omitempty"` // of the user's device, until the user leaves

	Device   string `json:"device_tag,omitempty"` // Call.Tag of the device that accepted, if it named itself
	Leg      string `json:"leg,omitempty"`        // the ID of that device's Leg, until the call ends
	Identity string `json:"identity,omitempty"`   // of the user's participant in the room, once accepted
	Dropped  bool   `json:"dropped,omitempty"`    // has left without hanging up, and may come back; only until the call ends

	Link    string    `json:"link,omitempty"` // the ID of the link by which the user has asked to come in
	AskedAt time.Time `json:"asked_at,omitzero"`

	Host         bool      `json:"host,omitempty"`
	Owner        bool      `json:"owner,omitempty"`      // of the link with which the call was started
	Guest        bool      `json:"guest,omitempty"`      // is not signed in, and exists only in this call
	Removed      bool      `json:"removed,omitempty"`    // was put out, or not let in
	Barred       bool      `json:"barred,omitempty"`     // A host has removed this very user, who cannot ask again.
	KeptMuted    bool      `json:"kept_muted,omitempty"` // also holds after the user has left and returned
	HandRaisedAt time.Time `json:"hand_raised_at,omitzero"`
}

// In reports whether the user has accepted and not left.
func (i *Invitation) In() bool { return i.State == Accepted && i.LeftAt.IsZero() }

const roomPrefix = "call-"

// OfRoom returns the ID of the call that a room would belong to.
func OfRoom(room string) (id string, ok bool) { return strings.CutPrefix(room, roomPrefix) }

// Of returns a user's invitation, or nil.
func (c *Call) Of(user string) *Invitation {
	for i := range c.Invitations {
		if user != "" && c.Invitations[i].User == user {
			return &c.Invitations[i]
		}
	}
	return nil
}

// Clone returns a copy that may be changed.
func (c *Call) Clone() Call {
	d := *c
	d.Invitations = slices.Clone(c.Invitations)
	return d
}

// Tag stands for a device in this call. It differs from call to call, so other users cannot recognise the device.
func (c *Call) Tag(device string) string {
	if device == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(c.ID + device))
	return hex.EncodeToString(sum[:6])
}

// PreparedIdentity is the identity of a device that connects while it rings. Several devices of a user may, and a room has each identity once.
func (c *Call) PreparedIdentity(user, device string) string {
	return mesh.DevicePrefix(user) + c.Tag(device)
}

// Callee returns the other user of a call between two that still rings.
func (c *Call) Callee() (string, bool) {
	if c.State != Ringing || len(c.Invitations) != 2 {
		return "", false
	}
	return c.Invitations[0].User, true
}

// Record is a call with the node that decides its changes.
type Record struct {
	Call
	Node  string `json:"node"`
	Epoch uint32 `json:"epoch,omitempty"` // grows when another node takes the call over
}

// Revision orders the records of one call.
func (r *Record) Revision() int64 { return int64(r.Epoch)<<32 | int64(r.Version) }

// Replaces reports whether r is newer than old. Of two nodes that took a call over at once, the one with the greater name wins.
func (r *Record) Replaces(old *Record) bool {
	if r.Epoch == old.Epoch && r.Node != old.Node {
		return r.Node > old.Node
	}
	return r.Revision() > old.Revision()
}
