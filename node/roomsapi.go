package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/quota"
	"github.com/meridian-sfu/meridian/tenant/revocation"
)

// roomsAPI implements the server API's methods for rooms. The directory forwards them to the owners of the rooms.
type roomsAPI struct {
	cfg         *Config
	quota       *quota.Quota
	gossip      *gossip.Gossip
	cluster     *cluster.Cluster
	ownership   *raft.Ownership
	revocations *revocation.Store
	directory   *directory.Directory
	ingresses   *ingress.Service
	recordings  *recording.Service
	agents      *agents.Agents
	pins        *regionPins
	quotas      *projectQuotas
	callBridge  *callBridge
}

var (
	_ api.Rooms  = (*roomsAPI)(nil)
	_ api.Lister = (*roomsAPI)(nil)
)

var errRoomsUnknown = api.Fail(api.ErrUnavailable, "this node has not reached a quorum since it started, so it does not know the rooms: repeat the request, or use another node")

// apiError converts errors of the directory.
func apiError(err error) error {
	_, refused := errors.AsType[*directory.RefusedError](err)
	switch {
	case err == nil:
		return nil
	case refused:
		return api.Fail(api.ErrConflict, err.Error())
	case errors.Is(err, directory.ErrNoRoom):
		return api.ErrNoRoom
	case errors.Is(err, directory.ErrNoParticipant):
		return api.ErrNoParticipant
	case errors.Is(err, directory.ErrInvalid), errors.Is(err, directory.ErrUnsupported):
		return api.Fail(api.ErrConflict, err.Error())
	case errors.Is(err, directory.ErrUnavailable):
		return api.Fail(api.ErrUnavailable, err.Error())
	case errors.Is(err, directory.ErrPinned):
		return api.Fail(api.ErrConflict, err.Error())
	}
	return err
}

// ListRooms implements api.Rooms. It lists all rooms with an owner, and the rooms of this node that have none yet.
func (ra *roomsAPI) ListRooms(ctx context.Context, names []mesh.RoomName) ([]api.RoomInfo, error) {
	if len(names) == 0 {
		names = roomNames(ra.ownership, ra.directory)
	}
	figures, recorded := ra.figures(ctx, names, names)
	out := make([]api.RoomInfo, len(figures))
	for i, f := range figures {
		out[i] = api.RoomInfo{Room: f.Room, Participants: f.Participants, Publishers: f.Publishers, Recording: recorded[f.Room.Name]}
		out[i].Unanswered = f.Unanswered
	}
	return out, ctx.Err()
}

// CheckList keeps the server API from listing rooms before this node knows them.
func (ra *roomsAPI) CheckList() error {
	if !ra.ownership.CaughtUp() {
		return errRoomsUnknown
	}
	return nil
}

// roomNames returns the names of all rooms that may be open.
func roomNames(table *raft.Ownership, dir *directory.Directory) (names []mesh.RoomName) {
	for _, e := range table.Entries() {
		names = append(names, e.Room)
	}
	for _, r := range dir.Rooms() {
		if r.Role == directory.RoleProvisional {
			names = append(names, r.Room.Name)
		}
	}
	return names
}

// RoomNames implements api.Lister.
func (ra *roomsAPI) RoomNames(p mesh.Project) []mesh.RoomName {
	return slices.DeleteFunc(roomNames(ra.ownership, ra.directory), func(room mesh.RoomName) bool { return room.Project() != p })
}

// info adds the numbers of participants to the record of a room. A room that is new has no recording yet, so its homes are not asked.
func (ra *roomsAPI) info(ctx context.Context, meta mesh.Room, isNew bool) api.RoomInfo {
	names := []mesh.RoomName{meta.Name}
	recordable := names
	if isNew {
		recordable = nil
	}
	figures, recorded := ra.figures(ctx, names, recordable)
	info := api.RoomInfo{Room: meta, Recording: recorded[meta.Name]}
	for _, f := range figures {
		info.Participants, info.Publishers = f.Participants, f.Publishers
	}
	return info
}

// figures asks the owners of some rooms for their figures, and meanwhile the homes of some whether they are being recorded.
func (ra *roomsAPI) figures(ctx context.Context, names, recordable []mesh.RoomName) ([]directory.RoomFigures, map[mesh.RoomName]bool) {
	recorded := make(chan map[mesh.RoomName]bool, 1)
	go func() { recorded <- ra.recordings.RecordedAmong(ctx, recordable) }()
	return ra.directory.Figures(ctx, names), <-recorded
}

// CreateRoom implements api.Rooms. A new room gets the node's defaults for zero fields; an open room keeps its values.
func (ra *roomsAPI) CreateRoom(ctx context.Context, c api.CreateRoom) (api.RoomInfo, error) {
	var err error
	if c.Regions, err = ra.pins.withProjectPin(c.Name, c.Regions); err == nil {
		_, err = ra.pins.pinFor(c.Name, c.Regions)
	}
	if err != nil && !errors.Is(err, directory.ErrPinned) { // Create asks the owner about that.
		return api.RoomInfo{}, api.Fail(api.ErrConflict, err.Error())
	}
	agents, dispatches := "", []dispatch.Dispatch(nil)
	if c.Agents != nil {
		dispatches = c.Agents.Dispatches
		if agents, err = c.Agents.Text(); err != nil {
			return api.RoomInfo{}, errors.Join(api.ErrConflict, err)
		}
	}
	now := time.Now()
	created, err := ra.quotas.createRoom(ctx, mesh.Room{
		Agents: agents, Regions: c.Regions, Ceilings: c.Ceilings,
		Name: c.Name, Metadata: c.Metadata, CreatedAt: now,
		EmptyTimeout: c.EmptyTimeout, DepartureTimeout: c.DepartureTimeout, MaxParticipants: c.MaxParticipants,
		MinPlayoutDelay: c.MinPlayoutDelay, MaxPlayoutDelay: c.MaxPlayoutDelay, SyncStreams: c.SyncStreams,
	})
	if err != nil {
		return api.RoomInfo{}, apiError(err)
	}
	if err = ra.sendAgents(ctx, created, dispatches); err != nil {
		return api.RoomInfo{}, err
	}
	return ra.info(ctx, created, created.CreatedAt.Equal(now)), nil
}

// DeleteRoom implements api.Rooms.
func (ra *roomsAPI) DeleteRoom(ctx context.Context, room mesh.RoomName) error {
	return apiError(ra.directory.EndRoom(ctx, room))
}

// endRoomsOf is the purge of a project's rooms. Each node ends those that it owns, many at a time, since each waits for its commit.
func (ra *roomsAPI) endRoomsOf(ctx context.Context, p mesh.Project) error {
	const parallel = 64
	rooms := slices.DeleteFunc(ra.directory.Rooms(), func(r directory.RoomStatus) bool { return r.Room.Name.Project() != p || r.Role == directory.RoleEdge })
	var g errgroup.Group
	g.SetLimit(parallel)
	for _, r := range rooms {
		g.Go(func() error {
			if err := ra.directory.EndRoom(ctx, r.Room.Name); !errors.Is(err, directory.ErrNoRoom) {
				return err
			}
			return nil
		})
	}
	return g.Wait()
}

// UpdateRoomMetadata implements api.Rooms.
func (ra *roomsAPI) UpdateRoomMetadata(ctx context.Context, room mesh.RoomName, metadata string) (api.RoomInfo, error) {
	meta, err := ra.directory.UpdateRoom(ctx, room, metadata)
	if err != nil {
		return api.RoomInfo{}, apiError(err)
	}
	return ra.info(ctx, meta, false), nil
}

// ListParticipants implements api.Rooms.
func (ra *roomsAPI) ListParticipants(ctx context.Context, room mesh.RoomName) ([]mesh.Participant, error) {
	people, err := ra.directory.Participants(ctx, room)
	return people, apiError(err)
}

// GetParticipant implements api.Rooms.
func (ra *roomsAPI) GetParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity) (mesh.Participant, error) {
	return findParticipant(ctx, ra.directory, room, id)
}

// findParticipant looks a participant up on any node. Its errors are those of package api.
func findParticipant(ctx context.Context, dir *directory.Directory, room mesh.RoomName, id mesh.Identity) (mesh.Participant, error) {
	people, err := dir.Participants(ctx, room)
	if err != nil {
		return mesh.Participant{}, apiError(err)
	}
	for _, p := range people {
		if p.Identity == id {
			return p, nil
		}
	}
	return mesh.Participant{}, api.ErrNoParticipant
}

// UpdateParticipant implements api.Rooms. It returns the record as it will be after the participant's node has applied the change.
func (ra *roomsAPI) UpdateParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity, u api.ParticipantUpdate) (mesh.Participant, error) {
	p, err := ra.GetParticipant(ctx, room, id)
	if err == nil {
		err = refuseForwarded(&p)
	}
	if err != nil {
		return p, err
	}
	before := p
	p = p.Clone()
	change := directory.Change{Attributes: u.Attributes}
	if u.Name != "" {
		change.Name, p.Name = &u.Name, u.Name
	}
	if u.Metadata != "" {
		change.Metadata, p.Metadata = &u.Metadata, u.Metadata
	}
	if u.Permission != nil {
		p.Permission = p.Permission.Updated(*u.Permission) // also here, for a node of release 0.4
		change.Permission = new(p.Permission)
	}
	for k, v := range u.Attributes {
		if p.Attributes == nil {
			p.Attributes = map[string]string{}
		}
		if v == "" {
			delete(p.Attributes, k)
		} else {
			p.Attributes[k] = v
		}
	}
	if err := ra.directory.CheckRecord(p); err != nil && u.Permission != nil { // before the permission is recorded
		return before, api.Fail(api.ErrConflict, err.Error())
	}
	return p, ra.change(ctx, room, &before, change)
}

// errRemoteUnmute protects participants: the server API must not open a microphone or camera without their consent.
var errRemoteUnmute = api.Fail(api.ErrConflict, "remote unmute not enabled: only the participant can unmute a track, unless rooms.remote_unmute is on")

// MuteSource implements api.Rooms.
func (ra *roomsAPI) MuteSource(ctx context.Context, room mesh.RoomName, id mesh.Identity, source mesh.SourceID, muted bool) (mesh.Source, error) {
	p, err := ra.GetParticipant(ctx, room, id)
	if err != nil {
		return mesh.Source{}, err
	}
	s, ok := p.Source(source)
	if !ok {
		return mesh.Source{}, api.ErrNoTrack
	}
	if !muted && !ra.cfg.Rooms.RemoteUnmute {
		return mesh.Source{}, errRemoteUnmute
	}
	out := *s
	out.Muted = muted
	return out, apiError(ra.directory.Moderate(ctx, room, id, directory.Mute{Source: source, Muted: muted}))
}

// SendData implements api.Rooms.
func (ra *roomsAPI) SendData(ctx context.Context, room mesh.RoomName, m mesh.DataMessage) error {
	return apiError(ra.directory.SendData(ctx, room, m))
}
