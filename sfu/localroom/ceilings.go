package localroom

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ceilings returns the lowest bitrate ceilings of the project, the room and the participant.
func (s *seat) ceilings() mesh.Ceilings {
	own, _ := mesh.CeilingsOfAttributes(s.record.Attributes) // Only a node of an older release accepts an invalid one.
	c := own.Within(s.room.state.Meta().Ceilings)
	if ofProject := s.room.rooms.deps.Ceilings; ofProject != nil {
		c = c.Within(ofProject(s.room.name.Project()))
	}
	return c
}

// applyCeilings gives the endpoint its ceilings. It runs every second.
func (s *Session) applyCeilings() {
	if s.endpoint != nil {
		c := s.ceilings()
		if s.withheld != nil { // The ceiling is for what the room gets.
			c.Publisher = 0
		}
		s.endpoint.SetOwnCeilings(c)
	}
}

// capped reports whether a ceiling limits the video that the participant sends, and has limited what it receives within some time.
func (s *Session) capped(within time.Duration) (up, down bool) {
	if s.endpoint == nil {
		return false, false
	}
	announced := int64(0)
	for _, source := range s.record.Sources {
		for _, e := range source.Encodings {
			announced += int64(e.Bitrate)
		}
	}
	most := 1000 * int64(s.ceilings().Publisher)
	return s.endpoint.OverCeiling() || most > 0 && most < announced, s.endpoint.HeldBack(within) && s.endpoint.OwnCeilingIsLower()
}
