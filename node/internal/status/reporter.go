package status

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/internal/load"
	"github.com/meridian-sfu/meridian/node/survey"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// ReporterDeps has what NewReporter builds on.
type ReporterDeps struct {
	Gossip    *gossip.Gossip
	Cluster   *cluster.Cluster
	Raft      *raft.Ownership
	Cascade   *cascade.Cascade
	Directory *directory.Directory
	Rooms     *localroom.Registry
	DB        *db.DB
	Webhooks  *webhook.Webhooks
	Load      *load.Meter
	Draining  *drain.State
	Origins   *edge.Origins
	Warnings  *warnings.Warnings

	Addresses func() []api.PublicAddress
	Revoked   func(mesh.NodeID) bool // whether an operator has revoked a node
	Digests   func() Digests         // of the configuration in force
	History   func() ([]byte, error) // of this node's load
	Backups   func() backup.Status

	OnlyCopies func() (recordings int, bytes int64)
}

// Reporter describes the node and its mesh for the status API and the console.
type Reporter struct {
	cfg  Config
	deps ReporterDeps
	log  *slog.Logger

	survey *survey.Survey
}

// NewReporter creates the reporter, which also answers the surveys of other nodes.
func NewReporter(cfg Config, deps ReporterDeps, log *slog.Logger) *Reporter {
	sr := &Reporter{cfg: cfg, deps: deps, log: log}
	answers := survey.Deps{Cluster: deps.Cluster, View: sr.encodeView, Usage: deps.History}
	sr.survey = survey.New(survey.DefaultConfig(), answers, log)
	return sr
}

// Status returns the state of the mesh as known to this node.
func (sr *Reporter) Status(context.Context) api.Status {
	s := api.Status{
		Node: sr.cfg.Node, Region: sr.cfg.Region, Version: sr.cfg.Version,
		Time: time.Now(), UptimeSec: time.Since(sr.cfg.Started).Seconds(), Draining: sr.deps.Draining.Active(),
		Warnings:        sr.deps.Warnings.Texts(),
		PublicAddresses: sr.deps.Addresses(), Ownership: sr.ownershipStatus(), Nodes: sr.nodeStatuses(),
		Rooms:      sr.roomStatuses(),
		Redundancy: sr.redundancy(),
		Backups:    new(api.Backups(sr.deps.Backups())),
	}
	if d := sr.deps.DB.Status(); d.Leader != "" {
		s.Database = &api.DatabaseStatus{Leader: d.Leader, Voters: d.Voters, Copies: d.Copies}
	}
	s.UnmirroredRecordings.Count, s.UnmirroredRecordings.Bytes = sr.deps.OnlyCopies()
	for _, l := range sr.deps.Cascade.Links() {
		s.Links = append(s.Links, sr.linkStatus(l))
	}
	return s
}

func (sr *Reporter) ownershipStatus() api.OwnershipStatus {
	o := sr.deps.Raft.Status()
	return api.OwnershipStatus{
		State: string(o.Role), Leader: o.Leader, Term: o.Term, Applied: o.Applied,
		Voters: append([]mesh.NodeID{}, o.Voters...), WaitsFor: o.WaitsFor,
	}
}

// nodeStatuses returns the members of the mesh, as known by gossip.
func (sr *Reporter) nodeStatuses() []api.NodeStatus {
	rtt := map[mesh.NodeID]time.Duration{}
	for _, l := range sr.deps.Cascade.Links() {
		rtt[l.Peer] = l.RTT
	}
	nodes := []api.NodeStatus{}
	for _, m := range sr.deps.Gossip.Members() {
		state := "alive"
		if !sr.deps.Cluster.Alive(m.ID) {
			state = "suspect"
		}
		r := rtt[m.ID]
		if r == 0 {
			r, _ = sr.deps.Gossip.RTT(m.ID)
		}
		nodes = append(nodes, api.NodeStatus{
			ID: m.ID, Region: m.Region, Zone: m.Zone, URL: m.ClientURL, MeshAddr: m.MeshAddr.String(), Version: m.Version,
			Latitude: m.Latitude, Longitude: m.Longitude, State: state, Draining: m.Draining, Ephemeral: m.Ephemeral,
			Failing: m.Failing, CPU: m.Load.CPU,
			EgressBitrate: m.Load.EgressBitrate, Participants: m.Load.Participants, Capacity: m.Load.Capacity,
			RTTMs: milliseconds(r),
		})
	}
	return nodes
}

func (sr *Reporter) linkStatus(l cascade.LinkStatus) api.LinkStatus {
	rates := sr.deps.Load.Link(l.Peer)
	out := api.LinkStatus{
		Peer: l.Peer, State: "down", RTTMs: milliseconds(l.RTT), Loss: l.LossIn, ResidualLoss: l.LossRepaired, Lanes: l.Lanes,
		PacketsSent: l.Out.AudioPackets + l.Out.VideoPackets, PacketsReceived: l.In.AudioPackets + l.In.VideoPackets,
		VideoBytesSent: l.Out.VideoBytes, VideoBytesReceived: l.In.VideoBytes,
		SendBitrate: rates.Out, ReceiveBitrate: rates.In, Flows: []api.FlowStatus{},
		RateState: l.Rate.State, Estimate: uint64(l.Rate.Estimate), QueueMs: milliseconds(l.Rate.Queue), Withheld: l.Withheld,
	}
	if l.Doubtful && l.Up {
		out.State = "suspect"
	} else if l.Up {
		out.State = "up"
	} else if _, wasUp := sr.deps.Cascade.Alive(l.Peer); !wasUp {
		out.State = "connecting"
	}
	for _, dropped := range l.Drops {
		out.PacketsDropped += dropped
	}
	for _, f := range l.Flows {
		flow := api.FlowStatus{Room: f.Room, Source: f.Source, Direction: "send", Kind: kindName(f.Kind)}
		if f.Direction == "in" {
			flow.Direction = "receive"
		}
		flow.Origin = sr.originOf(f.Room, f.Source)
		for e := range uint8(rtpstream.MaxEncodings) {
			if f.Encodings.Has(e) {
				flow.Encodings = append(flow.Encodings, strconv.Itoa(int(e)))
			}
		}
		out.Flows = append(out.Flows, flow)
	}
	return out
}

// originOf returns the node where a source is published, or an empty ID if this node does not know it.
func (sr *Reporter) originOf(name mesh.RoomName, id mesh.SourceID) (origin mesh.NodeID) {
	if r := sr.deps.Rooms.Find(name); r != nil {
		r.View(func(state *room.Room) {
			if p, _, ok := state.Publisher(id); ok {
				origin = p.Node
			}
		})
	}
	return origin
}

// roomStatuses returns the rooms with participants on this node, and those that it only owns or mirrors.
func (sr *Reporter) roomStatuses() []api.RoomStatus {
	var rooms []api.RoomStatus
	here := map[mesh.RoomName]bool{}
	for _, r := range sr.deps.Rooms.All() {
		if status, ok := detailedRoomStatus(r); ok {
			here[status.Name] = true
			rooms = append(rooms, status)
		}
	}
	for _, r := range sr.deps.Directory.Rooms() {
		if !here[r.Room.Name] {
			rooms = append(rooms, roomStatus(r.Room))
		}
	}
	slices.SortFunc(rooms, func(a, b api.RoomStatus) int { return cmp.Compare(a.Name, b.Name) })
	return rooms
}

// detailedRoomStatus describes a room with all its participants. It reports false if the room has been closed on this
// node.
func detailedRoomStatus(r *localroom.Room) (status api.RoomStatus, ok bool) {
	ok = r.View(func(state *room.Room) {
		status = roomStatus(state.Meta())
		for p := range state.All() {
			ps := participantStatus(p)
			if stats, here := r.Reception(p.ID); here {
				ps.Reception = receptionStatus(stats)
			}
			for i := range ps.Sources {
				ps.Sources[i].Watchers = len(state.Subscribers(ps.Sources[i].ID))
			}
			status.Participants = append(status.Participants, ps)
		}
	})
	return status, ok
}

func roomStatus(m mesh.Room) api.RoomStatus {
	return api.RoomStatus{
		Name: m.Name, ID: m.ID, Owner: m.Owner, Epoch: m.Epoch, Version: m.Version, Provisional: m.Owner == "",
		CreatedAt: m.CreatedAt,
		// A lifted one is MaxCeiling.
		SubscriberKbit: m.Ceilings.Subscriber % mesh.MaxCeiling, PublisherKbit: m.Ceilings.Publisher % mesh.MaxCeiling,
	}
}

func receptionStatus(s sfu.EndpointStats) *api.ReceptionStatus {
	out := &api.ReceptionStatus{
		Estimate: s.Estimate, Used: s.Used, Wish: s.Wish, QueueMs: milliseconds(s.Way.Queue), Loss: s.Way.Loss,
		State:   s.Way.State.String(),
		Sources: []api.SubscriptionStatus{},
	}
	for _, sub := range s.Subscriptions {
		out.Sources = append(out.Sources, api.SubscriptionStatus{
			Source: sub.Source, Encoding: sub.Current, Limit: sub.Limit, Temporal: sub.LimitLayers.Temporal, Paused: sub.Paused,
		})
	}
	return out
}

func participantStatus(p mesh.Participant) api.ParticipantStatus {
	s := api.ParticipantStatus{
		ID: p.ID, Identity: p.Identity, Name: p.Name, Role: roleName(&p), Node: p.Node, Region: p.Region,
		State: stateNames[p.State], JoinedAt: p.JoinedAt,
	}
	for _, source := range p.Sources {
		s.Sources = append(s.Sources, api.SourceStatus{
			ID: source.ID, Kind: kindName(source.Kind), Type: sourceTypeNames[source.Type], MIMEType: source.MIMEType,
			Muted: source.Muted,
		})
	}
	return s
}

func roleName(p *mesh.Participant) string {
	switch {
	case p.Permission.Recorder || strings.EqualFold(p.Kind, "egress"):
		return "recorder"
	case p.Helper():
		return "agent"
	case p.Permission.Hidden:
		return "hidden"
	}
	return ""
}

func kindName(k mesh.MediaKind) string {
	if k == mesh.Audio {
		return "audio"
	}
	return "video"
}

var stateNames = map[mesh.ParticipantState]string{
	mesh.StateJoining: "joining", mesh.StateJoined: "joined", mesh.StateActive: "active",
	mesh.StateDisconnected: "disconnected",
}

var sourceTypeNames = map[mesh.SourceType]string{
	mesh.SourceUnknown: "unknown", mesh.SourceCamera: "camera", mesh.SourceMicrophone: "microphone",
	mesh.SourceScreenShare: "screen_share", mesh.SourceScreenShareAudio: "screen_share_audio",
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
