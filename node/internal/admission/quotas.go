package admission

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/quota"
)

// This file applies the limits of projects. Whatever opens a room or brings a participant takes a place first. The
// directory and the rooms hold a place for all that they have, so what comes from another node counts, and is never
// refused. Agents and ringing devices count like people, because a project's own tokens say who is one.

const (
	// passesWithin is how long a place is kept for a room that another node opens, or a recording that is about to run.
	passesWithin = 2 * time.Second
	// movesWithin is how long a place is kept for a participant who is sent to another room.
	movesWithin = 10 * time.Second
)

// QuotasDeps has what NewQuotas builds on.
type QuotasDeps struct {
	Projects  *project.Table
	Quota     *quota.Quota
	Raft      *raft.Ownership
	Directory *directory.Directory
}

// Quotas counts requests, rooms, participants and recordings against their project's limits.
type Quotas struct {
	cfg  Config
	deps QuotasDeps
}

// NewQuotas creates the counter.
func NewQuotas(cfg Config, deps QuotasDeps) *Quotas {
	return &Quotas{cfg: cfg, deps: deps}
}

// AdmitRequest returns a *project.Refusal if a request to an API is not served for the sake of its project.
func (q *Quotas) AdmitRequest(id mesh.Project) error {
	if err := q.deps.Projects.Current().Admit(id); err != nil {
		return err
	}
	return q.deps.Quota.Request(id)
}

// Ceilings is localroom.Deps.Ceilings.
func (q *Quotas) Ceilings(id mesh.Project) mesh.Ceilings {
	return q.deps.Projects.Current().Of(id).Limits.Ceilings()
}

func participantPlace(room mesh.RoomName, who mesh.Identity) quota.Place {
	return quota.Place{Kind: quota.Participant, Room: room, Name: string(who)}
}

func roomPlace(room mesh.RoomName) quota.Place { return quota.Place{Kind: quota.Room, Room: room} }

// HoldParticipant is localroom.Deps.Seated.
func (q *Quotas) HoldParticipant(room mesh.RoomName, who mesh.Identity) func() {
	return q.deps.Quota.Hold(participantPlace(room, who))
}

// HoldRooms returns directory.Deps.Opened.
func HoldRooms(q *quota.Quota) func(mesh.RoomName) (release func()) {
	return func(room mesh.RoomName) func() { return q.Hold(roomPlace(room)) }
}

// Move calls move, which sends a participant to another room, and keeps a place there for it.
func (q *Quotas) Move(ctx context.Context, to mesh.RoomName, who mesh.Identity, move func() error) error {
	release := q.deps.Quota.Reserve(ctx, participantPlace(to, who))
	if err := move(); err != nil {
		release()
		return err
	}
	time.AfterFunc(movesWithin, release)
	return nil
}

// placesFor returns the places that a join needs. A room with an owner has its place.
func (q *Quotas) placesFor(req *signal.JoinRequest) []quota.Place {
	places := []quota.Place{participantPlace(req.Room, req.Identity)}
	if _, open := q.deps.Raft.Lookup(req.Room); !open {
		places = append(places, roomPlace(req.Room))
	}
	return places
}

// JoinRefusal converts a project's refusal for a client.
func JoinRefusal(err error) error {
	if refused, ok := errors.AsType[*project.Refusal](err); ok {
		return &signal.RefusedError{Status: refused.Status, Text: refused.Error()}
	}
	return err
}

// CreateRoom is Directory.Create within the project's limit.
func (q *Quotas) CreateRoom(ctx context.Context, meta mesh.Room) (created mesh.Room, err error) {
	err = q.Opening(ctx, meta.Name, func() (err error) {
		created, err = q.deps.Directory.Create(ctx, meta)
		return err
	})
	return created, err
}

// Opening calls open, which may open a room on any node, unless the project has no place for that room.
func (q *Quotas) Opening(ctx context.Context, room mesh.RoomName, open func() error) error {
	if _, owned := q.deps.Raft.Lookup(room); owned {
		return open()
	}
	release, err := q.deps.Quota.Take(ctx, roomPlace(room))
	if err != nil {
		return err
	}
	err = open()
	if e, _ := q.deps.Raft.Lookup(room); err == nil && e.Owner != q.cfg.Node {
		time.AfterFunc(passesWithin, release)
	} else {
		release()
	}
	return err
}

// AdmitRecording is recording.Deps.Admit.
func (q *Quotas) AdmitRecording(ctx context.Context, room mesh.RoomName, id string) error {
	release, err := q.deps.Quota.Take(ctx, quota.Place{Kind: quota.Recording, Room: room, Name: id})
	if err == nil {
		time.AfterFunc(passesWithin, release)
	}
	return err
}

// ProjectNow is api.Deps.ProjectNow.
func (q *Quotas) ProjectNow(ctx context.Context, id mesh.Project) (api.ProjectNow, []mesh.Missing, error) {
	t, missing := q.deps.Quota.Now(ctx, id)
	return api.ProjectNow(t), missing, ctx.Err()
}
