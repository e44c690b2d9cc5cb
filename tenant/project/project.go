package project

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Limits of the projects of a mesh.
const (
	Max         = 256 // projects that are not deleted, with the default one
	MaxKeys     = 32  // of one project
	MaxWebhooks = 16  // of one project, since each receiver gets every event
)

// State says whether a project is served.
type State string

// The states. Active and Suspended change into each other, and both into Deleting, which is final but for Deleted.
const (
	Active    State = "active"
	Suspended State = "suspended" // Its people are put out and its requests are refused. Its data stays.
	Deleting  State = "deleting"  // Nodes are deleting its data.
	Deleted   State = "deleted"   // Only its ID and its usage are left.
)

// Gone reports whether a project is deleted, or being deleted.
func (s State) Gone() bool { return s == Deleting || s == Deleted }

// Project is one application. It holds secrets: what is shown to anybody is its Public form.
type Project struct {
	ID      mesh.Project `json:"id"`
	Name    string       `json:"name,omitempty"` // free-form display name
	State   State        `json:"state"`
	Created time.Time    `json:"created,omitzero"`
	Version uint64       `json:"version"` // grows with each change, and is 0 for a default project that was never changed

	Keys       []Key    `json:"keys,omitempty"`
	AdminToken string   `json:"admin_token,omitempty"` // HashToken of the token of the project's administrators, or empty
	Limits     Limits   `json:"limits"`
	Settings   Settings `json:"settings"`

	// Closed is set on a node that cannot open the project's record. It then lacks the keys and most settings, which the project may well have.
	Closed bool `json:"-"`
}

// Key is an API key.
type Key struct {
	ID      string    `json:"id"` // comes from token.NewKey, and names the project
	Secret  string    `json:"secret,omitempty"`
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created,omitzero"`
}

// Limits hold over the whole mesh. Zero is no limit.
type Limits struct {
	Participants int     `json:"participants,omitempty"` // at once
	Rooms        int     `json:"rooms,omitempty"`        // open at once
	Recordings   int     `json:"recordings,omitempty"`   // running at once
	Requests     int     `json:"requests,omitempty"`     // a second, to the APIs
	Mbit         float64 `json:"mbit,omitempty"`         // a second, of media between nodes and clients

	SubscriberKbit int `json:"subscriber_kbit,omitempty"` // a second, of media to each participant
	PublisherKbit  int `json:"publisher_kbit,omitempty"`  // a second, of media from each participant
}

// Ceilings returns the limits that hold for each participant.
func (l Limits) Ceilings() mesh.Ceilings {
	return mesh.Ceilings{Subscriber: uint32(l.SubscriberKbit), Publisher: uint32(l.PublisherKbit)} // #nosec G115 -- checked by the registry
}

// Quotas returns the limits that need counters over the whole mesh.
func (l Limits) Quotas() Limits {
	l.SubscriberKbit, l.PublisherKbit = 0, 0
	return l
}

// Clone returns a copy that may be changed.
func (p *Project) Clone() *Project {
	c := *p
	c.Keys, c.Settings = slices.Clone(p.Keys), p.Settings.clone()
	return &c
}

// Hidden stands in the Public form of a project for a secret that is set.
const Hidden = "(hidden)"

// Public returns a copy without secrets.
func (p *Project) Public() *Project {
	c := p.Clone()
	for i := range c.Keys {
		c.Keys[i].Secret = ""
	}
	for _, secret := range append(c.Settings.Secrets(), &c.AdminToken) {
		if *secret != "" {
			*secret = Hidden
		}
	}
	return c
}

// HashToken returns what is kept of an administrator's token. The token is random, so the hash need not be slow.
func HashToken(raw string) string {
	sum := sha256.Sum256([]byte(raw))
	return hex.EncodeToString(sum[:])
}
