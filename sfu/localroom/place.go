package localroom

import "time"

// returnWithin is how long the place of a client stays taken after this node has told it to connect again.
const returnWithin = 10 * time.Second

// place is what a participant counts for the limit of its project. The zero value counts nothing.
type place struct {
	left    func() // from Deps.Seated
	returns bool   // The client has been told to connect again.
}

func (s *seat) takePlace() {
	if seated := s.room.rooms.deps.Seated; seated != nil {
		s.place.left = seated(s.room.name, s.req.Identity)
	}
}

func (p *place) free() {
	switch {
	case p.left == nil:
	case p.returns:
		time.AfterFunc(returnWithin, p.left)
	default:
		p.left()
	}
	p.left = nil
}
