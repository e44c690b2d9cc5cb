package recording

import (
	"cmp"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// SoundRoute selects sources of sound, and says on which channel they are heard. A source must match each field that is set.
type SoundRoute struct {
	Source   mesh.SourceID `json:",omitempty"`
	Identity mesh.Identity `json:",omitempty"`
	Kind     string        `json:",omitempty"` // of the participant: "standard", "agent", "sip", …
	Name     string        `json:",omitempty"` // of the source

	Exclude bool             `json:",omitempty"` // the source is not recorded, whatever other routes say
	Channel timeline.Channel `json:",omitempty"`
}

func (o SoundRoute) matches(p *mesh.Participant, s *mesh.Source) bool {
	return (o.Source == "" || o.Source == s.ID) && (o.Identity == "" || o.Identity == p.Identity) && (o.Name == "" || o.Name == s.Name) &&
		(o.Kind == "" || strings.EqualFold(o.Kind, cmp.Or(p.Kind, "standard")))
}

// route returns the channel of the first route that matches a source, and whether the routes select it.
func (r *Request) route(p *mesh.Participant, s *mesh.Source) (channel timeline.Channel, selected bool) {
	for _, o := range r.Sounds {
		switch {
		case s.Kind != mesh.Audio || !o.matches(p, s):
		case o.Exclude:
			return "", false
		case !selected:
			channel, selected = o.Channel, true
		}
	}
	return channel, selected
}

// wantsMedia is wants for the kind OfMedia.
func (r *Request) wantsMedia(p *mesh.Participant, s *mesh.Source) bool {
	if s.Kind == mesh.Audio {
		_, selected := r.route(p, s)
		return selected
	}
	return slices.Contains(r.Sources, s.ID) || p.Identity == r.Identity && (r.Screen || s.Type != mesh.SourceScreenShare)
}

// concernsMedia is concerns for the kind OfMedia.
func (r *Request) concernsMedia(p *mesh.Participant) bool {
	return p.Identity == r.Identity || slices.ContainsFunc(r.Sounds, func(o SoundRoute) bool { return o.Identity == p.Identity && !o.Exclude }) ||
		slices.ContainsFunc(p.Sources, func(s mesh.Source) bool { return r.wantsMedia(p, &s) })
}

// awaitsAnybody reports whether a route may select the sound of a participant who has yet to come.
func (r *Request) awaitsAnybody() bool {
	return slices.ContainsFunc(r.Sounds, func(o SoundRoute) bool { return o.Source == "" && o.Identity == "" && !o.Exclude })
}

// checkSources refuses a request that names a source which is not in the room, or which its outputs cannot hold.
func (r *Request) checkSources(people []mesh.Participant) error {
	ids := slices.Clone(r.Sources)
	for _, o := range r.Sounds {
		if o.Source != "" && !o.Exclude {
			ids = append(ids, o.Source)
		}
	}
	for _, id := range ids {
		i := slices.IndexFunc(people, func(p mesh.Participant) bool { _, ok := p.Source(id); return ok })
		if i < 0 {
			return fail(ErrNotFound, "track %.80q is not in the room", id)
		}
		if s, _ := people[i].Source(id); !r.wants(&people[i], s) {
			return fail(ErrInvalid, "track %.80q is excluded, or is video where the request needs audio, or the reverse", id)
		}
	}
	return nil
}
