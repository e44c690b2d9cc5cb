package recording

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// The kinds of errors of a Service.
var (
	ErrInvalid     = errors.New("invalid")
	ErrNotFound    = errors.New("not found")
	ErrExists      = errors.New("exists")      // the same request is being served
	ErrState       = errors.New("wrong state") // of the recording, or of the node's setup
	ErrLimit       = errors.New("limit")
	ErrUnavailable = errors.New("unavailable") // the request can be repeated
)

// failure is an error of one of these kinds, with a text for the caller alone.
type failure struct {
	Kind, Text string
	Refusal    *project.Refusal `json:",omitempty"` // that of Deps.Admit, if it is the cause
	Begun      bool             `json:",omitempty"` // the node records all the same, so no other is to be asked
}

func fail(kind error, format string, args ...any) *failure {
	return &failure{Kind: kind.Error(), Text: fmt.Sprintf(format, args...)}
}

func (f *failure) Error() string        { return f.Text }
func (f *failure) Is(target error) bool { return target.Error() == f.Kind }

func (f *failure) Unwrap() error {
	if f.Refusal == nil {
		return nil
	}
	return f.Refusal
}

// State is the progress of a recording.
type State string

// The states. The last four are final.
const (
	Starting     State = "starting" // waiting for a source that may be recorded
	Active       State = "active"
	Ending       State = "ending" // being uploaded and composed
	Complete     State = "complete"
	Failed       State = "failed"
	Aborted      State = "aborted"       // it ended before anything was recorded
	LimitReached State = "limit_reached" // complete, but ended by Config.MaxDuration
)

// Recording is the state of a recording. Its slices and maps are replaced, never changed.
type Recording struct {
	ID          string
	Request     Request
	RoomID      mesh.RoomID
	Regions     mesh.Pin `json:",omitempty"` // those of its room: only nodes there record it, or keep a copy of this
	Fingerprint string   // of the request before its paths were expanded
	Policy      mesh.ConsentPolicy
	Publisher   string `json:",omitempty"` // the user whose participant or source was asked for
	Automatic   bool   `json:",omitempty"` // the room's configuration has started it
	Claims      bool   `json:",omitempty"` // its outputs claim their paths, which those of older releases did not

	Node    mesh.NodeID // which records, and alone changes the recording
	Leg     int         // grows with each node that goes on
	Version uint64      // grows with each change
	// Earlier has the node of each leg before this one. It is shorter if a node of release 0.4 has had the recording.
	Earlier  []mesh.NodeID `json:",omitempty"`
	Handover bool          `json:",omitempty"` // the former node records until this one does

	// FilesAt has, in a tombstone, the other nodes whose disks may have something of the recording.
	FilesAt []mesh.NodeID `json:",omitempty"`

	// These are for its mirrors (mirror.go). After the end they change without a new Version.
	Mirrors   []mesh.NodeID `json:",omitempty"` // the nodes that may have one
	Revision  int           `json:",omitempty"` // grows with each change of its files
	Adoptions int           `json:",omitempty"` // legs that only mark a change of Node, and are not in Earlier
	Emptied   bool          `json:",omitempty"` // it has no files, on purpose
	Apart     bool          `json:",omitempty"` // its files are in mirrorsFolder
	Partial   bool          `json:",omitempty"` // it is a mirror that lacks files

	Awaited *awaited `json:",omitempty"` // set while it has failed for lack of a leg that may yet come (mend.go)
	Mended  int      `json:",omitempty"` // how often its outputs were made again since the end

	// These are for an ended recording whose sources are not kept (shed.go).
	Sheds     bool          `json:",omitempty"` // its outputs are delivered, and are all that is to stay
	Shed      bool          `json:",omitempty"` // its node's storage has no sources any more
	SourcesAt []mesh.NodeID `json:",omitempty"` // the nodes that have yet to confirm that they have none

	// Announcing is set for some seconds after the end. If the node fails meanwhile, the end is announced again.
	Announcing bool `json:",omitempty"`

	State     State
	CreatedAt time.Time
	StartedAt time.Time `json:",omitzero"` // time 0 of the timeline
	StoppedAt time.Time `json:",omitzero"` // its end
	EndedAt   time.Time `json:",omitzero"` // when the state became final
	UpdatedAt time.Time
	SeenAt    time.Time `json:",omitzero"` // when the node of the former leg was last known to record

	AtLimit  bool             `json:",omitempty"`
	Error    string           `json:",omitempty"` // why it has failed, or will
	Details  string           `json:",omitempty"` // what it waits for, or the output that it lacks
	Warning  string           `json:",omitempty"` // what was not recorded, or the first fault of a source
	Progress float64          `json:",omitempty"` // of composing, 0 to 1
	Results  []compose.Result `json:",omitempty"` // by output

	Users map[mesh.Identity]string `json:",omitempty"` // whose media or name it has, with the user of each identity
}

// project returns the project of the recording, which is that of its room.
func (r *Recording) project() mesh.Project { return r.Request.Room.Project() }

// Ended reports whether the state is final.
func (r *Recording) Ended() bool { return !r.EndedAt.IsZero() }

// Records reports whether the recording has not been stopped.
func (r *Recording) Records() bool { return r.State == Starting || r.State == Active }

// recent reports whether other nodes keep copies of the recording.
func (r *Recording) recent() bool { return time.Since(r.UpdatedAt) <= remembered }

// Duration returns the length of the recording so far.
func (r *Recording) Duration() time.Duration {
	switch {
	case r.StartedAt.IsZero():
		return 0
	case r.StoppedAt.IsZero():
		return time.Since(r.StartedAt)
	}
	return r.StoppedAt.Sub(r.StartedAt)
}

// supersedes reports whether r is a later state than old. Of two nodes that began the same leg, the one with the greater ID wins.
func (r *Recording) supersedes(old *Recording) bool {
	switch {
	case r.Leg != old.Leg:
		return r.Leg > old.Leg
	case r.Node != old.Node:
		return r.Node > old.Node
	}
	return r.Version > old.Version
}

// withoutSecrets returns the recording without its webhooks and the credentials of its outputs. Streams keep their scheme and host.
func (r Recording) withoutSecrets() Recording {
	r.Request.Webhooks, r.Awaited = nil, nil
	r.Request.Job.Outputs = slices.Clone(r.Request.Job.Outputs)
	for i := range r.Request.Job.Outputs {
		o := &r.Request.Job.Outputs[i]
		if o.Store != nil {
			store := *o.Store
			store.Key, store.S3.AccessKey, store.S3.Secret, store.S3.SessionToken = "", "", "", ""
			store.S3.Metadata, store.S3.Tagging, store.S3.ContentDisposition = "", "", "" // they may name people
			o.Store = &store
		}
		if o.URL != "" {
			o.URL = redactURL(o.URL)
		}
	}
	return r
}

// redactURL keeps the scheme and the host.
func redactURL(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "{redacted}"
	}
	return u.Scheme + "://" + u.Host + "/{redacted}"
}

// outlivedBy reports whether a room is a later one of the same name than the recording's.
func (r *Recording) outlivedBy(room mesh.RoomID) bool {
	return room != "" && r.RoomID != "" && room != r.RoomID
}
