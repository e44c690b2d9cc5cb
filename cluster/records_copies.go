package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// This file keeps the copies of records right while nodes come and go.

const (
	offerInterval = 2 * time.Second
	orphansDelay  = time.Second   // gathers the changes of the live nodes, of which a node that starts sees many
	maxHoldBack   = 3 * goneAfter // longer than the probes take to find a node that has returned

	fixedCopies = 2 // of a stored record, on nodes that are not ephemeral
)

// targets returns the other nodes that are to have a record. If the mesh has several regions, one of them is in another than this node.
func (r *Records[V]) targets(e *record[V]) []mesh.NodeID {
	c := r.cluster
	nodes := append(r.copyHolders(e.head), e.head.Writer)
	e.followers = slices.DeleteFunc(e.followers, c.Gone)
	nodes = append(nodes, e.followers...)
	if r.cfg.Readers != nil {
		nodes = append(nodes, r.cfg.Readers(e.value)...)
	}
	abroad := c.Among(e.head.Regions, c.view.Load().abroad)
	if !slices.ContainsFunc(nodes, func(id mesh.NodeID) bool { _, is := slices.BinarySearch(abroad, id); return is }) {
		nodes = append(nodes, HomesAmong(abroad, e.head.Place, 1)...)
	}
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(id mesh.NodeID) bool {
		return id == c.self || id != e.head.Writer && (c.Gone(id) || !c.Inside(e.head.Regions, id))
	})
}

// copyHolders returns the other nodes that keep the copies of a record. A stored one is also on fixed nodes, because a scale-in can remove all
// its homes with their disks.
func (r *Records[V]) copyHolders(head Head) []mesh.NodeID {
	c, nodes := r.cluster, r.otherHomes(head, r.cfg.Copies)
	if !r.durable() {
		return nodes
	}
	for _, id := range HomesAmong(c.Among(head.Regions, c.view.Load().fixed), head.Place, fixedCopies) {
		if id != c.self && !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// otherHomes returns the first n homes of a record besides this node.
func (r *Records[V]) otherHomes(head Head, n int) []mesh.NodeID {
	homes := r.cluster.Homes(head.Place, n+1)
	if head.Regions != "" {
		homes = r.cluster.HomesInside(head.Regions, head.Place, n+1)
	}
	homes = slices.DeleteFunc(homes, func(id mesh.NodeID) bool { return id == r.cluster.self })
	return homes[:min(len(homes), n)]
}

// spread sends a record to the targets that lack it, which all do if its version is new. Holders that are no longer targets stay holders
// until releaseFormer finds that the targets have it.
func (r *Records[V]) spread(e *record[V], isNew bool) {
	targets := r.targets(e)
	var message Encoded[pb.Replica]
	send := func(node mesh.NodeID) {
		if message.bytes == nil {
			m := e.replica()
			m.Fresh = r.Fresh(e.value)
			message = Encode(m)
		}
		r.feed.SendEncoded(node, message)
	}
	for _, node := range targets {
		if isNew || !slices.Contains(e.holders, node) {
			send(node)
		}
	}
	for _, node := range e.holders {
		if slices.Contains(targets, node) || r.cluster.Gone(node) {
			continue
		}
		if isNew {
			send(node)
		}
		switch {
		case e.head.Final && !r.durable():
		case e.head.Writer == r.cluster.self && r.cluster.Inside(e.head.Regions, node):
			targets, r.moving[e] = append(targets, node), struct{}{}
		default:
			r.feed.Send(node, &pb.Replica{Drop: e.head.Key})
		}
	}
	if e.holders = targets; e.head.Writer != r.cluster.self {
		e.followers = nil
		r.follow(e)
	}
}

// follow asks the writer of a record for its later versions. If the request is dropped, resync repeats it.
func (r *Records[V]) follow(e *record[V]) {
	if e.asked = !e.head.Final; e.asked {
		r.feed.Send(e.head.Writer, &pb.Replica{Follow: e.head.Key})
	}
}

func (e *record[V]) replica() *pb.Replica { return &pb.Replica{Record: Encode(e.value).bytes} }

// of returns the records of a writer, in a list that outlasts changes.
func (r *Records[V]) of(node mesh.NodeID) []*record[V] {
	if w := r.byWriter[node]; w != nil {
		return slices.Collect(maps.Keys(w.records))
	}
	return nil
}

func (r *Records[V]) receive(_ context.Context, peer mesh.NodeID, m *pb.Replica) {
	var v *V
	if len(m.GetRecord()) > 0 {
		v, _ = decode[V](m.GetRecord())
	}
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	switch {
	case v != nil:
		if m.GetFresh() {
			defer r.noteFresh(v)()
		}
		r.receiveVersion(peer, v)
	case m.GetFollow() != "":
		r.addFollower(peer, m.GetFollow())
	case m.GetDrop() != "":
		switch e := r.byKey[m.GetDrop()]; {
		case e == nil || e.head.Writer != peer:
		case e.asked && e.incarnation != 0 && e.incarnation != r.feed.inFor(peer).sender:
			r.feed.Send(peer, e.replica()) // The writer has not withdrawn the record, but lost it in a restart.
		default:
			r.drop(e)
		}
	case m.GetComplete():
		r.settle(peer)
	}
}

func (r *Records[V]) drop(e *record[V]) {
	r.remove(e)
	r.cfg.Changed(e.head.Writer, nil, e.value)
}

// receiveVersion takes a version from its writer, or from a node that offers or corrects it. A sender that is behind gets the latest one.
func (r *Records[V]) receiveVersion(peer mesh.NodeID, v *V) {
	head, ok := r.cfg.Head(v)
	if !ok {
		return
	}
	isNew := r.take(peer, v) != nil
	e := r.byKey[head.Key]
	switch {
	case e == nil:
	case e.head.Writer == r.cluster.self:
		r.addFollower(peer, head.Key)
	case !isNew && r.replaces(e.value, v):
		if e.head.Writer != peer || e.head.Epoch != head.Epoch { // A writer's own versions are merely late.
			r.feed.Send(peer, e.replica())
		}
	case e.head.Writer == peer:
		e.asked, e.unsure, e.incarnation = false, false, r.cluster.incarnationOf(peer)
	case isNew:
		r.follow(e)
	}
}

// addFollower sends a node the versions of a record from now on. If this node is no longer the writer, it sends the version that names the next.
func (r *Records[V]) addFollower(peer mesh.NodeID, key string) {
	e := r.byKey[key]
	switch {
	case e == nil, r.cluster.Outside(e.head.Regions, peer):
		r.feed.Send(peer, &pb.Replica{Drop: key})
	case e.head.Writer != r.cluster.self:
		r.feed.Send(peer, e.replica())
	case !slices.Contains(e.holders, peer):
		e.followers, e.holders = append(e.followers, peer), append(slices.Clip(e.holders), peer)
		r.feed.Send(peer, e.replica())
	}
}

// resync sends a peer all own records that it is to have, and repeats the requests for its records. If it has restarted, it gets back those that
// nobody has taken over.
func (r *Records[V]) resync(peer mesh.NodeID) {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	r.place()
	for _, e := range r.of(r.cluster.self) {
		if slices.Contains(e.holders, peer) {
			r.feed.Send(peer, e.replica())
		}
	}
	now := r.cluster.incarnationOf(peer)
	for _, e := range r.of(peer) {
		if e.incarnation != now {
			r.feed.Send(peer, e.replica())
		} else if e.asked {
			r.follow(e)
		}
	}
	if r.feed.used(peer) {
		r.feed.Send(peer, &pb.Replica{Complete: true})
	}
}

func (r *Records[V]) lost(peer mesh.NodeID) {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	for _, e := range r.of(peer) {
		e.unsure = true
	}
}

// settle deals with the records that their writer has not sent again. One that has restarted gets them back; any other is asked for them.
func (r *Records[V]) settle(peer mesh.NodeID) {
	now := r.cluster.incarnationOf(peer)
	for _, e := range r.of(peer) {
		switch {
		case !e.unsure:
		case e.incarnation != now, e.head.Final && r.durable():
			r.feed.Send(peer, e.replica())
		default:
			r.follow(e)
		}
	}
}

// neighboursReport reports whether the failure of any live node is reported by its neighbours.
func (r *Records[V]) neighboursReport() bool {
	return r.cluster.deps.Report != nil
}

// reported reports whether a node's failure is noticed within two seconds without a watch. A node with records of many others then probes none of
// them. A node that gossip does not list yet needs a watch, because it would otherwise count as gone.
func (r *Records[V]) reported(node mesh.NodeID) bool {
	return node == r.cluster.self || r.neighboursReport() && r.feed.isLive(node)
}

func (r *Records[V]) watch(node mesh.NodeID) {
	if r.watching[node] == nil && !r.reported(node) && r.feed.service.ctx.Err() == nil {
		r.watching[node] = r.cluster.Watch(node)
	}
}

// releaseWatches is called when the part that has the records is removed.
func (r *Records[V]) releaseWatches() {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	for _, release := range r.watching {
		release()
	}
	clear(r.watching)
}

// reviewWatches watches the writers of the records that are not final, and the holders of the own ones. So a copy that fails is replaced as fast as
// a writer.
func (r *Records[V]) reviewWatches() {
	needed := map[mesh.NodeID]bool{}
	for node, w := range r.byWriter {
		needed[node] = w.open > 0
	}
	if needed[r.cluster.self] && !r.neighboursReport() {
		for e := range r.byWriter[r.cluster.self].records {
			for _, node := range e.holders {
				needed[node] = needed[node] || !e.head.Final
			}
		}
	}
	for node, release := range r.watching {
		if !needed[node] || r.reported(node) {
			release()
			delete(r.watching, node)
		}
	}
	for node := range needed {
		if needed[node] && !r.cluster.Gone(node) { // A watch would make a node that has left count as there for two more seconds.
			r.watch(node)
		}
	}
}

// Rescue sends a final record whose writer is gone to its first other home, once for each change of the live nodes. If each holder does so, the record
// stays on two nodes.
func (r *Records[V]) Rescue(key string) {
	if e, v := r.byKey[key], r.cluster.view.Load(); e != nil && e.rescuedFor != v {
		e.rescuedFor = v
		for _, node := range r.otherHomes(e.head, 1) {
			r.feed.Send(node, e.replica())
		}
	}
}

// place moves the copies of the own records to their present homes.
func (r *Records[V]) place() {
	if v := r.cluster.view.Load(); v != r.placedFor {
		r.placedFor = v
		for _, e := range r.of(r.cluster.self) {
			r.spread(e, false)
		}
		if r.durable() && r.orphansDue.IsZero() {
			r.orphansDue = time.Now().Add(orphansDelay)
		}
	}
}

// placeOrphans sends the records whose writer is gone to their present homes. A home that has a later version answers with it.
func (r *Records[V]) placeOrphans() {
	for node, w := range r.byWriter {
		if r.feed.isLive(node) {
			continue
		}
		for e := range w.records {
			m := Encode(e.replica())
			for _, home := range r.copyHolders(e.head) {
				r.feed.SendEncoded(home, m)
			}
		}
	}
}

// idle reports whether tick has nothing to do. It keeps the many parts that have no records cheap.
func (r *Records[V]) idle() bool {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	return len(r.byKey)+len(r.watching) == 0 && r.holdBack == 0
}

// tick hands copies over to new homes, and finds successors for the writers that are gone.
//
// A node without a quorum may be the one that is cut off, so it succeeds nobody. After a split the quorum can return before the other nodes are heard,
// and its old versions would undo what they have decided. So it then waits for as long as it had no quorum, up to maxHoldBack.
func (r *Records[V]) tick(now time.Time) {
	if r.idle() {
		return
	}
	quorum := r.cluster.Quorum()
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	r.place()
	if !r.orphansDue.IsZero() && now.After(r.orphansDue) {
		r.orphansDue = time.Time{}
		r.placeOrphans()
	}
	r.releaseFormer()
	r.reviewWatches()
	switch {
	case len(r.byKey) == 0:
		r.holdBack = 0
	case quorum:
		r.holdBack = max(r.holdBack-tickInterval, 0)
	default:
		r.holdBack = min(r.holdBack+tickInterval, maxHoldBack)
	}
	var orphans []*record[V]
	for node, w := range r.byWriter {
		if w.open > 0 && r.cluster.Gone(node) {
			orphans = append(orphans, r.of(node)...)
		}
	}
	for _, e := range orphans {
		if e.head.Final || r.byKey[e.head.Key] != e || !r.cluster.Gone(e.head.Writer) {
			continue
		}
		switch successor := r.Decider(e.value); {
		case successor == r.cluster.self && r.holdBack == 0:
			r.cfg.Inherit(e.value)
		case successor != r.cluster.self && (successor != e.offeredTo || now.Sub(e.offeredAt) >= offerInterval):
			e.offeredTo, e.offeredAt = successor, now
			r.feed.Send(successor, e.replica())
		}
	}
}
