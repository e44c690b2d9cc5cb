package node

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/project"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/quota"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file applies the limits of projects. Whatever opens a room or brings a participant takes a place first. The directory and the rooms hold a
// place for all that they have, so what comes from another node counts, and is never refused. Agents and ringing devices count like people, because a
// project's own tokens say who is one.

const (
	// passesWithin is how long a place is kept for a room that another node opens, or a recording that is about to run.
	passesWithin = 2 * time.Second
	// movesWithin is how long a place is kept for a participant who is sent to another room.
	movesWithin = 10 * time.Second
)

func (n *Node) buildQuota(reg prometheus.Registerer) error {
	n.quota = quota.New(quota.Deps{
		Cluster: n.cluster, Projects: n.projects, Present: n.isPresent, Recordings: n.recordingPlaces, Bytes: n.projectBytes,
		Subscribers: func(f func(mesh.Project, int64, int64) int64) { n.sfm.SetCeilings(f) },
	}, reg)
	return nil
}

// admitRequest returns a *project.Refusal if a request to an API is not served for the sake of its project.
func (n *Node) admitRequest(id mesh.Project) error {
	if err := n.projects.Current().Admit(id); err != nil {
		return err
	}
	return n.quota.Request(id)
}

func participantPlace(room mesh.RoomName, who mesh.Identity) quota.Place {
	return quota.Place{Kind: quota.Participant, Room: room, Name: string(who)}
}

func roomPlace(room mesh.RoomName) quota.Place { return quota.Place{Kind: quota.Room, Room: room} }

func (n *Node) holdParticipant(room mesh.RoomName, who mesh.Identity) func() {
	return n.quota.Hold(participantPlace(room, who))
}

func (n *Node) holdRoom(room mesh.RoomName) func() { return n.quota.Hold(roomPlace(room)) }

// placesFor returns the places that a join needs. A room with an owner has its place.
func (n *Node) placesFor(req *signal.JoinRequest) []quota.Place {
	places := []quota.Place{participantPlace(req.Room, req.Identity)}
	if _, open := n.ownership.Lookup(req.Room); !open {
		places = append(places, roomPlace(req.Room))
	}
	return places
}

// joinRefusal converts a project's refusal for a client.
func joinRefusal(err error) error {
	if refused, ok := errors.AsType[*project.Refusal](err); ok {
		return &signal.RefusedError{Status: refused.Status, Text: refused.Error()}
	}
	return err
}

func (n *Node) isPresent(ctx context.Context, p quota.Place) bool {
	if !n.directory.Knows(p.Room) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	_, err := (*roomsAPI)(n).GetParticipant(ctx, p.Room, mesh.Identity(p.Name))
	return err == nil
}

// createRoom is Directory.Create within the project's limit.
func (n *Node) createRoom(ctx context.Context, meta mesh.Room) (created mesh.Room, err error) {
	err = n.opening(ctx, meta.Name, func() (err error) {
		created, err = n.directory.Create(ctx, meta)
		return err
	})
	return created, err
}

// opening calls open, which may open a room on any node, unless the project has no place for that room.
func (n *Node) opening(ctx context.Context, room mesh.RoomName, open func() error) error {
	if _, owned := n.ownership.Lookup(room); owned {
		return open()
	}
	release, err := n.quota.Take(ctx, roomPlace(room))
	if err != nil {
		return err
	}
	err = open()
	if e, _ := n.ownership.Lookup(room); err == nil && e.Owner != n.cfg.ID {
		time.AfterFunc(passesWithin, release)
	} else {
		release()
	}
	return err
}

// admitRecording is recording.Deps.Admit.
func (n *Node) admitRecording(ctx context.Context, room mesh.RoomName, id string) error {
	release, err := n.quota.Take(ctx, quota.Place{Kind: quota.Recording, Room: room, Name: id})
	if err == nil {
		time.AfterFunc(passesWithin, release)
	}
	return err
}

func (n *Node) recordingPlaces() (places []quota.Place) {
	for id, room := range n.recordings.Running() {
		places = append(places, quota.Place{Kind: quota.Recording, Room: room, Name: id})
	}
	return places
}

func (n *Node) projectBytes() map[mesh.Project]quota.Bytes {
	bytes := map[mesh.Project]quota.Bytes{}
	for id, t := range n.rooms.Tally() {
		bytes[id] = quota.Bytes{In: t.BytesIn, Out: t.BytesOut}
	}
	return bytes
}

// projectNow is api.Deps.ProjectNow.
func (n *Node) projectNow(ctx context.Context, id mesh.Project) (api.ProjectNow, error) {
	t, err := n.quota.Now(ctx, id)
	return api.ProjectNow(t), err
}
