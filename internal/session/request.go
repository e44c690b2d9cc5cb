package session

import (
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Part is a leg with some of its blocks, oldest first.
type Part struct {
	Leg
	Blocks []Block `json:"blocks,omitempty"`
}

// Request asks a database for one of these things. It is plain data, so that it can travel to the node that keeps the database. Each may be repeated.
type Request struct {
	// Project is the only one whose timelines the request finds, sums up and deletes.
	Project mesh.Project `json:"project,omitempty"`
	// Write stores parts, each in the project of its room. A leg replaces one of a lower revision, and a block a shorter one.
	Write []Part `json:"write,omitempty"`
	// Pins are those of the parts' rooms. The request fails if the node with the SQLite file is outside one of them.
	Pins []mesh.Pin `json:"-"`
	// Find gives Response.Parts and Response.More.
	Find *Query `json:"find,omitempty"`
	// Sum gives Response.Groups.
	Sum *Period `json:"sum,omitempty"`
	// StaleBefore makes Sum also give, in Response.Parts, the open legs that were last updated before it. The reader decides if their nodes failed.
	StaleBefore time.Time `json:"stale_before,omitzero"`
	// Expire deletes some of the legs and blocks that ended before it, and gives Response.More.
	Expire time.Time `json:"expire,omitzero"`
	// Delete deletes some of the legs and blocks of any age, and gives Response.More. It is refused for the default project.
	Delete bool `json:"delete,omitempty"`
}

// Response is the result of a Request.
type Response struct {
	Parts  []Part  `json:"parts,omitempty"`
	Groups []Group `json:"groups,omitempty"`
	More   bool    `json:"more,omitempty"` // There is more to find or to delete.
}

// Period is the time from From to before To. A zero time leaves that side open.
type Period struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
}

// Overlaps reports whether something that lasted from began to until, both included, has a moment in the period.
func (p Period) Overlaps(began, until time.Time) bool {
	return !until.Before(p.From) && (p.To.IsZero() || began.Before(p.To))
}

// MaxLegs is the most legs that one query finds.
const MaxLegs = 500

// Query finds the legs that match all its fields and overlap its period, the latest beginning first.
type Query struct {
	Sessions []mesh.ParticipantID `json:"sessions,omitempty"` // any of these; at most MaxLegs
	Room     mesh.RoomName        `json:"room,omitempty"`
	Person   string               `json:"person,omitempty"` // a user or an identity
	Call     string               `json:"call,omitempty"`
	Period

	Limit int `json:"limit"` // 1 to MaxLegs
	// After continues a query behind the last leg of its previous result.
	After *Position `json:"after,omitempty"`
	// Blocks asks for the blocks that overlap the period. The result then ends early, with More, where it would be too large for one answer.
	Blocks bool `json:"blocks,omitempty"`
}

// Position is the place of a leg in the results of a query.
type Position struct {
	Began   time.Time          `json:"began"`
	Session mesh.ParticipantID `json:"session"`
}

// Group sums up the legs of a period that have these four things in common. A leg belongs to the period in which it began.
type Group struct {
	Region  mesh.Region `json:"region"`
	Network string      `json:"network"`
	SDK     string      `json:"sdk"`
	Version string      `json:"version"`

	Legs   int64  `json:"legs"`
	Totals Totals `json:"totals"`
	// Failures lacks the legs that a failed node left open: see Request.StaleBefore.
	Failures Failures `json:"failures,omitzero"`
}

// ErrOff is the answer to a Request in a mesh that keeps no timelines.
var ErrOff = errors.New("timelines of sessions are not kept")
