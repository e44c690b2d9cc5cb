package localroom

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// followDirect notes in the timeline and the usage whether the client gets its media on a direct path. Only the client can know. It runs every second.
func (s *Session) followDirect() {
	direct := s.record.Attributes[mesh.DirectAttribute] != "" && s.counted
	if direct == s.timeline.direct {
		return
	}
	s.timeline.direct = direct
	s.room.rooms.tallies.setDirect(s.room.name.Project(), &s.visit, direct)
	if direct {
		s.noteNow(session.Direct, "")
	} else {
		s.noteNow(session.DirectEnded, "")
	}
}
