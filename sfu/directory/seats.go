package directory

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/roster"
)

// This file admits people to rooms with a limit of participants. The owner decides, because people join at several nodes at once:
//
//	join at node B ── Seat ──▶ owner
//	               ◀─ OK: a seat is free, and reserved until B reports the participant
//	               ◀─ FULL: the join is refused
//
// If the owner does not answer, node B decides by the participants it knows. If the room then exceeds its limit, the owner later removes the
// participants who joined last. Rooms without a limit need no seats, and no join waits for the ownership table.

var (
	// ErrFull means that the room has no free seat.
	ErrFull = errors.New("directory: the room is full")
	// ErrEnded means that the room of the Handle has ended. Open the room again.
	ErrEnded = errors.New("directory: the room has ended")
)

const (
	seatReservation = 5 * time.Second // reserved from the answer until the participant is reported
	seatTimeout     = time.Second     // for the answer of an owner at an unknown distance
)

// Newcomer is a participant who is about to join.
type Newcomer struct {
	Identity mesh.Identity
	Helper   bool     // see mesh.Participant.Helper
	Regions  mesh.Pin // The room must not be in others.
}

// Admit reserves a seat. Call it before Put. Participants who are already in the room keep their seat. It waits at most two
// seconds for the owner. Errors: ErrFull, ErrEnded, ErrPinned.
func (h *Handle) Admit(ctx context.Context, who Newcomer) error {
	r := h.room
	if err := r.checkJoin(who.Regions); err != nil {
		return err
	}
	r.awaitRecord(ctx)
	r.mu.Lock()
	ended := r.ended
	if !ended && !who.Helper {
		r.usage.expectJoin(who.Identity)
	}
	r.mu.Unlock()
	if ended {
		return ErrEnded
	}
	err := r.d.seat(ctx, r, r.name, who, true)
	if err != nil {
		r.mu.Lock()
		delete(r.usage.joining, who.Identity)
		r.mu.Unlock()
	}
	return err
}

// MayJoin returns the error that Admit would return, without reserving a seat.
func (d *Directory) MayJoin(ctx context.Context, name mesh.RoomName, who Newcomer) error {
	return d.seat(ctx, d.find(name), name, who, false)
}

// seat requests a seat from the owner. If the owner does not answer, the room on this node decides. r may be nil.
func (d *Directory) seat(ctx context.Context, r *room, name mesh.RoomName, who Newcomer, take bool) error {
	o, owned := d.deps.Owners.Lookup(name)
	if who.Helper || !limited(r, o) || r.hasPerson(who.Identity) {
		return nil
	}
	if owned && o.Node != d.self && d.cluster.Alive(o.Node) {
		a, err := d.callPeer(ctx, o.Node, name, &pb.Request{Ask: &pb.Request_Seat{Seat: &pb.Seat{Identity: string(who.Identity), Take: take}}}, d.seatTimeoutFor(o.Node))
		switch {
		case err != nil:
		case a.status == pb.Status_STATUS_OK:
			return nil
		case a.status == pb.Status_STATUS_FULL:
			return ErrFull
		}
	}
	if r == nil && owned && o.Node == d.self {
		r, _ = d.enterRoom(name)
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	free := false
	if r.call(ctx, func() { free = r.sequencer.hasSeat(who.Identity, take) }) && !free {
		return ErrFull
	}
	return nil // This is also the answer if the room has ended, or Run has not started.
}

// seatTimeoutFor returns how long a join waits for the owner's answer. The answer takes up to three round trips, if a connection has to be opened
// first. The time is short, because an owner that has just failed still counts as alive while its clients join on other nodes.
func (d *Directory) seatTimeoutFor(owner mesh.NodeID) time.Duration {
	if d.deps.RTT != nil {
		if rtt, ok := d.deps.RTT(owner); ok {
			return min(seatTimeout/2+5*rtt, 2*seatTimeout)
		}
	}
	return seatTimeout
}

// hasPerson reports whether this node has a record of the identity in the room. r may be nil.
func (r *room) hasPerson(identity mesh.Identity) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.roster.First(identity)
	return ok
}

// limited reports whether the room has a limit, according to the record on this node. r may be nil.
func limited(r *room, o Ownership) bool {
	if r == nil {
		kept, _ := decodeSettings(o.Settings)
		return kept.MaxParticipants > 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.meta.MaxParticipants > 0
}

// hasSeat reports whether there is a seat for identity, and reserves it if take is set. Participants and reserved seats count.
func (s *sequencer) hasSeat(identity mesh.Identity, take bool) bool {
	now := time.Now()
	sweep(s.seats, &s.sweptAt, now)
	people, limit := &s.room.roster, int(s.room.meta.MaxParticipants)
	if taken := people.People(); limit > 0 && taken+len(s.seats) >= limit && !people.IsPerson(identity) {
		for held, until := range s.seats {
			if !now.After(until) && !people.IsPerson(held) {
				taken++
			}
		}
		if until, reserved := s.seats[identity]; taken >= limit && (!reserved || now.After(until)) {
			return false
		}
	}
	if take {
		if s.seats == nil {
			s.seats = make(map[mesh.Identity]time.Time)
		}
		s.seats[identity] = now.Add(seatReservation)
	}
	return true
}

// fits reports whether a reported participant may stay. If the room exceeds its limit, because nodes admitted people without reaching the owner,
// the participant who joined last is evicted.
func (s *sequencer) fits(node mesh.NodeID, p mesh.Participant) bool {
	limit := int(s.room.meta.MaxParticipants)
	if limit == 0 || len(s.holders) <= limit || s.room.roster.People() < limit || p.Helper() {
		return true
	}
	people, last, at := 1, p, node
	for _, h := range s.holders {
		other, in := s.room.roster.Records[h.node][h.id]
		if !in || h.id == p.ID || other.Helper() {
			continue
		}
		people++
		if roster.ByJoin(other, last) > 0 {
			last, at = other, h.node
		}
	}
	if people <= limit || last.JoinedAt.Before(s.room.meta.LimitedAt) {
		return true
	}
	s.room.d.metrics.tooMany.Inc()
	s.room.d.log.Info("room over its limit, participant removed", "room", s.room.name, "participant", last.ID, "node", at)
	s.evict(at, last.ID, last.Identity, ReasonRoomFull)
	return last.ID != p.ID
}

// expectJoin registers a participant who is about to join, and drops expired registrations.
func (u *usage) expectJoin(identity mesh.Identity) {
	now := time.Now()
	if u.joining == nil {
		u.joining = make(map[mesh.Identity]time.Time)
	}
	sweep(u.joining, &u.sweptAt, now)
	u.joining[identity] = now.Add(2 * seatReservation)
}

// sweep drops the entries that have expired, at most once a second.
func sweep(entries map[mesh.Identity]time.Time, sweptAt *time.Time, now time.Time) {
	if now.Sub(*sweptAt) >= time.Second {
		*sweptAt = now
		maps.DeleteFunc(entries, func(_ mesh.Identity, until time.Time) bool { return now.After(until) })
	}
}

// peopleLocked reports whether people are in the room or joining it; helpers do not count. The caller holds mu.
func (r *room) peopleLocked(now time.Time) bool {
	return r.roster.PeopleElsewhere() || r.peopleHereLocked(now)
}

// peopleHereLocked is peopleLocked for this node only.
func (r *room) peopleHereLocked(now time.Time) bool {
	switch {
	case r.ended:
		return false
	case r.usage.handles == 0:
		return false
	case r.roster.PeopleHere() || len(r.roster.Own) == 0: // a handle without participants belongs to a join in progress
		return true
	}
	for _, until := range r.usage.joining {
		if now.Before(until) {
			return true
		}
	}
	return false
}
