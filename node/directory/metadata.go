package directory

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file makes sure that a join begins with the metadata of the last change that the server API has answered:
//
//	at a node of the room │ node of the request ── Confirm ──▶ owner ── Confirm ──▶ each edge, before the server API answers
//	at any other node     │ the join waits for the owner's snapshot, if the ownership table names a live owner
//
// A node whose table lacks the room takes it for a new one, and its joins ask nobody. So the owner of a new room does not confirm until the entry has
// had the time to reach the farthest node; in a mesh of a few nodes it asks those instead. All these waits have a limit, after which the Handler gets
// the metadata as a change.

// metadataTimeout is how long a change of the metadata waits for the room's nodes and for the ownership table.
const metadataTimeout = 2 * time.Second

// awaitMetadata returns when the room's nodes and the ownership table have the metadata of a record, or later metadata.
func (d *Directory) awaitMetadata(ctx context.Context, m mesh.Room) {
	if len(d.cluster.Live()) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	if m.Owner == "" { // The room was provisional, and its entry will name the owner.
		d.awaitSaved(ctx, m)
		o, _ := d.deps.Owners.Lookup(m.Name)
		m.Owner = o.Node
	}
	if m.Owner == d.self {
		d.find(m.Name).confirmEdges(ctx)
	} else if m.Owner != "" && !d.cluster.IsPrevious(m.Owner) {
		_, _ = d.callPeer(ctx, m.Owner, m.Name, confirmRequest(true), metadataTimeout) // The change holds without an answer.
	}
	d.awaitSaved(ctx, m)
}

func confirmRequest(edges bool) *pb.Request {
	return &pb.Request{Ask: &pb.Request_Confirm{Confirm: &pb.Confirm{Edges: edges}}}
}

// awaitSaved returns when the ownership table here has the metadata of a record, or later metadata, so that it outlives the owner.
func (d *Directory) awaitSaved(ctx context.Context, m mesh.Room) {
	_, keeps := d.deps.Owners.(Keeper)
	for seen := ""; keeps && d.cluster.Quorum(); {
		o, owned := d.deps.Owners.Lookup(m.Name)
		if owned && o.Settings != seen && (o.ID == m.ID || m.ID == "") {
			seen = o.Settings
			if kept, _ := decodeSettings(seen); kept.Metadata == m.Metadata || m.ID != "" && revisionOf(kept).after(revisionOf(m)) {
				return
			}
		}
		if !wait.For(ctx, findInterval/4) {
			return
		}
	}
}

// confirmEdges returns when the live edges have the owner's present record, and the room's entry has had the time to spread. r may be nil.
func (r *room) confirmEdges(ctx context.Context) {
	var (
		meta  mesh.Room
		since time.Time
		edges []mesh.NodeID
	)
	if !r.call(ctx, func() {
		meta, since = r.meta, r.sequencer.since
		for node, e := range r.edges {
			if e.attached && r.currentRole() == RoleOwner {
				edges = append(edges, node)
			}
		}
	}) {
		return
	}
	var wg sync.WaitGroup
	for _, node := range edges {
		wg.Go(func() { r.d.confirmAt(ctx, node, meta) })
	}
	if len(r.d.cluster.Live()) > fewNodes {
		wait.For(ctx, r.d.farthest()-time.Since(since))
	} else {
		for _, node := range r.d.cluster.Others() {
			if time.Since(since) < r.d.seatTimeoutFor(node) && !slices.Contains(edges, node) {
				wg.Go(func() { r.d.confirmAt(ctx, node, meta) })
			}
		}
	}
	wg.Wait()
}

// answerConfirm answers with the record with which a join here would begin. That is empty if this node would take the room for a new one.
func (d *Directory) answerConfirm(ctx context.Context, name mesh.RoomName, req *pb.Request) answer {
	_, owned := d.deps.Owners.Lookup(name)
	r := d.find(name)
	if r == nil && !owned {
		return answer{status: pb.Status_STATUS_OK}
	}
	if req.GetConfirm().GetEdges() {
		r.confirmEdges(ctx)
	}
	return r.request(ctx, req)
}

// confirmAt asks a node until it has a record, would ask the owner for it, or is silent. An edge's first answer follows the update, unless it waits for
// a snapshot.
func (d *Directory) confirmAt(ctx context.Context, node mesh.NodeID, m mesh.Room) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	for d.alive(node) && !d.cluster.IsPrevious(node) {
		a, err := d.callPeer(ctx, node, m.Name, confirmRequest(false), d.seatTimeoutFor(node))
		if err != nil || a.status != pb.Status_STATUS_OK || !revisionOf(m).after(revisionOf(a.room)) || !wait.For(ctx, findInterval) {
			return
		}
	}
}

// awaitOwner returns when the Handler has had the record of the room's owner. An owner that does not answer is waited for only once.
func (r *room) awaitOwner(ctx context.Context, since time.Time) {
	o, owned := r.d.deps.Owners.Lookup(r.name)
	if r.informed.Err() != nil || !owned || o.Node == r.d.self || !r.d.alive(o.Node) {
		return
	}
	defer time.AfterFunc(r.d.seatTimeoutFor(o.Node)-time.Since(since), r.inform).Stop()
	select {
	case <-r.informed.Done():
	case <-r.done:
	case <-ctx.Done():
	}
}

// releaseJoins ends awaitOwner when the owner's record is here, or cannot come any more. It follows a flush.
func (r *room) releaseJoins() {
	if r.attachment.synced || r.currentRole() == RoleOwner || !r.attachment.deadSince.IsZero() || r.claim.released.Epoch != 0 {
		r.inform()
	}
}
