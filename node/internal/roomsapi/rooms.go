package roomsapi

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
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/node/internal/bridge"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/revocation"
)

// Config has the node's rules for rooms.
type Config struct {
	NoAutoCreate bool // a dispatch does not open a room
	RemoteUnmute bool // the API may unmute a track that its participant muted
}

// Deps has what New builds on.
type Deps struct {
	Gossip      *gossip.Gossip
	Cluster     *cluster.Cluster
	Raft        *raft.Ownership
	Revocations *revocation.Store
	Directory   *directory.Directory
	Ingresses   *ingress.Service
	Recordings  *recording.Service
	Agents      *agents.Agents
	Pins        *edge.Pins
	Quotas      *admission.Quotas
	Calls       *bridge.Calls
}

// Rooms implements the server API's methods for rooms.
type Rooms struct {
	cfg  Config
	deps Deps
}

// New creates the implementation.
func New(cfg Config, deps Deps) *Rooms {
	return &Rooms{cfg: cfg, deps: deps}
}

var (
	_ api.Rooms  = (*Rooms)(nil)
	_ api.Lister = (*Rooms)(nil)
)

var errRoomsUnknown = api.Fail(api.ErrUnavailable,
	"this node has not reached a quorum since it started, so it does not know the rooms: "+
		"repeat the request, or use another node")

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
func (ra *Rooms) ListRooms(ctx context.Context, names []mesh.RoomName) ([]api.RoomInfo, error) {
	if len(names) == 0 {
		names = AllNames(ra.deps.Raft, ra.deps.Directory)
	}
	figures, recorded := ra.figures(ctx, names, names)
	out := make([]api.RoomInfo, len(figures))
	for i, f := range figures {
		out[i] = api.RoomInfo{
			Room: f.Room, Participants: f.Participants, Publishers: f.Publishers, Recording: recorded[f.Room.Name],
		}
		out[i].Unanswered = f.Unanswered
	}
	return out, ctx.Err()
}

// CheckList keeps the server API from listing rooms before this node knows them.
func (ra *Rooms) CheckList() error {
	if !ra.deps.Raft.CaughtUp() {
		return errRoomsUnknown
	}
	return nil
}

// CutOff keeps the server API from giving this node's part of a list as the whole.
func (ra *Rooms) CutOff() bool { return ra.deps.Cluster.CutOff() }

// AllNames returns the names of all rooms that may be open.
func AllNames(table *raft.Ownership, dir *directory.Directory) (names []mesh.RoomName) {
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
func (ra *Rooms) RoomNames(p mesh.Project) []mesh.RoomName {
	return slices.DeleteFunc(AllNames(ra.deps.Raft, ra.deps.Directory), func(room mesh.RoomName) bool {
		return room.Project() != p
	})
}

// info adds the numbers of participants to the record of a room. A room that is new has no recording yet, so its homes
// are not asked.
func (ra *Rooms) info(ctx context.Context, meta mesh.Room, isNew bool) api.RoomInfo {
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

// figures asks the owners of some rooms for their figures, and meanwhile the homes of some whether they are being
// recorded.
func (ra *Rooms) figures(
	ctx context.Context, names, recordable []mesh.RoomName,
) ([]directory.RoomFigures, map[mesh.RoomName]bool) {
	recorded := make(chan map[mesh.RoomName]bool, 1)
	go func() { recorded <- ra.deps.Recordings.RecordedAmong(ctx, recordable) }()
	return ra.deps.Directory.Figures(ctx, names), <-recorded
}

// CreateRoom implements api.Rooms. A new room gets the node's defaults for zero fields; an open room keeps its values.
func (ra *Rooms) CreateRoom(ctx context.Context, c api.CreateRoom) (api.RoomInfo, error) {
	var err error
	if c.Regions, err = ra.deps.Pins.WithProjectPin(c.Name, c.Regions); err == nil {
		_, err = ra.deps.Pins.For(c.Name, c.Regions)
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
	created, err := ra.deps.Quotas.CreateRoom(ctx, mesh.Room{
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
func (ra *Rooms) DeleteRoom(ctx context.Context, room mesh.RoomName) error {
	return apiError(ra.deps.Directory.EndRoom(ctx, room))
}

// EndRoomsOf is the purge of a project's rooms. Each node ends those that it owns, many at a time, since each waits for
// its commit.
func (ra *Rooms) EndRoomsOf(ctx context.Context, p mesh.Project) error {
	const parallel = 64
	rooms := slices.DeleteFunc(ra.deps.Directory.Rooms(), func(r directory.RoomStatus) bool {
		return r.Room.Name.Project() != p || r.Role == directory.RoleEdge
	})
	var g errgroup.Group
	g.SetLimit(parallel)
	for _, r := range rooms {
		g.Go(func() error {
			if err := ra.deps.Directory.EndRoom(ctx, r.Room.Name); !errors.Is(err, directory.ErrNoRoom) {
				return err
			}
			return nil
		})
	}
	return g.Wait()
}

// UpdateRoomMetadata implements api.Rooms.
func (ra *Rooms) UpdateRoomMetadata(ctx context.Context, room mesh.RoomName, metadata string) (api.RoomInfo, error) {
	meta, err := ra.deps.Directory.UpdateRoom(ctx, room, metadata)
	if err != nil {
		return api.RoomInfo{}, apiError(err)
	}
	return ra.info(ctx, meta, false), nil
}

// ListParticipants implements api.Rooms.
func (ra *Rooms) ListParticipants(ctx context.Context, room mesh.RoomName) ([]mesh.Participant, error) {
	people, err := ra.deps.Directory.Participants(ctx, room)
	return people, apiError(err)
}

// GetParticipant implements api.Rooms.
func (ra *Rooms) GetParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity) (mesh.Participant, error) {
	people, err := ra.deps.Directory.Participants(ctx, room)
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

// UpdateParticipant implements api.Rooms. It returns the record as it will be after the participant's node has applied
// the change.
func (ra *Rooms) UpdateParticipant(
	ctx context.Context, room mesh.RoomName, id mesh.Identity, u api.ParticipantUpdate,
) (mesh.Participant, error) {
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
	if err := ra.deps.Directory.CheckRecord(p); err != nil && u.Permission != nil { // before the permission is recorded
		return before, api.Fail(api.ErrConflict, err.Error())
	}
	return p, ra.change(ctx, room, &before, change)
}

// errRemoteUnmute protects participants: the server API must not open a microphone or camera without their consent.
var errRemoteUnmute = api.Fail(api.ErrConflict,
	"remote unmute not enabled: only the participant can unmute a track, unless rooms.remote_unmute is on")

// MuteSource implements api.Rooms.
func (ra *Rooms) MuteSource(
	ctx context.Context, room mesh.RoomName, id mesh.Identity, source mesh.SourceID, muted bool,
) (mesh.Source, error) {
	p, err := ra.GetParticipant(ctx, room, id)
	if err != nil {
		return mesh.Source{}, err
	}
	s, ok := p.Source(source)
	if !ok {
		return mesh.Source{}, api.ErrNoTrack
	}
	if !muted && !ra.cfg.RemoteUnmute {
		return mesh.Source{}, errRemoteUnmute
	}
	out := *s
	out.Muted = muted
	return out, apiError(ra.deps.Directory.Moderate(ctx, room, id, directory.Mute{Source: source, Muted: muted}))
}

// SendData implements api.Rooms.
func (ra *Rooms) SendData(ctx context.Context, room mesh.RoomName, m mesh.DataMessage) error {
	return apiError(ra.deps.Directory.SendData(ctx, room, m))
}

var _ api.Recorder = (*Rooms)(nil)

// Recordings implements api.Recorder.
func (ra *Rooms) Recordings() api.Recordings { return ra.RecordingsOf(mesh.DefaultProject) }

// RecordingsOf returns the recordings of a project, for package api.
func (ra *Rooms) RecordingsOf(p mesh.Project) api.Recordings { return ra.deps.Recordings.In(p) }

// LinkURL implements api.Recorder.
func (ra *Rooms) LinkURL(id mesh.NodeID, pin mesh.Pin) string {
	if ra.deps.Cluster.Gone(id) { // Gossip takes longer to notice.
		id = ra.deps.Cluster.Self()
	}
	return mesh.URLs(ra.deps.Gossip.Members()).Link(id, pin)
}

// Ingresses returns the service, for package api.
func (ra *Rooms) Ingresses() api.Ingresses { return ra.deps.Ingresses }
