package directory

import (
	"context"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file makes sure that a join begins with the metadata of the last change that the server API has answered. A join works from what its node knows,
// so it is the change that waits:
//
//	for a node of the room │ node of the request ── Confirm ──▶ owner ── Confirm ──▶ each edge
//	for any other node     │ until its ownership table has the change: a few nodes confirm that, and many get the time for it
//
// After metadataTimeout the change waits no longer, and the Handler of a node that is late gets the metadata as a change.

// metadataTimeout is how long a change of the metadata waits for the room's nodes and for the ownership table.
const metadataTimeout = 2 * time.Second

// awaitMetadata returns when the room's nodes and the ownership table have the metadata of a record, or later metadata.
func (d *Directory) awaitMetadata(ctx context.Context, m mesh.Room) {
	if len(d.cluster.Live()) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	if m.Owner == d.self {
		d.find(m.Name).confirmEdges(ctx)
	} else if m.Owner != "" {
		_, _ = d.callPeer(ctx, m.Owner, m.Name, confirmRequest(true), metadataTimeout) // The change holds without an answer.
	}
	switch {
	case !d.awaitSaved(ctx, m):
	case len(d.cluster.Live()) > fewNodes, m.Regions != "":
		wait.For(ctx, d.farthest())
	default:
		d.confirmAt(ctx, d.cluster.Others(), m)
	}
}

func confirmRequest(edges bool) *pb.Request {
	return &pb.Request{Ask: &pb.Request_Confirm{Confirm: &pb.Confirm{Edges: edges}}}
}

// awaitSaved waits until the ownership table here has the metadata of a record, or later metadata, and reports whether it has.
func (d *Directory) awaitSaved(ctx context.Context, m mesh.Room) bool {
	_, keeps := d.deps.Owners.(SettingsStore)
	for seen := ""; keeps && d.cluster.Quorum(); {
		o, owned := d.deps.Owners.Lookup(m.Name)
		if owned && o.Settings != seen && (o.ID == m.ID || m.ID == "") {
			seen = o.Settings
			if kept, _ := decodeSettings(seen); kept.Metadata == settingsOf(m).Metadata || m.ID != "" && revisionOf(kept).after(revisionOf(m)) {
				return true
			}
		}
		if !wait.For(ctx, findInterval/4) {
			break
		}
	}
	return false
}

// confirmEdges returns when the live edges have the owner's present record. r may be nil.
func (r *room) confirmEdges(ctx context.Context) {
	var meta mesh.Room
	var edges []mesh.NodeID
	if r.call(ctx, func() {
		meta = r.meta
		for node, e := range r.edges {
			if e.attached && r.currentRole() == RoleOwner {
				edges = append(edges, node)
			}
		}
	}) {
		r.d.confirmAt(ctx, edges, meta)
	}
}

// answerConfirm answers with the record with which a join here would begin. That is empty if this node would take the room for a new one.
func (d *Directory) answerConfirm(ctx context.Context, name mesh.RoomName, req *pb.Request) answer {
	r := d.find(name)
	if r == nil {
		o, _ := d.deps.Owners.Lookup(name)
		return answer{status: pb.Status_STATUS_OK, room: withEntry(mesh.Room{Name: name}, o)}
	}
	if req.GetConfirm().GetEdges() {
		r.confirmEdges(ctx)
	}
	return r.request(ctx, req)
}

// confirmAt asks each node until it has the metadata of a record or later metadata, or is silent, or the room has ended. An edge's first answer
// follows the update, unless it waits for a snapshot.
func (d *Directory) confirmAt(ctx context.Context, nodes []mesh.NodeID, m mesh.Room) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() {
			for d.cluster.Alive(node) {
				a, err := d.callPeer(ctx, node, m.Name, confirmRequest(false), d.seatTimeoutFor(node))
				has := a.room.Metadata == m.Metadata || m.ID != "" && revisionOf(a.room).after(revisionOf(m))
				o, _ := d.deps.Owners.Lookup(m.Name)
				ended := m.ID != "" && o.ID != m.ID
				if err != nil || a.status != pb.Status_STATUS_OK || has || ended || !wait.For(ctx, findInterval) {
					return
				}
			}
		})
	}
	wg.Wait()
}
