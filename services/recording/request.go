package recording

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
)

const idPrefix = "EG_"

// Kind is what a recording covers.
type Kind string

// The kinds of recordings. The last two have no files: they start one of another kind for each participant or source, and are not listed.
const (
	OfRoom          Kind = "room"
	OfParticipant   Kind = "participant" // Request.Identity
	OfSources       Kind = "sources"     // Request.Sources, composed
	OfSource        Kind = "source"      // Request.Sources has one, which is not transcoded
	OfMedia         Kind = "media"       // the video of Request.Sources or Request.Identity, and Request.Sounds
	EachParticipant Kind = "each_participant"
	EachSource      Kind = "each_source"
)

func (k Kind) rule() bool { return k == EachParticipant || k == EachSource }

// Request says what to record, and what to make of it.
type Request struct {
	Kind     Kind
	Room     mesh.RoomName
	Identity mesh.Identity   `json:",omitempty"`
	Screen   bool            `json:",omitempty"` // the participant's screen in place of camera and microphone; OfMedia: in place of the camera while it is shared
	Sources  []mesh.SourceID `json:",omitempty"`
	Sounds   []SoundRoute    `json:",omitempty"` // OfMedia records only what they select; for other kinds they give the channels
	Unified  bool            `json:",omitempty"` // it came by StartEgress, in whose terms it is reported
	// Job has the layout, the encoding and the outputs; the service sets the rest. Paths may have the placeholders of Recording.expand.
	Job compose.Job

	Webhooks []Webhook `json:",omitempty"`
}

// wants reports whether a source is asked for.
func (r *Request) wants(p *mesh.Participant, s *mesh.Source) bool {
	switch {
	case r.Job.AudioOnly && s.Kind != mesh.Audio, r.Job.VideoOnly && s.Kind != mesh.Video:
		return false
	case r.Kind == OfMedia:
		return r.wantsMedia(p, s)
	case r.Kind == OfParticipant:
		return p.Identity == r.Identity && r.Screen == (s.Type == mesh.SourceScreenShare || s.Type == mesh.SourceScreenShareAudio)
	}
	return r.Kind == OfRoom || slices.Contains(r.Sources, s.ID)
}

// concerns reports whether a participant belongs in the timeline, with or without consent.
func (r *Request) concerns(p *mesh.Participant) bool {
	switch r.Kind {
	case OfParticipant:
		return p.Identity == r.Identity
	case OfMedia:
		return r.concernsMedia(p)
	case OfSources, OfSource:
		return slices.ContainsFunc(p.Sources, func(s mesh.Source) bool { return slices.Contains(r.Sources, s.ID) })
	}
	return true
}

// live reports whether an output is made while the call runs.
func (r *Request) live() bool {
	return r.Job.AwaitsStreams || slices.ContainsFunc(r.Job.Outputs, func(o compose.Output) bool {
		return o.Format == compose.HLS || o.Format == compose.FragmentedHLS || o.Format == compose.JPEG || o.Format.Stream()
	})
}

// fingerprint is the same for requests that would make the same outputs of the same sources.
func (r *Request) fingerprint() string {
	q := *r
	q.Job.Outputs = slices.Clone(q.Job.Outputs)
	for i := range q.Job.Outputs {
		q.Job.Outputs[i].LiveOnly = false // Links share their HLS with nodes of release 0.4, which lack the field.
	}
	text, _ := json.Marshal(&q) // plain data
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// Validate returns an error that wraps ErrInvalid if the request cannot be served.
func (r *Request) Validate() error {
	if n := len(r.Job.Outputs); n == 0 && !r.Job.AwaitsStreams || n > compose.MaxOutputs {
		return fail(ErrInvalid, "a recording has 1 to %d outputs, not %d", compose.MaxOutputs, n)
	}
	for _, o := range r.Job.Outputs {
		for _, name := range []string{o.Path, o.LivePlaylist, o.SegmentPrefix} {
			if err := CheckPath(name, o.Store == nil); err != nil {
				return fail(ErrInvalid, "%v", err)
			}
		}
	}
	sample := Recording{ID: idPrefix + "sample", Request: *r}
	sample.expand(nil, false)
	job := sample.Request.Job
	job.ID, job.Store.Folder, job.Live = sample.ID, "/", r.live()
	if err := job.Validate(); err != nil {
		return fail(ErrInvalid, "%v", err)
	}
	return nil
}

func first[T any](list []T) (zero T) {
	if len(list) == 0 {
		return zero
	}
	return list[0]
}

func now() time.Time { return time.Now().UTC() }
