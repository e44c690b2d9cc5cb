package localroom

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps a participant from publishing sound while the host of its call says so. The restriction is only in the participant's record,
// and not in its tokens: each node asks Deps.Silences, so an older token does not lift it, and a newer one does not keep it.

// followSilence takes the permission for sound away, or gives back what the token permits.
func (s *Session) followSilence() {
	silences := s.room.rooms.deps.Silences
	if silences == nil {
		return
	}
	silenced, known := silences(&s.req)
	if !known {
		return
	}
	p, granted := s.record.Permission, s.req.Claims.Permission()
	switch restricted := withoutSound(granted); {
	case silenced:
		granted = restricted
	case !s.silenced && !publishesAlike(p, restricted): // The record may be from a node that had silenced the participant.
		return
	}
	changes := silenced != s.silenced || !publishesAlike(p, granted)
	if s.silenced = silenced; changes {
		p.CanPublish, p.CanPublishSources = granted.CanPublish, granted.CanPublishSources
		s.announceChange(s.permit(p, silenced))
	}
}

func publishesAlike(a, b mesh.Permission) bool {
	return a.CanPublish == b.CanPublish && (!a.CanPublish || slices.Equal(a.CanPublishSources, b.CanPublishSources))
}

func withoutSound(p mesh.Permission) mesh.Permission {
	pictures := slices.DeleteFunc([]mesh.SourceType{mesh.SourceCamera, mesh.SourceScreenShare}, func(t mesh.SourceType) bool { return !p.MayPublish(t) })
	p.CanPublish, p.CanPublishSources = len(pictures) > 0, pictures
	return p
}
