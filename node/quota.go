package node

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/quota"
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
		Cluster: n.cluster, Projects: n.projects, Present: n.quotas.isPresent, Recordings: n.quotas.recordingPlaces, Bytes: n.quotas.projectBytes,
		Subscribers: func(f func(mesh.Project, int64, int64) int64) {
			n.sfu.SetCeilings(f)
			n.recordings.SetCeilings(f)
		},
	}, reg)
	return nil
}

// projectQuotas counts requests, rooms, participants and recordings against their project's limits.
type projectQuotas struct {
	cfg        *Config
	projects   *project.Table
	quota      *quota.Quota
	ownership  *raft.Ownership
	directory  *directory.Directory
	rooms      *localroom.Registry
	recordings *recording.Service
}

// admitRequest returns a *project.Refusal if a request to an API is not served for the sake of its project.
func (pq *projectQuotas) admitRequest(id mesh.Project) error {
	if err := pq.projects.Current().Admit(id); err != nil {
		return err
	}
	return pq.quota.Request(id)
}

// ceilings is localroom.Deps.Ceilings.
func (pq *projectQuotas) ceilings(id mesh.Project) mesh.Ceilings {
	return pq.projects.Current().Of(id).Limits.Ceilings()
}

func participantPlace(room mesh.RoomName, who mesh.Identity) quota.Place {
	return quota.Place{Kind: quota.Participant, Room: room, Name: string(who)}
}

func roomPlace(room mesh.RoomName) quota.Place { return quota.Place{Kind: quota.Room, Room: room} }

func (pq *projectQuotas) holdParticipant(room mesh.RoomName, who mesh.Identity) func() {
	return pq.quota.Hold(participantPlace(room, who))
}

func (pq *projectQuotas) holdRoom(room mesh.RoomName) func() { return pq.quota.Hold(roomPlace(room)) }

// placesFor returns the places that a join needs. A room with an owner has its place.
func (pq *projectQuotas) placesFor(req *signal.JoinRequest) []quota.Place {
	places := []quota.Place{participantPlace(req.Room, req.Identity)}
	if _, open := pq.ownership.Lookup(req.Room); !open {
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

func (pq *projectQuotas) isPresent(ctx context.Context, p quota.Place) bool {
	if !pq.directory.Knows(p.Room) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	_, err := findParticipant(ctx, pq.directory, p.Room, mesh.Identity(p.Name))
	return err == nil
}

// createRoom is Directory.Create within the project's limit.
func (pq *projectQuotas) createRoom(ctx context.Context, meta mesh.Room) (created mesh.Room, err error) {
	err = pq.opening(ctx, meta.Name, func() (err error) {
		created, err = pq.directory.Create(ctx, meta)
		return err
	})
	return created, err
}

// opening calls open, which may open a room on any node, unless the project has no place for that room.
func (pq *projectQuotas) opening(ctx context.Context, room mesh.RoomName, open func() error) error {
	if _, owned := pq.ownership.Lookup(room); owned {
		return open()
	}
	release, err := pq.quota.Take(ctx, roomPlace(room))
	if err != nil {
		return err
	}
	err = open()
	if e, _ := pq.ownership.Lookup(room); err == nil && e.Owner != pq.cfg.ID {
		time.AfterFunc(passesWithin, release)
	} else {
		release()
	}
	return err
}

// admitRecording is recording.Deps.Admit.
func (pq *projectQuotas) admitRecording(ctx context.Context, room mesh.RoomName, id string) error {
	release, err := pq.quota.Take(ctx, quota.Place{Kind: quota.Recording, Room: room, Name: id})
	if err == nil {
		time.AfterFunc(passesWithin, release)
	}
	return err
}

func (pq *projectQuotas) recordingPlaces() (places []quota.Place) {
	for id, room := range pq.recordings.Running() {
		places = append(places, quota.Place{Kind: quota.Recording, Room: room, Name: id})
	}
	return places
}

func (pq *projectQuotas) projectBytes() map[mesh.Project]quota.Bytes {
	bytes := map[mesh.Project]quota.Bytes{}
	for id, t := range pq.rooms.Tally() {
		bytes[id] = quota.Bytes{In: t.BytesIn, Out: t.BytesOut}
	}
	for id, sent := range pq.recordings.Sent() {
		bytes[id] = quota.Bytes{In: bytes[id].In, Out: bytes[id].Out + sent.HLS}
	}
	return bytes
}

// projectNow is api.Deps.ProjectNow.
func (pq *projectQuotas) projectNow(ctx context.Context, id mesh.Project) (api.ProjectNow, []mesh.Missing, error) {
	t, missing := pq.quota.Now(ctx, id)
	return api.ProjectNow(t), missing, ctx.Err()
}
