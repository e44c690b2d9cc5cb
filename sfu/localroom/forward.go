package localroom

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// forwarded is a participant in a further room. It has the identity of the original, and lists its sources. The media is not copied:
// subscribers of both rooms have the same rtpstream.Source, and another node pulls it once for both (Source.ForwardedFrom). Data messages, data
// tracks and second codecs are not forwarded. It is never recorded, because the original hears of the recordings of its own room only.
type forwarded struct {
	participant.Passive
	seat     *seat // owned by the further room's goroutine
	original *seat // owned by the goroutine of its own room
	of       mesh.ParticipantID
}

// forward shows a participant's sources in another room. It does nothing if they are there already.
func (r *Room) forward(ctx context.Context, id mesh.ParticipantID, dest mesh.RoomName) (out directory.Outcome, here bool) {
	return r.forwardAs(ctx, id, signal.JoinRequest{Room: dest})
}

// forwardAs is forward with the settings for entering the other room.
func (r *Room) forwardAs(ctx context.Context, id mesh.ParticipantID, req signal.JoinRequest) (out directory.Outcome, here bool) {
	f, dest := &forwarded{of: id}, req.Room
	r.call(func() {
		s := r.seats[id]
		req.RoomConfig.Regions = r.state.Meta().Regions
		switch here = s != nil; {
		case !here || s.shownIn[dest] != nil:
		case !s.mayForwardTo(dest):
			out = refusedTask(tooManyForwards)
		default:
			f.original, req.Identity, req.Permission, req.Claims = s, s.record.Identity, s.record.Permission, &token.Claims{Project: dest.Project(), Kind: s.record.Kind}
		}
	})
	if f.original == nil {
		return out, here
	}
	switch _, err := r.rooms.Enter(ctx, req, f); {
	case errors.Is(err, signal.ErrRoomFull):
		return refusedTask("the destination room is full"), true
	case err != nil:
		return refusedTask("the destination room cannot be opened: " + err.Error()), true
	}
	to, taken := f.seat.room, false
	to.call(func() { _, taken = to.state.ByIdentity(req.Identity) })
	if taken {
		f.seat.release()
		return refusedTask("the destination room has a participant with this identity"), true
	}
	shown := false
	r.call(func() { // in this goroutine, so that no change of the record is missed
		s := f.original
		switch here = !s.ended; {
		case !here || s.shownIn[dest] != nil:
		case !s.mayForwardTo(dest): // Other rooms were added while this one opened.
			out = refusedTask(tooManyForwards)
		default:
			if s.shownIn == nil {
				s.shownIn = map[mesh.RoomName]*forwarded{}
			}
			s.shownIn[dest], shown = f, true
			f.show(s.record.Clone())
			s.noteForwarded(dest, true)
		}
	})
	if !shown {
		f.seat.release()
	}
	return out, here
}

var _ deferredEntry = (*forwarded)(nil)

func (f *forwarded) reserved(_ context.Context, s *seat) error {
	f.seat, s.fixed = s, "the participant is forwarded from another room: do this there"
	return nil
}

// show passes the original's record to the further room. The first one makes the participant enter.
func (f *forwarded) show(p mesh.Participant) {
	s := f.seat
	s.room.post(func() {
		shown := &s.record
		shown.Name, shown.Metadata, shown.Attributes, shown.Sources = p.Name, p.Metadata, maps.Clone(p.Attributes), slices.Clone(p.Sources)
		shown.Permission, shown.Publisher, shown.Subscribers = p.Permission, p.Publisher, p.Subscribers
		shown.Permission.CanSubscribe = false
		for i := range shown.Sources {
			shown.Sources[i].ForwardedFrom, shown.Sources[i].Backup = f.original.room.name, ""
		}
		if s.ended || s.room.seats[shown.ID] == s {
			s.publish()
		} else {
			s.enter(nil)
		}
	})
}

// Muted mutes the original, because there is one source for all rooms.
func (f *forwarded) Muted(id mesh.SourceID, muted bool) {
	f.seat.room.rooms.Command(f.original.room.name, f.of, directory.Mute{Source: id, Muted: muted})
}

func (f *forwarded) Left(int32) {
	f.original.room.post(func() {
		delete(f.original.shownIn, f.seat.room.name)
		f.original.noteForwarded(f.seat.room.name, false)
	})
}

// maxForwardedBytes limits the names in a record's ForwardedTo.
const maxForwardedBytes = 8 << 10

const tooManyForwards = "the participant is forwarded to too many rooms: their names may have 8 KiB together"

func (s *seat) mayForwardTo(dest mesh.RoomName) bool {
	size := len(dest)
	for _, name := range s.record.ForwardedTo {
		if name != dest {
			size += len(name)
		}
	}
	return size <= maxForwardedBytes
}

// noteForwarded keeps a further room in the record, by which the participant's next node continues to forward it.
func (s *seat) noteForwarded(dest mesh.RoomName, shown bool) {
	switch i := slices.Index(s.record.ForwardedTo, dest); {
	case shown && i < 0:
		s.record.ForwardedTo = append(slices.Clip(s.record.ForwardedTo), dest)
	case !shown && i >= 0:
		s.record.ForwardedTo = slices.Delete(slices.Clone(s.record.ForwardedTo), i, i+1)
	default:
		return
	}
	s.publish()
}

const (
	// forwardTries is for how many seconds the former node's copy of a participant may stay in the further room.
	forwardTries = 30
	// unreportedFor is how long before a move a removal from that room may be missing in the record.
	unreportedFor = 10 * time.Second
)

// resumeForwarding forwards a participant that has come from another node to the rooms in its record. It opens none of
// them, and leaves out those from which the participant was removed meanwhile.
func (s *Session) resumeForwarding() {
	if s.arrival.forwarding {
		return
	}
	s.arrival.forwarding = true
	r, id := s.room, s.record.ID
	for _, dest := range s.record.ForwardedTo {
		as := &token.Claims{
			Project: dest.Project(), Identity: s.record.Identity, Grant: token.Grant{Room: dest.Local()},
			NotBefore: s.arrival.at.Add(-unreportedFor),
		}
		r.rooms.wg.Go(func() {
			for range forwardTries {
				if revoked := r.rooms.deps.Revoked; revoked != nil && revoked(as) {
					break
				}
				ctx, cancel := context.WithTimeout(context.Background(), findTimeout)
				out, here := r.forwardAs(ctx, id, signal.JoinRequest{Room: dest, RoomMustExist: true})
				cancel()
				if !here || out.Problem == 0 {
					return
				}
				time.Sleep(time.Second)
			}
			s.log.Warn("participant not forwarded again after its move", "to", dest)
			r.post(func() { s.noteForwarded(dest, s.shownIn[dest] != nil) })
		})
	}
}
