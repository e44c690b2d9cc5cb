package bridge

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/services/broadcast"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/revocation"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// standbyNodes is the number of other nodes that a viewer learns of, to go on when this one fails.
const standbyNodes = 3

// BroadcastsDeps has what NewBroadcasts builds on.
type BroadcastsDeps struct {
	Gossip      *gossip.Gossip
	Cluster     *cluster.Cluster
	Directory   *directory.Directory
	Recordings  *recording.Service
	Revocations *revocation.Store
	Calls       *calls.Service
	Pins        *edge.Pins
	ClientURL   func() string // base URL of this node
	Rooms       *RecordedRooms
	CallBridge  *Calls
}

// Broadcasts adapts rooms and their recordings to package broadcast.
type Broadcasts struct {
	deps BroadcastsDeps
}

// NewBroadcasts creates the bridge.
func NewBroadcasts(deps BroadcastsDeps) *Broadcasts {
	return &Broadcasts{deps: deps}
}

// MakerRemoved is broadcast.Deps.Removed: by the server API, or by a host of the call.
func (b *Broadcasts) MakerRemoved(ctx context.Context, room mesh.RoomName, m *broadcast.Maker) bool {
	c := &token.Claims{Project: room.Project(), User: m.User, Grant: token.Grant{Room: room.Local()}}
	return b.deps.Revocations.Refuses(room, m.Identity, m.Token) ||
		errors.Is(b.deps.Calls.Allows(ctx, c, m.Identity, token.Review), call.ErrRemoved)
}

var _ broadcast.Rooms = (*Broadcasts)(nil)

// Homes is broadcast.Deps.Homes.
func (b *Broadcasts) Homes(room mesh.RoomName) []mesh.NodeID {
	inside := b.deps.Cluster.Among(b.deps.Pins.Of(room), b.deps.Cluster.Live())
	if staying := slices.DeleteFunc(slices.Clone(inside), func(id mesh.NodeID) bool {
		m, _ := b.deps.Gossip.Lookup(id)
		return m.Draining
	}); len(staying) > 0 {
		return staying
	}
	return inside
}

// URLs is api.Broadcasts.URLs. Each node names other ones, so that its viewers do not all go to one.
func (b *Broadcasts) URLs() []string {
	urls := []string{b.deps.ClientURL()}
	for _, id := range cluster.HomesAmong(b.deps.Cluster.Others(), string(b.deps.Cluster.Self()), standbyNodes) {
		if m, _ := b.deps.Gossip.Lookup(id); m.ClientURL != "" {
			urls = append(urls, m.ClientURL)
		}
	}
	return urls
}

// LinkURL is api.Broadcasts.LinkURL.
func (b *Broadcasts) LinkURL(room mesh.RoomName) string {
	pin, _ := b.deps.Pins.For(room, "") // Its problem refuses the join.
	link := mesh.URLs(b.deps.Gossip.Members()).Link(b.deps.Cluster.Self(), pin)
	return cmp.Or(link, mesh.HTTPURL(b.deps.ClientURL()))
}

// Participants implements broadcast.Rooms.
func (b *Broadcasts) Participants(ctx context.Context, room mesh.RoomName) ([]mesh.Participant, error) {
	people, err := b.deps.Directory.Participants(ctx, room)
	if errors.Is(err, directory.ErrNoRoom) {
		return nil, nil
	}
	return people, err
}

// HasKeys implements broadcast.Rooms.
func (b *Broadcasts) HasKeys(ctx context.Context, room mesh.RoomName) bool {
	return b.deps.CallBridge.hasKeys(ctx, room)
}

// Announce implements broadcast.Rooms.
func (b *Broadcasts) Announce(ctx context.Context, room mesh.RoomName, as mesh.Identity) (broadcast.Notice, error) {
	if !b.deps.Cluster.Inside(b.deps.Pins.Of(room), b.deps.Cluster.Self()) {
		return nil, errors.New("the room is pinned to other regions, whose nodes take over")
	}
	recorder, err := b.deps.Rooms.Join(ctx, room, as, b.deps.Recordings.Policy(room))
	if err != nil {
		return nil, err
	}
	return broadcastNotice{recorder}, nil
}

// Remove implements broadcast.Rooms.
func (b *Broadcasts) Remove(ctx context.Context, room mesh.RoomName, who mesh.Identity) {
	// The station looks again.
	_ = b.deps.Directory.Moderate(ctx, room, who, directory.Evict{Reason: directory.ReasonRemoved})
}

// StartHLS implements broadcast.Rooms.
func (b *Broadcasts) StartHLS(ctx context.Context, room mesh.RoomName) (broadcast.HLS, error) {
	r, playlist, err := b.deps.Recordings.In(room.Project()).LiveHLS(ctx, room)
	if r.State != recording.Active {
		return broadcast.HLS{Egress: r.ID}, err
	}
	return broadcast.HLS{Egress: r.ID, Playlist: playlist, Problem: r.Details}, err
}

// HLSFailure implements broadcast.Rooms.
func (b *Broadcasts) HLSFailure(ctx context.Context, room mesh.RoomName, egress string) string {
	if r, err := b.deps.Recordings.In(room.Project()).Find(ctx, egress); err == nil && r.State != recording.Aborted {
		return r.Error
	}
	return ""
}

// RunningHLS implements broadcast.Rooms.
func (b *Broadcasts) RunningHLS(ctx context.Context, room mesh.RoomName) string {
	for _, r := range b.deps.Recordings.In(room.Project()).List(ctx, recording.Query{Room: room, Open: true}) {
		if r.Records() && r.OfLinks() {
			return r.ID
		}
	}
	return ""
}

// Record implements broadcast.Rooms.
func (b *Broadcasts) Record(ctx context.Context, room mesh.RoomName, link string) (string, error) {
	return b.deps.Recordings.In(room.Project()).RecordLink(ctx, room, link)
}

// Stop implements broadcast.Rooms.
func (b *Broadcasts) Stop(ctx context.Context, room mesh.RoomName, egress string) error {
	_, err := b.deps.Recordings.In(room.Project()).Stop(ctx, egress)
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
