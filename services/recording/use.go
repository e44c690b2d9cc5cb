package recording

// Use sets Deps.Rooms and Deps.Announce, before Run. It breaks two cycles: a recorder tells the call of its room that
// it has come, and the calls erase users from recordings; an announcement asks the service whether it needs links.
func (s *Service) Use(rooms Rooms, announce func(Recording)) {
	s.deps.Rooms, s.deps.Announce = rooms, announce
}
