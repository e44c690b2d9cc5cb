package localroom

// occupancy counts the participants of a node. A join counts from its reservation on, and not only once it has a room,
// because it may wait for seconds in between while others are let in.
type occupancy struct {
	inRooms  int             // sum of Room.users
	reserved map[uint64]bool // joins that have no room yet
	latest   uint64          // reservation
}

func (o *occupancy) total() int { return o.inRooms + len(o.reserved) }

// enter counts a user of a room in place of its reservation, if it has one.
func (o *occupancy) enter(reservation uint64) {
	delete(o.reserved, reservation)
	o.inRooms++
}

// Attached returns the number of participants on this node, including joins in progress.
func (g *Registry) Attached() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.occupancy.total()
}

// Reserve counts a join unless the node has limit participants. The result is for signal.JoinRequest.Reservation, and
// has to be passed to Unreserve when the join is over.
func (g *Registry) Reserve(limit int) (reservation uint64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	o := &g.occupancy
	if o.total() >= limit {
		return 0, false
	}
	if o.reserved == nil {
		o.reserved = map[uint64]bool{}
	}
	o.latest++
	o.reserved[o.latest] = true
	return o.latest, true
}

// Unreserve ends a reservation. It does nothing for 0, or if the join has got its room.
func (g *Registry) Unreserve(reservation uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.occupancy.reserved, reservation)
}
