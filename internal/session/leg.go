package session

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Who describes a session. All its legs have the same.
type Who struct {
	Session  mesh.ParticipantID `json:"session"`
	Room     mesh.RoomName      `json:"room"`
	Identity mesh.Identity      `json:"identity"`
	Name     string             `json:"name,omitempty"`
	User     string             `json:"user,omitempty"` // set if the token names a user
	Call     string             `json:"call,omitempty"` // set if the room is that of a call
	Kind     string             `json:"kind"`           // "standard", "agent", "ingress" and so on
	Client   Client             `json:"client"`
}

// Client is what a client says of itself. Each field may be empty.
type Client struct {
	SDK     string `json:"sdk,omitempty"`
	Version string `json:"version,omitempty"` // of the SDK
	OS      string `json:"os,omitempty"`
	Browser string `json:"browser,omitempty"`
	Network string `json:"network,omitempty"` // such as "wifi" or "cellular"
}

// Leg is the stay of a session on one node. Session and Began identify it.
type Leg struct {
	Who
	Node   mesh.NodeID `json:"node"`
	Region mesh.Region `json:"region"`
	Began  time.Time   `json:"began"`
	Until  time.Time   `json:"until"`            // end, or else the latest moment of which something is known
	Reason Reason      `json:"reason,omitempty"` // empty while the leg goes on, and for good if its node fails
	Totals Totals      `json:"totals"`
	// NodeFailed says that a leg without a Reason will get none. It is not stored: the node that reads the leg decides it.
	NodeFailed bool `json:"node_failed,omitempty"`
	// Limited says that the project's bit rate limit paused video at some time.
	Limited bool `json:"limited,omitempty"`
	// Pin is the one that the room would have had, for a join that did not open it. It is not stored.
	Pin mesh.Pin `json:"-"`
	// Revision counts the changes. Of two copies the one with the higher revision is the later.
	Revision int64 `json:"revision"`
}

// Reason says why a leg has ended.
type Reason string

// The reasons. A node of a later release may name others.
const (
	Left           Reason = "left"            // The client said that it leaves.
	ConnectionLost Reason = "connection_lost" // The client went silent, and did not resume in time.
	NeverConnected Reason = "never_connected" // Its signalling worked, but its media never did.
	Replaced       Reason = "replaced"        // The same identity joined again, or the call moved to another device.
	Removed        Reason = "removed"         // A host or the server API removed it.
	RoomEnded      Reason = "room_ended"
	Suspended      Reason = "suspended" // The operator has suspended or deleted its project.
	Refused        Reason = "refused"   // The join was refused, so the leg has no length.
	NodeStopped    Reason = "node_stopped"
	MovedOn        Reason = "moved" // The session goes on in another leg, or in another room.
	Failed         Reason = "failed"
)

// BadBelow is the mean opinion score under which a sample counts as bad. It equals the rating 60 of ITU-T G.109, under which "nearly all users"
// are dissatisfied.
const BadBelow = 3.1

// Totals sums up one leg or many.
type Totals struct {
	MeasuredMs int64   `json:"measured_ms"` // the spans of the samples
	BadMs      int64   `json:"bad_ms"`      // the spans of those under BadBelow
	OutageMs   int64   `json:"outage_ms"`
	Score      float64 `json:"score"` // the sum of each sample's MOS times its span in milliseconds
}

// Add adds the totals of another leg.
func (t *Totals) Add(o Totals) {
	t.MeasuredMs, t.BadMs, t.OutageMs, t.Score = t.MeasuredMs+o.MeasuredMs, t.BadMs+o.BadMs, t.OutageMs+o.OutageMs, t.Score+o.Score
}

// MOS returns the mean opinion score over the whole time, in which an outage counts as 1. It is 0 if nothing was measured.
func (t Totals) MOS() float64 { return t.over(t.Score + float64(t.OutageMs)) }

// BadShare returns the share of the time that was bad or an outage.
func (t Totals) BadShare() float64 { return t.over(float64(t.BadMs + t.OutageMs)) }

func (t Totals) over(sum float64) float64 {
	if all := t.MeasuredMs + t.OutageMs; all > 0 {
		return sum / float64(all)
	}
	return 0
}
