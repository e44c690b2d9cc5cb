package dispatch

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Limits of a room.
const (
	MaxDispatches = 64
	MaxBytes      = 256 << 10             // of the dispatches without their jobs
	maxTextBytes  = mesh.MaxMetadataBytes // with them: what nodes accept of each other
	maxJobs       = 256                   // whose fate is kept, per room
)

const version = 1

// ErrTooMuch is returned if a room would exceed its limits.
var ErrTooMuch = errors.New("dispatch: too many or too long dispatches for one room")

// List is everything that a room's record says about agents. The zero value is that of a room that nobody asked agents for.
type List struct {
	Version int `json:"v"`
	// Closed is set if the room was created with a list of agents: unnamed agents then do not come by themselves.
	Closed     bool       `json:"closed,omitempty"`
	Dispatches []Dispatch `json:"dispatches,omitempty"`
	// Forgotten is set if the fate of some jobs is not in the list, because there are too many.
	Forgotten bool `json:"forgotten,omitempty"`
}

// Dispatch sends the agents of one name into the room.
type Dispatch struct {
	ID         string            `json:"id"`              // "AD_…"
	Agent      string            `json:"agent,omitempty"` // name of the agent; empty for workers without a name
	Deployment string            `json:"deployment,omitempty"`
	Metadata   string            `json:"metadata,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Once       bool              `json:"once,omitempty"` // a job that fails is not given again
	Created    time.Time         `json:"created"`
	Jobs       []Job             `json:"jobs,omitempty"`
}

// Kind is the occasion of a job. The numbers are those of LiveKit's JobType.
type Kind uint8

// The kinds.
const (
	ForRoom        Kind = iota // once for the room
	ForPublisher               // for each participant who publishes
	ForParticipant             // for each participant
)

// Job is the work of one agent in the room.
type Job struct {
	ID       string             `json:"id"` // "AJ_…"
	Kind     Kind               `json:"kind,omitempty"`
	For      mesh.ParticipantID `json:"for,omitempty"`      // unless the job is for the room
	Identity mesh.Identity      `json:"identity,omitempty"` // of the agent in the room
	Node     mesh.NodeID        `json:"node,omitempty"`     // to which the worker is connected
	Worker   string             `json:"worker,omitempty"`   // "AW_…"
	Started  time.Time          `json:"started"`
	Ended    time.Time          `json:"ended,omitzero"`
	Error    string             `json:"error,omitempty"`
}

// Parse returns the list in a room's record. Text that cannot be read is an empty list: a room without agents is better than no room.
func Parse(text string) List {
	var l List
	if text == "" || json.Unmarshal([]byte(text), &l) != nil || l.Version < version {
		return List{}
	}
	return l
}

// Text returns the list for a room's record. If it is too long, the jobs that ended first are left out.
func (l List) Text() (string, error) {
	if len(l.Dispatches) > MaxDispatches {
		return "", fmt.Errorf("%w: %d, at most %d are allowed", ErrTooMuch, len(l.Dispatches), MaxDispatches)
	}
	l.Version = version
	bare := l.trimmed(0)
	bare.Forgotten = false // so that only what was asked for counts
	b, err := json.Marshal(bare)
	if err == nil && len(b) > MaxBytes {
		return "", fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrTooMuch, len(b), MaxBytes)
	}
	for jobs := maxJobs; err == nil; jobs /= 2 {
		if b, err = json.Marshal(l.trimmed(jobs)); len(b) <= maxTextBytes {
			break
		}
	}
	if err != nil {
		return "", fmt.Errorf("dispatch: %w", err)
	}
	return string(b), nil
}

// trimmed returns the list with at most n jobs: first those that have not ended, then the latest.
func (l List) trimmed(n int) List {
	var all []Job
	for _, d := range l.Dispatches {
		all = append(all, d.Jobs...)
	}
	if len(all) <= n {
		return l
	}
	slices.SortStableFunc(all, func(a, b Job) int {
		if a.Ended.IsZero() != b.Ended.IsZero() {
			if a.Ended.IsZero() {
				return -1
			}
			return 1
		}
		return b.Started.Compare(a.Started)
	})
	kept := make(map[string]bool, n)
	for _, j := range all[:n] {
		kept[j.ID] = true
	}
	l.Forgotten = true
	l.Dispatches = slices.Clone(l.Dispatches)
	for i := range l.Dispatches {
		l.Dispatches[i].Jobs = slices.DeleteFunc(slices.Clone(l.Dispatches[i].Jobs), func(j Job) bool { return !kept[j.ID] })
	}
	return l
}

// New returns a dispatch with an ID.
func New(agent string, now time.Time) Dispatch {
	return Dispatch{ID: mesh.NewID("AD_"), Agent: agent, Created: now.UTC().Truncate(time.Millisecond)}
}
