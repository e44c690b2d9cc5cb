package localroom

import "github.com/meridian-sfu/meridian/internal/mesh"

// applyCeilings gives the endpoint the lowest bitrate ceilings of the project, the room and the participant. It runs every second.
func (s *Session) applyCeilings() {
	if s.endpoint == nil {
		return
	}
	own, _ := mesh.CeilingsOfAttributes(s.record.Attributes) // Only a node of an older release accepts an invalid one.
	c := own.Within(s.room.state.Meta().Ceilings)
	if ofProject := s.room.rooms.deps.Ceilings; ofProject != nil {
		c = c.Within(ofProject(s.room.name.Project()))
	}
	s.endpoint.SetOwnCeilings(c)
}
