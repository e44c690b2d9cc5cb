package report

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

// Summary describes a session with all its legs.
type Summary struct {
	session.Timeline         // without samples and events
	MOS              float64 `json:"mos"` // 0 if nothing was measured
	BadShare         float64 `json:"bad_share"`
	Bad              bool    `json:"bad,omitempty"` // passes Filter.Bad
}

// List is a page of sessions, the latest first.
type List struct {
	Sessions []Summary `json:"sessions"`
	Next     string    `json:"next,omitempty"` // the cursor of the next page, if there is one
	// NotStored says why the project's new sessions are not stored, if they are not.
	NotStored string `json:"not_stored,omitempty"`
}

// Window is the time that an answer covers.
type Window struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Incomplete means that a limit has left out some of the time that was asked for, or some sessions or events of the room.
	Incomplete bool   `json:"incomplete"`
	Hint       string `json:"hint,omitempty"` // how to see what is left out
}

// Room describes what happened in a room.
type Room struct {
	Room string `json:"room"` // name within the project, or empty for a call of which nothing was found
	Window
	Sessions []Participant     `json:"sessions"` // the earliest first
	Verdicts []verdict.Verdict `json:"verdicts"` // those that overlap the window; may name sessions outside it
	// NotStored is as in List.
	NotStored string `json:"not_stored,omitempty"`
}

// Participant is a session with its events in a window.
type Participant struct {
	Summary
	Events []session.Event `json:"events"`
}

// Detail describes what happened to one session.
type Detail struct {
	Project string `json:"project,omitempty"` // empty for the default project
	Window
	Session  Measured          `json:"session"`
	Verdicts []verdict.Verdict `json:"verdicts"` // those that it caused or suffered from
}

// Measured is a session with its events and samples in a window.
type Measured struct {
	Participant
	Samples []session.Sample `json:"samples"`
}

// Overview compares a period with the equally long one before it. In each list the rows that got worse come first.
type Overview struct {
	Project    string    `json:"project,omitempty"` // "-" for all
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	BeforeFrom time.Time `json:"before_from"`
	Total      Row       `json:"total"`
	Projects   []Row     `json:"projects,omitempty"` // only in the sum of several, and only those with sessions
	Regions    []Row     `json:"regions"`
	Networks   []Row     `json:"networks"`
	SDKs       []Row     `json:"sdks"`
	Versions   []Row     `json:"versions"` // Their names are such as "js 2.23.0".
}

// Row compares the sessions that have something in common.
type Row struct {
	Name   string  `json:"name"`
	Now    Figures `json:"now"`
	Before Figures `json:"before"`
	Worse  bool    `json:"worse"`
}

// Figures sums up the legs that began in a period.
type Figures struct {
	Sessions int64   `json:"sessions"` // A session counts once for each of its legs.
	Minutes  float64 `json:"minutes"`
	MOS      float64 `json:"mos"` // 0 if nothing was measured
	BadShare float64 `json:"bad_share"`
	session.Failures
}
