package bridge

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// CallRooms adapts the rooms of one project to package calls. That package looks into rooms again and again, so a
// command that fails is repeated.
type CallRooms struct {
	directory *directory.Directory
	project   mesh.Project
}

// NewCallRooms creates the bridge.
func NewCallRooms(dir *directory.Directory, id mesh.Project) CallRooms {
	return CallRooms{directory: dir, project: id}
}

var _ calls.Rooms = CallRooms{}

// Participants implements calls.Rooms.
func (r CallRooms) Participants(ctx context.Context, room string) ([]calls.Participant, error) {
	people, err := r.directory.Participants(ctx, r.project.Room(room))
	if errors.Is(err, directory.ErrNoRoom) {
		return nil, nil
	}
	out := make([]calls.Participant, len(people))
	for i, p := range people {
		out[i] = calls.Participant{
			Identity: string(p.Identity), User: p.Attributes[mesh.UserAttribute], Helper: p.Helper(), Waiting: p.Ringing(),
			Outsider:   outsiderOf(&p),
			Connecting: p.State != mesh.StateActive,
		}
	}
	return out, err
}

// outsiderOf says what a participant is to the others. A hidden one is nothing to them, unless the room shows it as its
// recording.
func outsiderOf(p *mesh.Participant) call.Outsider {
	switch {
	case p.Permission.Recorder:
		return call.OutsideRecording
	case p.Permission.Hidden:
		return ""
	case p.Helper():
		return call.OutsideAgent
	}
	return call.OutsideParticipant
}

// Admit implements calls.Rooms.
func (r CallRooms) Admit(ctx context.Context, room, identity string) {
	may := &mesh.Permission{CanSubscribe: true, CanPublish: true, CanPublishData: true}
	_ = r.directory.Moderate(ctx, r.project.Room(room), mesh.Identity(identity), directory.Change{Permission: may})
}

// Remove implements calls.Rooms.
func (r CallRooms) Remove(ctx context.Context, room, identity string) {
	_ = r.directory.Moderate(ctx, r.project.Room(room), mesh.Identity(identity), directory.Evict{
		Reason: directory.ReasonRemoved,
	})
}

// End implements calls.Rooms. It tries again while the room changes its owner.
func (r CallRooms) End(ctx context.Context, room string) {
	for errors.Is(r.directory.EndRoom(ctx, r.project.Room(room)), directory.ErrUnavailable) {
		if !wait.For(ctx, time.Second/4) {
			return
		}
	}
}

// Mute is calls.Deps.Mute. It leaves the audio of a shared screen.
func (r CallRooms) Mute(ctx context.Context, local string, identities []string) error {
	room := r.project.Room(local)
	people, err := r.directory.Participants(ctx, room)
	if errors.Is(err, directory.ErrNoRoom) {
		return nil
	}
	errs := make([]error, len(people))
	var wg sync.WaitGroup
	for k := range people {
		if p := &people[k]; slices.Contains(identities, string(p.Identity)) {
			wg.Go(func() { errs[k] = r.muteMicrophones(ctx, room, p) })
		}
	}
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

func (r CallRooms) muteMicrophones(ctx context.Context, room mesh.RoomName, p *mesh.Participant) error {
	for k := range p.Sources {
		if s := &p.Sources[k]; s.Kind == mesh.Audio && s.Type != mesh.SourceScreenShareAudio {
			err := r.directory.Moderate(ctx, room, p.Identity, directory.Mute{Source: s.ID, Muted: true})
			if errors.Is(err, directory.ErrUnavailable) {
				return err // After other errors the participant has left.
			}
		}
	}
	return nil
}

// OwnedRooms is calls.Deps.OwnedRooms.
func OwnedRooms(dir *directory.Directory) (names []mesh.RoomName) {
	for _, r := range dir.Rooms() {
		if r.Role != directory.RoleEdge {
			names = append(names, r.Room.Name)
		}
	}
	return append(names, dir.Orphans()...)
}
