package raft

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	// maxVoters limits the Raft group: more voters slow down commits and add little safety.
	maxVoters = 5
	// stabilizationTime is how long a server must be healthy before it takes the seat of a voter that works. An ephemeral voter is
	// replaced when it has been gone for as long.
	stabilizationTime = 10 * time.Second
)

// candidate is a node that could vote.
type candidate struct {
	id        mesh.NodeID
	region    mesh.Region // empty if the node was never seen
	draining  bool
	ephemeral bool
}

// server is a member of the Raft configuration as known to the leader.
type server struct {
	candidate
	voter    bool          // otherwise staged: it receives the log, but has no vote
	caughtUp bool          // staged only: it has the log, and would vote
	stable   bool          // staged only: it has been healthy for stabilizationTime
	gone     time.Duration // how long it has been missing or unable to keep up; 0 if healthy
}

// ends reports whether a server is about to be deleted with its disk.
func (s server) ends() bool { return s.draining && s.ephemeral }

// choice is the input for choosing voters.
type choice struct {
	self         mesh.NodeID // the leader
	servers      []server
	live         []candidate
	replaceAfter time.Duration // how long a missing voter keeps its seat
	standby      bool          // a single voter sends its log to a second node, which stays staged
}

// standbyFor returns the node that is to have a copy without a vote, or "".
func (c choice) standbyFor(target []mesh.NodeID) mesh.NodeID {
	if c.standby && len(target) == 1 {
		for _, s := range c.seats() {
			if !s.voter && s.id != target[0] {
				return s.id
			}
		}
	}
	return ""
}

// stages reports whether a server is staged that is to vote, or has yet to catch up.
func (c choice) stages() bool {
	standby := c.standbyFor(c.target())
	return slices.ContainsFunc(c.servers, func(s server) bool { return !s.voter && (s.id != standby || !s.caughtUp) })
}

// stepKind is the kind of a configuration change.
type stepKind uint8

const (
	stepNone     stepKind = iota
	stepStage             // send the log to a node that has no vote
	stepPromote           // give a staged node a vote
	stepRemove            // remove a server from the configuration
	stepTransfer          // transfer leadership to a node that stays
)

// step is one change of the Raft configuration.
type step struct {
	kind stepKind
	node mesh.NodeID
}

// chooseVoters returns the next single step from the current configuration to the desired one, or stepNone.
func chooseVoters(c choice) step {
	target := c.target()
	var voters, staged []server
	for _, s := range c.servers {
		if s.voter {
			voters = append(voters, s)
		} else {
			staged = append(staged, s)
		}
	}
	inTarget := func(id mesh.NodeID) bool { return slices.Contains(target, id) }
	standby := c.standbyFor(target)

	for _, s := range staged { // staged servers that are missing or no longer wanted can be removed at any time
		if s.gone > 0 || !inTarget(s.id) && s.id != standby {
			return step{stepRemove, s.id}
		}
	}
	urgent := len(voters) < min(len(target), 3) || slices.ContainsFunc(voters, func(v server) bool { return v.gone > 0 || v.draining })
	displaces := slices.ContainsFunc(voters, func(v server) bool { return !inTarget(v.id) })
	allReady := true
	var promotable []mesh.NodeID
	for _, id := range target {
		i := slices.IndexFunc(c.servers, func(s server) bool { return s.id == id })
		switch {
		case i < 0:
			return step{stepStage, id}
		case c.servers[i].voter:
		case c.servers[i].caughtUp && (urgent || !displaces || c.servers[i].stable):
			promotable = append(promotable, id)
		default:
			allReady = false
		}
	}
	if !allReady {
		return step{} // promote them together, so that the number of voters is not even for long
	}
	if next := c.move(voters, promotable, target); next.kind != stepNone {
		return next
	}
	if slices.ContainsFunc(voters, func(v server) bool { return v.id == c.self && v.draining }) {
		return c.transfer(slices.DeleteFunc(voters, func(v server) bool { return v.draining }), target)
	}
	if standby != "" && len(staged) == 0 {
		return step{stepStage, standby}
	}
	return step{}
}

// move promotes and removes voters in an order that never leaves too few live ones.
func (c choice) move(voters []server, promotable, target []mesh.NodeID) step {
	var surplus []server
	goneSurplus := 0
	for _, v := range voters {
		if !slices.Contains(target, v.id) {
			surplus = append(surplus, v)
			if v.gone > 0 {
				goneSurplus++
			}
		}
	}
	promote := step{}
	if len(promotable) > 0 {
		promote = step{stepPromote, promotable[0]}
	}
	if len(surplus) == 0 {
		return promote
	}
	if len(promotable) > 0 && goneSurplus == 0 && len(voters) < maxVoters {
		return promote // the live voter is removed once its successor votes
	}
	if len(promotable) == 0 && len(target)%2 == 0 && len(surplus) == 1 && goneSurplus == 1 {
		return step{} // no node can take the seat, and removing it would not let the group survive more failures
	}
	// Missing voters are removed first, then those that end, whose vote a smaller group could wait for for ever, and the leader last.
	slices.SortStableFunc(surplus, func(a, b server) int {
		return cmp.Or(
			cmp.Compare(b.gone, a.gone),
			compareBool(b.ends(), a.ends()),
			compareBool(a.id == c.self, b.id == c.self),
			cmp.Compare(a.id, b.id))
	})
	out := surplus[0]
	rest := slices.DeleteFunc(slices.Clone(voters), func(v server) bool { return v.id == out.id })
	switch {
	case 2*count(rest, func(v server) bool { return v.gone == 0 }) <= len(rest):
		return promote // the others would have no quorum
	case out.id != c.self:
		return step{stepRemove, out.id}
	}
	return cmp.Or(c.transfer(rest, target), promote)
}

// transfer passes leadership to the most preferred of some voters that is healthy and keeps its seat.
func (c choice) transfer(voters []server, target []mesh.NodeID) step {
	for _, id := range target {
		if slices.ContainsFunc(voters, func(v server) bool { return v.id == id && v.gone == 0 }) {
			return step{stepTransfer, id}
		}
	}
	return step{}
}

// target returns the desired voters in order of preference.
//
// Fixed nodes come first, and ephemeral ones fill the seats that are left. A fixed voter that drains will return with its log, so it keeps
// its seat if nobody can take it, or if ephemeral nodes would get the majority. Within each kind, seats are spread over the regions.
func (c choice) target() []mesh.NodeID {
	seats := c.seats()
	size := c.size(seats)
	var target []mesh.NodeID
	taken := make(map[mesh.Region]int)
	fill := func(upTo int, kind func(server) bool) {
		for len(target) < upTo {
			left := slices.DeleteFunc(slices.Clone(seats), func(s server) bool { return !kind(s) || slices.Contains(target, s.id) })
			if len(left) == 0 {
				return
			}
			s := slices.MinFunc(left, func(a, b server) int { return taken[a.region] - taken[b.region] })
			target = append(target, s.id)
			taken[s.region]++
		}
	}
	fill(size, func(s server) bool { return !s.ephemeral && !s.draining })
	fill(size/2+1, func(s server) bool { return !s.ephemeral })
	fill(size, func(s server) bool { return !s.draining })
	fill(size, func(server) bool { return true })
	return target
}

// size returns the desired number of voters: five if five regions have fixed nodes, otherwise three. A mesh of two has one, because
// with two the group would fail if either did.
func (c choice) size(seats []server) int {
	regions := make(map[mesh.Region]bool)
	for _, s := range seats {
		if !s.ephemeral {
			regions[s.region] = true
		}
	}
	if len(regions) >= maxVoters {
		return maxVoters
	}
	if len(seats) == 2 && seats[0].voter && seats[1].voter {
		// Two that are left of three keep their copies of the log while the third may return, or if neither is the likelier one to go.
		third := slices.ContainsFunc(c.servers, func(s server) bool { return s.voter && c.forfeits(s) })
		if third || !seats[0].ephemeral && !seats[1].ephemeral && seats[0].draining == seats[1].draining {
			return 2
		}
	}
	return min(oddFloor(len(seats)), 3)
}

// forfeits reports whether a server has been gone for too long to keep its place.
func (c choice) forfeits(s server) bool {
	return s.gone > 0 && (!s.voter || s.gone >= c.replaceAfter || s.ephemeral && s.gone >= stabilizationTime)
}

// seats returns all nodes that could vote: the leader, the other voters, staged servers, and then the rest.
func (c choice) seats() []server {
	seats := slices.Clone(c.servers)
	slices.SortFunc(seats, func(a, b server) int {
		return cmp.Or(compareBool(b.id == c.self, a.id == c.self), compareBool(b.voter, a.voter), cmp.Compare(a.gone, b.gone), cmp.Compare(a.id, b.id))
	})
	for _, m := range slices.SortedFunc(slices.Values(c.live), func(a, b candidate) int { return cmp.Compare(a.id, b.id) }) {
		if !slices.ContainsFunc(c.servers, func(s server) bool { return s.id == m.id }) {
			seats = append(seats, server{candidate: m})
		}
	}
	for i, s := range seats {
		seats[i].region = cmp.Or(s.region, mesh.Region("?"+s.id)) // never seen: treated as a region of its own
	}
	seats = slices.DeleteFunc(seats, func(s server) bool { return c.forfeits(s) || s.draining && !s.voter })
	if count(seats, server.ends) == len(seats) {
		return seats
	}
	return slices.DeleteFunc(seats, server.ends)
}

func count(servers []server, is func(server) bool) (n int) {
	for _, s := range servers {
		if is(s) {
			n++
		}
	}
	return n
}

func oddFloor(n int) int {
	if n <= 0 {
		return 0
	}
	return n - 1 + n%2
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func (k stepKind) String() string {
	return [...]string{"none", "stage", "promote", "remove", "transfer"}[k]
}
