package node

import (
	"context"
	"errors"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/broadcast"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// standbyNodes is the number of other nodes that a viewer learns of, to go on when this one fails.
const standbyNodes = 3

func (n *Node) buildBroadcasts(prometheus.Registerer) error {
	rooms := &broadcastRooms{
		recordedRooms: recordedRooms{directory: n.directory, ownership: n.ownership, calls: &n.callBridge, entrance: &n.admitter},
		gossip:        n.gossip, cluster: n.cluster, recordings: n.recordings, pins: &n.pins, address: &n.address,
	}
	service := broadcast.New(broadcast.Deps{
		Cluster: n.cluster, Database: n.db, Rooms: rooms, Homes: rooms.homes, Removed: n.access.makerRemoved,
	}, n.log)
	n.broadcasts = api.Broadcasts{Service: service, Hosts: n.calls.IsHost, URLs: rooms.urls}
	return nil
}

// makerRemoved is broadcast.Deps.Removed: by the server API, or by a host of the call.
func (ap *accessPolicy) makerRemoved(ctx context.Context, room mesh.RoomName, m *broadcast.Maker) bool {
	c := &token.Claims{Project: room.Project(), User: m.User, Grant: token.Grant{Room: room.Local()}}
	return ap.revocations.Refuses(room, m.Identity, m.Token) ||
		errors.Is(ap.calls.Allows(ctx, c, m.Identity, token.Review), call.ErrRemoved)
}

// broadcastRooms adapts rooms and their recordings to package broadcast.
type broadcastRooms struct {
	recordedRooms
	gossip     *gossip.Gossip
	cluster    *cluster.Cluster
	recordings *recording.Service
	pins       *regionPins
	address    *publicAddress
}

var _ broadcast.Rooms = (*broadcastRooms)(nil)

func (br *broadcastRooms) homes(room mesh.RoomName) []mesh.NodeID {
	inside := br.cluster.Among(br.pins.pinOf(room), br.cluster.Live())
	if staying := slices.DeleteFunc(slices.Clone(inside), func(id mesh.NodeID) bool {
		m, _ := br.gossip.Lookup(id)
		return m.Draining
	}); len(staying) > 0 {
		return staying
	}
	return inside
}

// urls is api.Broadcasts.URLs. Each node names other ones, so that its viewers do not all go to one.
func (br *broadcastRooms) urls() []string {
	urls := []string{br.address.clientURL()}
	for _, id := range cluster.HomesAmong(br.cluster.Others(), string(br.cluster.Self()), standbyNodes) {
		if m, _ := br.gossip.Lookup(id); m.ClientURL != "" {
			urls = append(urls, m.ClientURL)
		}
	}
	return urls
}

// Participants implements broadcast.Rooms.
func (br *broadcastRooms) Participants(ctx context.Context, room mesh.RoomName) ([]mesh.Participant, error) {
	people, err := br.directory.Participants(ctx, room)
	if errors.Is(err, directory.ErrNoRoom) {
		return nil, nil
	}
	return people, err
}

// HasKeys implements broadcast.Rooms.
func (br *broadcastRooms) HasKeys(ctx context.Context, room mesh.RoomName) bool {
	return br.calls.hasKeys(ctx, room)
}

// Announce implements broadcast.Rooms.
func (br *broadcastRooms) Announce(ctx context.Context, room mesh.RoomName, as mesh.Identity) (broadcast.Notice, error) {
	if !br.cluster.Inside(br.pins.pinOf(room), br.cluster.Self()) {
		return nil, errors.New("the room is pinned to other regions, whose nodes take over")
	}
	recorder, err := br.Join(ctx, room, as, br.recordings.Policy(room))
	if err != nil {
		return nil, err
	}
	return broadcastNotice{recorder}, nil
}

// Remove implements broadcast.Rooms.
func (br *broadcastRooms) Remove(ctx context.Context, room mesh.RoomName, who mesh.Identity) {
	_ = br.directory.Moderate(ctx, room, who, directory.Evict{Reason: directory.ReasonRemoved}) // The station looks again.
}

// StartHLS implements broadcast.Rooms.
func (br *broadcastRooms) StartHLS(ctx context.Context, room mesh.RoomName) (broadcast.HLS, error) {
	r, playlist, err := br.recordings.In(room.Project()).LiveHLS(ctx, room)
	if r.State != recording.Active {
		return broadcast.HLS{Egress: r.ID}, err
	}
	return broadcast.HLS{Egress: r.ID, Playlist: playlist, Problem: r.Details}, err
}

// HLSFailure implements broadcast.Rooms.
func (br *broadcastRooms) HLSFailure(ctx context.Context, room mesh.RoomName, egress string) string {
	if r, err := br.recordings.In(room.Project()).Find(ctx, egress); err == nil && r.State != recording.Aborted {
		return r.Error
	}
	return ""
}

// RunningHLS implements broadcast.Rooms.
func (br *broadcastRooms) RunningHLS(ctx context.Context, room mesh.RoomName) string {
	for _, r := range br.recordings.In(room.Project()).List(ctx, recording.Query{Room: room, Open: true}) {
		if r.Records() && r.OfLinks() {
			return r.ID
		}
	}
	return ""
}

// Record implements broadcast.Rooms.
func (br *broadcastRooms) Record(ctx context.Context, room mesh.RoomName, link string) (string, error) {
	return br.recordings.In(room.Project()).RecordLink(ctx, room, link)
}

// Stop implements broadcast.Rooms.
func (br *broadcastRooms) Stop(ctx context.Context, room mesh.RoomName, egress string) error {
	_, err := br.recordings.In(room.Project()).Stop(ctx, egress)
	if errors.Is(err, recording.ErrState) || errors.Is(err, recording.ErrNotFound) {
		return nil
	}
	return err
}

type broadcastNotice struct{ recording.Recorder }

// Gone implements broadcast.Notice.
func (n broadcastNotice) Gone() bool {
	return n.Look(func(*mesh.Participant, *mesh.Source) bool { return false }).Ended
}
