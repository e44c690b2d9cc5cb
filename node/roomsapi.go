package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/directory"
	"github.com/meridian-sfu/meridian/node/internal/dispatch"
)

// roomsAPI implements the server API's methods for rooms. The directory forwards them to the owners of the rooms.
type roomsAPI Node

var (
	_ api.Rooms  = (*roomsAPI)(nil)
	_ api.Lister = (*roomsAPI)(nil)
)

var errRoomsUnknown = api.Fail(api.ErrUnavailable, "this node has not reached a quorum since it started, so it does not know the rooms: repeat the request, or use another node")

// apiError converts errors of the directory.
func apiError(err error) error {
	switch {
	case err == nil:
		return nil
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
func (n *roomsAPI) ListRooms(ctx context.Context, names []mesh.RoomName) ([]api.RoomInfo, error) {
	if len(names) == 0 {
		names = n.roomNames()
	}
	figures, recorded := n.figures(ctx, names, names)
	out := make([]api.RoomInfo, len(figures))
	for i, f := range figures {
		out[i] = api.RoomInfo{Room: f.Room, Participants: f.Participants, Publishers: f.Publishers, Recording: recorded[f.Room.Name]}
	}
	return out, ctx.Err()
}

// CheckList keeps the server API from listing rooms before this node knows them.
func (n *roomsAPI) CheckList() error {
	if !n.ownership.CaughtUp() {
		return errRoomsUnknown
	}
	return nil
}

// roomNames returns the names of all rooms that may be open.
func (n *roomsAPI) roomNames() (names []mesh.RoomName) {
	for _, e := range n.ownership.Entries() {
		names = append(names, e.Room)
	}
	for _, r := range n.directory.Rooms() {
		if r.Role == directory.RoleProvisional {
			names = append(names, r.Room.Name)
		}
	}
	return names
}

// RoomNames implements api.Lister.
func (n *roomsAPI) RoomNames(p mesh.Project) []mesh.RoomName {
	return slices.DeleteFunc(n.roomNames(), func(room mesh.RoomName) bool { return room.Project() != p })
}

// info adds the numbers of participants to the record of a room. A room that is new has no recording yet, so its homes are not asked.
func (n *roomsAPI) info(ctx context.Context, meta mesh.Room, isNew bool) api.RoomInfo {
	names := []mesh.RoomName{meta.Name}
	recordable := names
	if isNew {
		recordable = nil
	}
	figures, recorded := n.figures(ctx, names, recordable)
	info := api.RoomInfo{Room: meta, Recording: recorded[meta.Name]}
	for _, f := range figures {
		info.Participants, info.Publishers = f.Participants, f.Publishers
	}
	return info
}

// figures asks the owners of some rooms for their figures, and meanwhile the homes of some whether they are being recorded.
func (n *roomsAPI) figures(ctx context.Context, names, recordable []mesh.RoomName) ([]directory.RoomFigures, map[mesh.RoomName]bool) {
	recorded := make(chan map[mesh.RoomName]bool, 1)
	go func() { recorded <- n.recordings.RecordedAmong(ctx, recordable) }()
	return n.directory.Figures(ctx, names), <-recorded
}

// CreateRoom implements api.Rooms. A new room gets the node's defaults for zero fields; an open room keeps its values.
func (n *roomsAPI) CreateRoom(ctx context.Context, c api.CreateRoom) (api.RoomInfo, error) {
	var err error
	if c.Regions, err = (*Node)(n).withProjectPin(c.Name, c.Regions); err == nil {
		_, err = (*Node)(n).pinFor(c.Name, c.Regions)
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
	created, err := (*Node)(n).createRoom(ctx, mesh.Room{
		Agents: agents, Regions: c.Regions,
		Name: c.Name, Metadata: c.Metadata, CreatedAt: now,
		EmptyTimeout: c.EmptyTimeout, DepartureTimeout: c.DepartureTimeout, MaxParticipants: c.MaxParticipants,
		MinPlayoutDelay: c.MinPlayoutDelay, MaxPlayoutDelay: c.MaxPlayoutDelay, SyncStreams: c.SyncStreams,
	})
	if err != nil {
		return api.RoomInfo{}, apiError(err)
	}
	if err = n.sendAgents(ctx, created, dispatches); err != nil {
		return api.RoomInfo{}, err
	}
	return n.info(ctx, created, created.CreatedAt.Equal(now)), nil
}

// DeleteRoom implements api.Rooms.
func (n *roomsAPI) DeleteRoom(ctx context.Context, room mesh.RoomName) error {
	return apiError(n.directory.EndRoom(ctx, room))
}

// endRoomsOf is the purge of a project's rooms. Each node ends those that it owns, many at a time, since each waits for its commit.
func (n *Node) endRoomsOf(ctx context.Context, p mesh.Project) error {
	const parallel = 64
	rooms := slices.DeleteFunc(n.directory.Rooms(), func(r directory.RoomStatus) bool { return r.Room.Name.Project() != p || r.Role == directory.RoleEdge })
	var g errgroup.Group
	g.SetLimit(parallel)
	for _, r := range rooms {
		g.Go(func() error {
			if err := n.directory.EndRoom(ctx, r.Room.Name); !errors.Is(err, directory.ErrNoRoom) {
				return err
			}
			return nil
		})
	}
	return g.Wait()
}

// UpdateRoomMetadata implements api.Rooms.
func (n *roomsAPI) UpdateRoomMetadata(ctx context.Context, room mesh.RoomName, metadata string) (api.RoomInfo, error) {
	meta, err := n.directory.UpdateRoom(ctx, room, metadata)
	if err != nil {
		return api.RoomInfo{}, apiError(err)
	}
	return n.info(ctx, meta, false), nil
}

// ListParticipants implements api.Rooms.
func (n *roomsAPI) ListParticipants(ctx context.Context, room mesh.RoomName) ([]mesh.Participant, error) {
	people, err := n.directory.Participants(ctx, room)
	return people, apiError(err)
}

// GetParticipant implements api.Rooms.
func (n *roomsAPI) GetParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity) (mesh.Participant, error) {
	people, err := n.directory.Participants(ctx, room)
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

// RemoveParticipant implements api.Rooms.
func (n *roomsAPI) RemoveParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity) error {
	err := n.directory.Moderate(ctx, room, id, directory.Evict{Reason: directory.ReasonRemoved})
	if errors.Is(err, directory.ErrNoRoom) && !n.cluster.Quorum() { // Callers take "not found" for done.
		return api.Fail(api.ErrUnavailable, "this node has no quorum, and the room may be open on nodes that it cannot reach: repeat the request")
	}
	return apiError(err)
}

// UpdateParticipant implements api.Rooms. It returns the record as it will be after the participant's node has applied the change.
func (n *roomsAPI) UpdateParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity, u api.ParticipantUpdate) (mesh.Participant, error) {
	p, err := n.GetParticipant(ctx, room, id)
	if err == nil {
		err = refuseForwarded(&p)
	}
	if err != nil {
		return p, err
	}
	p = p.Clone()
	change := directory.Change{Attributes: u.Attributes, Permission: u.Permission}
	if u.Name != "" {
		change.Name, p.Name = &u.Name, u.Name
	}
	if u.Metadata != "" {
		change.Metadata, p.Metadata = &u.Metadata, u.Metadata
	}
	if u.Permission != nil {
		p.Permission = *u.Permission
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
	return p, apiError(n.directory.Moderate(ctx, room, id, change))
}

// errRemoteUnmute protects participants: the server API must not open a microphone or camera without their consent.
var errRemoteUnmute = api.Fail(api.ErrConflict, "remote unmute not enabled: only the participant can unmute a track, unless rooms.remote_unmute is on")

// MuteSource implements api.Rooms.
func (n *roomsAPI) MuteSource(ctx context.Context, room mesh.RoomName, id mesh.Identity, source mesh.SourceID, muted bool) (mesh.Source, error) {
	p, err := n.GetParticipant(ctx, room, id)
	if err != nil {
		return mesh.Source{}, err
	}
	s, ok := p.Source(source)
	if !ok {
		return mesh.Source{}, api.ErrNoTrack
	}
	if !muted && !n.cfg.Rooms.RemoteUnmute {
		return mesh.Source{}, errRemoteUnmute
	}
	out := *s
	out.Muted = muted
	return out, apiError(n.directory.Moderate(ctx, room, id, directory.Mute{Source: source, Muted: muted}))
}

// SendData implements api.Rooms.
func (n *roomsAPI) SendData(ctx context.Context, room mesh.RoomName, m mesh.DataMessage) error {
	return apiError(n.directory.SendData(ctx, room, m))
}
