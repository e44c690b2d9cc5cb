package directory

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file finds the records of a room whose owner does not answer. The first participant's node usually owns a room, so its client and the
// owner are often lost together. The client then resumes at a node that has never had the room. Edges report only their own participants, also
// to a new owner, but each has a mirror of all records:
//
//	new node ── List (mirror) ──▶ the room's known nodes, the nearest ones, and those that have lost the owner, too (search.go)
//	new node ◀─ records ──────── those that have the room
//
// The copies stay for Config.EdgeGrace unless their node or an owner confirms them.

// maxNearMirrors limits the nodes that are asked without a sign that they have the room.
const maxNearMirrors = 16

// minOwnerPatience is the time in which an owner nearby sends its snapshot.
const minOwnerPatience = 100 * time.Millisecond

// ownerPatience returns how long the owner's snapshot may take: a round trip to open the stream, and one for the answer.
func (r *room) ownerPatience() time.Duration {
	if r.d.deps.RTT == nil || !r.claim.known {
		return minOwnerPatience
	}
	rtt, _ := r.d.deps.RTT(r.claim.owner.Node)
	return minOwnerPatience + min(2*rtt, 500*time.Millisecond)
}

// copyMirrors requests the records of other nodes in the background. It asks each node at most once in Config.EdgeGrace. The nearest nodes are asked
// at once, and the index is consulted again and again, because the edges may not have noticed the owner's failure yet.
func (r *room) copyMirrors() {
	s, now := &r.search, time.Now()
	if now.Sub(s.mirroredAt) >= r.d.cfg.EdgeGrace {
		s.mirroredAt, s.mirrors = now, map[mesh.NodeID]bool{}
		r.askMirrors(r.d.nearest())
	}
	r.askMirrors(r.roster.RemoteNodes()) // An edge that learns of a new owner before it misses the former one is never in the index.
	if len(r.d.cluster.Live())-1 > maxNearMirrors && now.Sub(s.soughtAt) >= r.d.cfg.Tick {
		s.soughtAt = now
		r.seek(r.askMirrors)
	}
}

func (r *room) askMirrors(nodes []mesh.NodeID) {
	req := &pb.Request{Ask: &pb.Request_List{List: &pb.List{Mirror: true}}}
	for _, node := range r.d.cluster.Among(r.meta.Regions, nodes) {
		if r.search.mirrors == nil || r.search.mirrors[node] { // Without the map the room has an owner again.
			continue
		}
		r.search.mirrors[node] = true
		r.d.spawn(func(ctx context.Context) {
			a, err := r.d.callPeer(ctx, node, r.name, req, r.d.cfg.EdgeGrace) // The answer may have megabytes.
			if err == nil && len(a.participants) > 0 {
				r.post(ctx, func() { r.adoptMirror(a.participants) })
			}
		})
	}
}

// adoptMirror adds the records of those nodes of which this node has heard nothing better.
func (r *room) adoptMirror(records []mesh.Participant) {
	if r.over() || r.currentRole() == RoleEdge && r.complete {
		return
	}
	until := time.Now().Add(r.d.cfg.EdgeGrace)
	copied := map[mesh.NodeID]bool{}
	for _, p := range records {
		if p.Node == r.d.self || r.d.cluster.Outside(r.meta.Regions, p.Node) || !copied[p.Node] && (len(r.roster.Records[p.Node]) > 0 || r.edge(p.Node).reported) {
			continue
		}
		if e := r.edge(p.Node); !copied[p.Node] {
			copied[p.Node], e.keepUntil, e.confirmed = true, until, map[mesh.ParticipantID]bool{}
		}
		r.announcer.learn(p) // the former owner has announced it
		r.upsert(p.Node, p)
	}
}
