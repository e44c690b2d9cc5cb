package node

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/survey"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// statusReporter describes the node and its mesh for the status API and the console.
type statusReporter struct {
	cfg       *Config
	started   time.Time
	gossip    *gossip.Gossip
	cluster   *cluster.Cluster
	ownership *raft.Ownership
	cascade   *cascade.Cascade
	directory *directory.Directory
	rooms     *localroom.Registry
	webhooks  *webhook.Webhooks
	survey    *survey.Survey
	warnings  *warnings.Warnings
	load      *load
	draining  *atomic.Bool
	address   *publicAddress
	origins   *originCache
	members   *membership
	db        *db.DB
}

// status returns the state of the mesh as known to this node.
func (sr *statusReporter) status(context.Context) api.Status {
	s := api.Status{
		Node: sr.cfg.ID, Region: sr.cfg.Region, Version: sr.cfg.Version,
		Time: time.Now(), UptimeSec: time.Since(sr.started).Seconds(), Draining: sr.draining.Load(), Warnings: sr.warnings.Texts(),
		PublicAddresses: sr.address.statuses(), Ownership: sr.ownershipStatus(), Nodes: sr.nodeStatuses(), Rooms: sr.roomStatuses(),
		Redundancy: sr.redundancy(),
	}
	for _, l := range sr.cascade.Links() {
		s.Links = append(s.Links, sr.linkStatus(l))
	}
	return s
}

func (sr *statusReporter) ownershipStatus() api.OwnershipStatus {
	o := sr.ownership.Status()
	return api.OwnershipStatus{State: string(o.Role), Leader: o.Leader, Term: o.Term, Applied: o.Applied, Voters: append([]mesh.NodeID{}, o.Voters...), WaitsFor: o.WaitsFor}
}

// nodeStatuses returns the members of the mesh, as known by gossip.
func (sr *statusReporter) nodeStatuses() []api.NodeStatus {
	rtt := map[mesh.NodeID]time.Duration{}
	for _, l := range sr.cascade.Links() {
		rtt[l.Peer] = l.RTT
	}
	nodes := []api.NodeStatus{}
	for _, m := range sr.gossip.Members() {
		state := "alive"
		if !sr.cluster.Alive(m.ID) {
			state = "suspect"
		}
		r := rtt[m.ID]
		if r == 0 {
			r, _ = sr.gossip.RTT(m.ID)
		}
		nodes = append(nodes, api.NodeStatus{
			ID: m.ID, Region: m.Region, Zone: m.Zone, URL: m.ClientURL, MeshAddr: m.MeshAddr.String(), Version: m.Version,
			Latitude: m.Latitude, Longitude: m.Longitude, State: state, Draining: m.Draining, Ephemeral: m.Ephemeral, Failing: m.Failing, CPU: m.Load.CPU,
			EgressBitrate: m.Load.EgressBitrate, Participants: m.Load.Participants, Capacity: m.Load.Capacity, RTTMs: milliseconds(r),
		})
	}
	return nodes
}

func (sr *statusReporter) linkStatus(l cascade.LinkStatus) api.LinkStatus {
	rates := sr.load.rates.link(l.Peer)
	out := api.LinkStatus{
		Peer: l.Peer, State: "down", RTTMs: milliseconds(l.RTT), Loss: l.LossIn, ResidualLoss: l.LossRepaired, Lanes: l.Lanes,
		PacketsSent: l.Out.AudioPackets + l.Out.VideoPackets, PacketsReceived: l.In.AudioPackets + l.In.VideoPackets,
		VideoBytesSent: l.Out.VideoBytes, VideoBytesReceived: l.In.VideoBytes,
		SendBitrate: rates.out, ReceiveBitrate: rates.in, Flows: []api.FlowStatus{},
		RateState: l.Rate.State, Estimate: uint64(l.Rate.Estimate), QueueMs: milliseconds(l.Rate.Queue), Withheld: l.Withheld,
	}
	if l.Doubtful && l.Up {
		out.State = "suspect"
	} else if l.Up {
		out.State = "up"
	} else if _, wasUp := sr.cascade.Alive(l.Peer); !wasUp {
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
func (sr *statusReporter) originOf(name mesh.RoomName, id mesh.SourceID) (origin mesh.NodeID) {
	if r := sr.rooms.Find(name); r != nil {
		r.View(func(state *room.Room) {
			if p, _, ok := state.Publisher(id); ok {
				origin = p.Node
			}
		})
	}
	return origin
}

// roomStatuses returns the rooms with participants on this node, and those that it only owns or mirrors.
func (sr *statusReporter) roomStatuses() []api.RoomStatus {
	var rooms []api.RoomStatus
	here := map[mesh.RoomName]bool{}
	for _, r := range sr.rooms.All() {
		if status, ok := detailedRoomStatus(r); ok {
			here[status.Name] = true
			rooms = append(rooms, status)
		}
	}
	for _, r := range sr.directory.Rooms() {
		if !here[r.Room.Name] {
			rooms = append(rooms, roomStatus(r.Room))
		}
	}
	slices.SortFunc(rooms, func(a, b api.RoomStatus) int { return cmp.Compare(a.Name, b.Name) })
	return rooms
}

// detailedRoomStatus describes a room with all its participants. It reports false if the room has been closed on this node.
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
		Name: m.Name, ID: m.ID, Owner: m.Owner, Epoch: m.Epoch, Version: m.Version, Provisional: m.Owner == "", CreatedAt: m.CreatedAt,
		SubscriberKbit: m.Ceilings.Subscriber % mesh.MaxCeiling, PublisherKbit: m.Ceilings.Publisher % mesh.MaxCeiling, // A lifted one is MaxCeiling.
	}
}

func receptionStatus(s sfu.EndpointStats) *api.ReceptionStatus {
	out := &api.ReceptionStatus{
		Estimate: s.Estimate, Used: s.Used, Wish: s.Wish, QueueMs: milliseconds(s.Way.Queue), Loss: s.Way.Loss, State: s.Way.State.String(),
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
			ID: source.ID, Kind: kindName(source.Kind), Type: sourceTypeNames[source.Type], MIMEType: source.MIMEType, Muted: source.Muted,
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
	mesh.StateJoining: "joining", mesh.StateJoined: "joined", mesh.StateActive: "active", mesh.StateDisconnected: "disconnected",
}

var sourceTypeNames = map[mesh.SourceType]string{
	mesh.SourceUnknown: "unknown", mesh.SourceCamera: "camera", mesh.SourceMicrophone: "microphone",
	mesh.SourceScreenShare: "screen_share", mesh.SourceScreenShareAudio: "screen_share_audio",
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
