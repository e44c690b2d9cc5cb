package audit

import (
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// MaxLimit is the most lines that a Query returns.
const MaxLimit = 200

// Query selects lines.
type Query struct {
	Project *mesh.Project `json:"project,omitempty"` // nil for all
	Search  string        `json:"search,omitempty"`  // see Matches
	Before  string        `json:"before,omitempty"`  // a Position
	Limit   int           `json:"limit"`
}

// Page is the result of a Query. That of a search may be short, or empty, and still have a next one.
type Page struct {
	Lines []Line `json:"lines"`          // newest first
	Next  string `json:"next,omitempty"` // Query.Before of the next page
}

// Position identifies a line, and orders those of all nodes by their time. No erasure changes it.
func (l *Line) Position() string {
	return l.Time + " " + short(string(l.Node)) + " " + short(l.Request)
}

// Matches reports whether a text is part of the actor, identity, address, action, object, outcome or request, in any
// case.
func (l *Line) Matches(search string) bool {
	fields := []string{l.Actor, l.Identity, l.Address, l.Action, l.Object, l.Outcome, l.Request}
	return strings.Contains(strings.ToLower(strings.Join(fields, "\n")), strings.ToLower(search))
}
