package directory

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file finds the nodes of a room that has no owner, because it is new, its owner has failed, or Raft has no quorum. That needs neither a quorum
// nor a writable disk. Each such node lists the room at its homes, in an index of the cluster:
//
//	node A ── has the room ──▶ homes ◀── who has the room? ── node B ── Report ──▶ node A ── Report ──▶ node B
//
// In a mesh of a few nodes it is cheaper and faster to ask those.

const (
	// The pauses between the searches of a room without an owner grow from the first to the second value.
	minSearchInterval = time.Second // longer than a claim takes between any two continents; an election may take longer
	maxSearchInterval = 15 * time.Second

	fewNodes   = 5               // A mesh of at most so many nodes needs no index.
	stayListed = 5 * time.Second // A room stays in the index for this long after it has got an owner, until the tables of all nodes have that.

	minFarthest     = 20 * time.Millisecond
	maxFarthest     = 500 * time.Millisecond
	unknownDistance = 300 * time.Millisecond
)

// search is the state of the search for the other nodes of a room without an owner.
type search struct {
	askedAt time.Time // zero while there is an owner
	next    time.Duration

	mirrors    map[mesh.NodeID]bool // nodes asked for their records; see mirror.go
	mirroredAt time.Time            // of the first of those requests
	soughtAt   time.Time            // of the latest search for further nodes to ask
}

// listing is a room's entry in the index.
type listing struct {
	item  string // empty without an entry; differs for a later room of the same name
	until time.Time
}

// advertise lists the room in the index, or keeps it there.
func (r *room) advertise(now time.Time) {
	if r.listing.until = now.Add(stayListed); r.listing.item == "" && r.d.usesIndex() {
		r.listing.item = mesh.NewID("")
		r.d.ownerless.Set(r.listing.item, string(r.name))
	}
}

func (r *room) unlist() {
	if r.listing.item != "" {
		r.d.ownerless.Set(r.listing.item)
		r.listing.item = ""
	}
}

// usesIndex reports whether the mesh has more than a few nodes.
func (d *Directory) usesIndex() bool { return len(d.cluster.Live()) > fewNodes }

// candidates returns the other nodes that may have a room without knowing its owner.
func (d *Directory) candidates(ctx context.Context, name mesh.RoomName) []mesh.NodeID {
	if !d.usesIndex() {
		return d.cluster.Others()
	}
	nodes, err := d.ownerless.Find(ctx, string(name))
	if err != nil { // The homes have just failed, and the next attempt has others.
		d.log.Debug("nodes of a room not found", "room", name, "err", err)
	}
	return slices.DeleteFunc(nodes, func(id mesh.NodeID) bool { return id == d.self })
}

// seek finds the candidates of the room in the background, and passes them to f in the room's goroutine.
func (r *room) seek(f func([]mesh.NodeID)) {
	r.d.spawn(func(ctx context.Context) {
		nodes := r.d.candidates(ctx, r.name)
		r.post(ctx, func() { f(nodes) })
	})
}

// searchNodes reports to the candidates when that is due. It also drops the participants of failed nodes, which is otherwise the owner's task.
func (r *room) searchNodes(now time.Time) {
	r.advertise(now)
	for _, node := range r.roster.RemoteNodes() {
		switch e := r.edge(node); {
		case r.d.cluster.Alive(node):
			e.deadSince = time.Time{}
		case e.deadSince.IsZero():
			e.deadSince = now
		case now.Sub(e.deadSince) >= r.d.cfg.EdgeGrace:
			r.dropNode(node)
		}
	}
	if r.search.askedAt.IsZero() {
		r.search.askedAt, r.search.next = now, minSearchInterval
	}
	if now.Sub(r.search.askedAt) < r.search.next || len(r.roster.Records[r.d.self]) == 0 {
		return
	}
	r.search.askedAt, r.search.next = now, jitter(min(2*r.search.next, maxSearchInterval))
	r.seek(func(nodes []mesh.NodeID) {
		for _, node := range nodes {
			r.introduce(node)
		}
	})
}

// introduce reports all participants of this node to another one, unless an owner does that.
func (r *room) introduce(node mesh.NodeID) {
	if (!r.claim.known || r.attachment.direct) && r.d.cluster.Inside(r.meta.Regions, node) {
		r.report(node, r.claim.owner.Epoch, true, r.roster.At(r.d.self))
	}
}

// distance returns the round-trip time to a node, or a cautious guess.
func (d *Directory) distance(node mesh.NodeID) time.Duration {
	if d.deps.RTT != nil {
		if rtt, ok := d.deps.RTT(node); ok {
			return rtt
		}
	}
	return unknownDistance
}

// nearest returns at most maxNearMirrors of the other live nodes.
func (d *Directory) nearest() []mesh.NodeID {
	nodes := d.cluster.Others()
	distances := make(map[mesh.NodeID]time.Duration, len(nodes))
	for _, node := range nodes {
		distances[node] = d.distance(node)
	}
	slices.SortStableFunc(nodes, func(a, b mesh.NodeID) int { return cmp.Compare(distances[a], distances[b]) })
	return nodes[:min(maxNearMirrors, len(nodes))]
}

// farthest returns the round-trip time to the farthest live node. A message between any two nodes takes no longer than their halves of it.
func (d *Directory) farthest() (rtt time.Duration) {
	for _, node := range d.cluster.Others() {
		rtt = max(rtt, d.distance(node))
	}
	return min(minFarthest+rtt, maxFarthest)
}
