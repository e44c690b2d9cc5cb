package directory

import (
	"context"
	"fmt"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file serves observers that keep what has begun, and have to find the ends that no owner could announce.

// IsOpen reports whether the room with an ID is open. It returns false only if a quorum confirms that. Errors: ErrUnavailable.
func (d *Directory) IsOpen(ctx context.Context, name mesh.RoomName, id mesh.RoomID) (bool, error) {
	if o, _ := d.deps.Owners.Lookup(name); o.ID == id {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	o, _, err := d.arbiter.Current(ctx, name)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return o.ID == id, nil
}

// Attendance returns who is in an open room, according to its owner. If that has failed, this node takes the room over. Errors: ErrUnavailable,
// also without a quorum, and ErrNoRoom.
func (d *Directory) Attendance(ctx context.Context, name mesh.RoomName, id mesh.RoomID) (map[mesh.ParticipantID]bool, error) {
	if !d.cluster.Quorum() {
		return nil, ErrUnavailable
	}
	a, err := d.call(ctx, name, &pb.Request{Ask: &pb.Request_List{List: &pb.List{}}})
	if err != nil {
		return nil, err
	}
	if a.room.ID != id {
		return nil, ErrNoRoom
	}
	present := make(map[mesh.ParticipantID]bool, len(a.participants))
	for i := range a.participants {
		present[a.participants[i].ID] = true
	}
	return present, nil
}

// NoteAbsent tells a room on this node that an observer has reported the departure of a participant, with the given Event.Absences. If the
// participant returns, that is a new join.
func (d *Directory) NoteAbsent(ctx context.Context, name mesh.RoomName, id mesh.RoomID, who mesh.ParticipantID, absences uint32) {
	r := d.find(name)
	r.call(ctx, func() {
		a := &r.announcer
		if r.meta.ID != id || a.known[who] != nil {
			return
		}
		if a.absences.count[who] <= absences {
			a.absences.note(who)
			a.absences.count[who] = absences + 1
		}
		if a.settling() {
			a.closed[who] = true
		}
	})
}
