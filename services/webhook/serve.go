package webhook

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
)

// This file answers other nodes. It runs in goroutines of the cluster.

const (
	maxMessageBytes = 8 << 20
	maxKeyBytes     = 256 // The key of an event is the ID of a node and a number.
	maxExchanges    = 64  // So many requests of one node are served at once.
	exchangeTimeout = 5 * time.Second
	holdTime        = 20 * time.Second // A node has this long to take over the events that it has claimed.
)

// join adds the service of webhooks to the cluster.
func (w *Webhooks) join() {
	s := w.cluster.Service("webhook", cluster.Limits{RequestBytes: maxMessageBytes, AnswerBytes: maxMessageBytes, Parallel: maxExchanges})
	w.exchange = cluster.NewMethod(s, "exchange", exchangeTimeout, func(_ context.Context, peer mesh.NodeID, x *pb.Exchange) (*pb.Answer, error) {
		return w.answer(peer, x), nil
	})
	w.feed = cluster.NewFeed(s, "copies", cluster.FeedConfig[pb.Exchange]{
		Messages: 200_000, Bytes: 4 * maxMessageBytes, Gather: 20 * time.Millisecond,
		Receive: func(_ context.Context, peer mesh.NodeID, x *pb.Exchange) { w.answer(peer, x) }, Resync: w.copyAgain,
	})
	w.cluster.Subscribe(func(c cluster.Change) {
		if !c.Live {
			w.copyAgain(c.Node)
		} else {
			w.noteReturn(c.Node)
		}
	})
}

func (w *Webhooks) answer(peer mesh.NodeID, x *pb.Exchange) *pb.Answer {
	a := new(pb.Answer)
	if len(x.GetClaim()) > 0 {
		w.handOver(peer, x.GetClaim(), a)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range x.GetKeep() {
		if e := w.events[m.GetKey()]; e == nil {
			w.keep(peer, m)
		} else if !slices.Contains(e.takenFrom, peer) { // Otherwise the claim has overtaken the copy.
			w.yield(e, peer)
		}
	}
	for _, e := range w.copiesOf(peer, x.GetReleased()) {
		w.remove(e)
	}
	for _, key := range x.GetDelivered() {
		if d := w.claims.delivered; len(w.claims.asking) > 0 && len(d) < maxKnown && len(key) <= maxKeyBytes {
			d[key] = time.Now()
		}
		if e := w.events[key]; e != nil {
			w.passOnDelivery(peer, e)
			w.remove(e)
		}
	}
	for _, key := range x.GetTook() {
		if e := w.events[key]; e != nil {
			w.release(e, peer)
			w.yield(e, peer)
			e.room.heldTill = time.Time{}
			delete(w.claims.done, e.room.name)
		}
	}
	for _, key := range x.GetAsk() {
		switch e := w.events[key]; {
		case e == nil && w.had(key):
			a.Gone = append(a.Gone, key)
		case e == nil, e.home == peer:
			a.Unknown = append(a.Unknown, key)
		}
	}
	return a
}

// passOnDelivery tells those to which this node may have handed an event over that a peer has delivered it. A former owner goes on sending until the
// claim reaches it, which is after the homes. The caller holds mu.
func (w *Webhooks) passOnDelivery(peer mesh.NodeID, e *event) {
	if (e.home == peer || e.home == w.self) && !time.Now().Before(e.room.heldTill) {
		return
	}
	for _, c := range w.claims.claimants.of(e.room.name) {
		if c.node != peer && !w.cluster.Gone(c.node) {
			w.feed.Send(c.node, &pb.Exchange{Delivered: []string{e.key}})
		}
	}
}

// yield leaves the delivery of an event to another node. The caller holds mu.
func (w *Webhooks) yield(e *event, to mesh.NodeID) {
	if name := e.room.name; e.home == w.self && e.at.compare(w.claims.past[name]) <= 0 { // Of those that it took over, this node has sent only earlier ones.
		w.claims.past[name] = position{e.at.epoch, e.at.number - 1}
	}
	w.setHome(e, to)
}

// had reports whether an event that is not here any more was delivered or dropped. For one from before the start that is unknown,
// because the journal may be an outdated one.
func (w *Webhooks) had(key string) bool {
	number, err := strconv.ParseUint(key[strings.LastIndexByte(key, '-')+1:], 36, 64)
	return err == nil && number >= uint64(w.started.UnixNano()) // #nosec G115 -- after 1970
}

// keep queues an event whose home is another node. It returns nil if its receiver is not configured here, or the event is not valid. The caller
// holds mu.
func (w *Webhooks) keep(home mesh.NodeID, m *pb.Event) *event {
	name, err := mesh.ParseQualifiedRoom(m.GetAt().GetName())
	r := w.receiver(name.Project(), m.GetUrl())
	if r == nil && err == nil && time.Since(w.started) < joinTimeout { // A new node gets copies before it knows the projects.
		r = w.presumeReceiver(name.Project(), m.GetUrl())
	}
	if r == nil || err != nil || m.GetKey() == "" || len(m.GetBody()) == 0 || !json.Valid(m.GetBody()) {
		return nil
	}
	if r.count+r.copied >= w.cfg.MaxEvents || r.bytes+int64(len(m.GetBody())) > w.cfg.MaxBytes {
		return nil // this node's own events have priority
	}
	e := &event{
		key: m.GetKey(), id: m.GetId(), room: r.room(name, &w.cfg), at: position{m.GetAt().GetEpoch(), m.GetAt().GetNumber()}, name: m.GetName(),
		created: time.Unix(0, m.GetCreated()), size: len(m.GetBody()), body: m.GetBody(), home: home, to: Receiver{m.GetRequestedUrl(), m.GetRequestedKey()},
		regions: mesh.Pin(m.GetRegions()), subject: Subject{mesh.RoomID(m.GetRoomId()), mesh.ParticipantID(m.GetParticipant()), m.GetAbsences()},
	}
	w.insert(e)
	return e
}

func (e *event) message(body []byte) *pb.Event {
	return &pb.Event{
		Key: e.key, Id: e.id, Url: e.room.receiver.URL, At: &pb.Room{Name: string(e.room.name), Epoch: e.at.epoch, Number: e.at.number}, Name: e.name,
		Created: e.created.UnixNano(), Body: body, RequestedUrl: e.to.URL, RequestedKey: e.to.Key, Regions: string(e.regions),
		RoomId: string(e.subject.Room), Participant: string(e.subject.Participant), Absences: e.subject.Absences,
	}
}

// handOver adds the undelivered events of the claimed rooms to the answer. Until the peer confirms that it has them, or for holdTime, this node
// does not send them.
func (w *Webhooks) handOver(peer mesh.NodeID, claims []*pb.Room, a *pb.Answer) {
	size := 0
	for _, claim := range claims {
		name := mesh.RoomName(claim.GetName())
		if name.Check() != nil {
			continue
		}
		for _, node := range w.noteClaim(name, claimant{peer, claim.GetEpoch()}) {
			a.Sources = append(a.Sources, &pb.Source{Room: string(name), Node: string(node)})
		}
		events, past, busy := w.hold(peer, name, claim.GetEpoch())
		if busy {
			a.Busy = append(a.Busy, string(name))
			continue
		}
		if past != (position{}) {
			a.Past = append(a.Past, &pb.Room{Name: string(name), Epoch: past.epoch, Number: past.number})
		}
		for _, e := range events {
			if size >= batchBytes {
				a.More = true
				return
			}
			if body, err := w.body(e); err == nil { // otherwise it was delivered meanwhile
				a.Events = append(a.Events, e.message(body))
				size += len(body)
			}
		}
	}
}

// noteClaim remembers that a node has claimed a room, and returns the other nodes from which it has to claim it.
func (w *Webhooks) noteClaim(name mesh.RoomName, c claimant) []mesh.NodeID {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.claims.claimants.add(name, c)
	return slices.DeleteFunc(w.sourcesOf(name), func(id mesh.NodeID) bool { return id == c.node })
}

// sourcesOf returns the other nodes that have claimed a room here, or of whose events in it this node has copies. The caller holds mu.
func (w *Webhooks) sourcesOf(name mesh.RoomName) (nodes []mesh.NodeID) {
	for _, c := range w.claims.claimants.of(name) {
		nodes = append(nodes, c.node)
	}
	for q := range w.queuesOf(name) {
		for _, e := range q.events {
			if e.home != w.self && !slices.Contains(nodes, e.home) {
				nodes = append(nodes, e.home)
			}
		}
	}
	return nodes
}

// queuesOf returns the queues of a room. The caller holds mu.
func (w *Webhooks) queuesOf(name mesh.RoomName) iter.Seq[*room] {
	return func(yield func(*room) bool) {
		for _, r := range w.receivers[name.Project()] {
			if q := r.rooms[name]; q != nil && !yield(q) {
				return
			}
		}
	}
}

// lacksCopy reports whether an event of a room, up to a position, still waits for its copy. The caller holds mu.
func (w *Webhooks) lacksCopy(name mesh.RoomName, upTo position) bool {
	for q := range w.queuesOf(name) {
		for _, e := range q.events {
			if e.at.compare(upTo) <= 0 && e.home == w.self && e.keeper == "" && len(w.keepers(e)) > 0 {
				return true
			}
		}
	}
	return false
}

// hold stops sending the events of a room, and returns them. A node with a later claim keeps its events. busy makes the peer ask again: an event is
// still being sent, or one that past tells the peer to drop has no other copy yet.
func (w *Webhooks) hold(peer mesh.NodeID, name mesh.RoomName, epoch uint64) (events []*event, past position, busy bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	past = w.claims.past[name]
	var claiming uint64
	if a := w.claims.running[name]; a != nil {
		claiming = a.epoch
	}
	newest := max(w.claims.done[name].epoch, claiming)
	for q := range w.queuesOf(name) {
		newest = max(newest, q.epoch)
	}
	if newest > epoch || claiming == epoch && epoch > 0 && w.self < peer { // if both claim the same, the first by name goes on
		return nil, past, w.lacksCopy(name, past)
	}
	for q := range w.queuesOf(name) {
		busy = busy || q.busy
		for _, e := range q.events {
			if e.home != peer && e.at.epoch <= epoch && !w.claims.claimants.outranks(name, e.home, epoch) && w.cluster.Inside(e.regions, peer) {
				events, q.heldTill = append(events, e), time.Now().Add(holdTime)
			}
		}
	}
	return events, past, busy
}
