package webhook

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// position orders the events of a room: by the owner that decided them, then by their number, which increases on each node.
type position struct{ epoch, number uint64 }

func (p position) compare(o position) int {
	return cmp.Or(cmp.Compare(p.epoch, o.epoch), cmp.Compare(p.number, o.number))
}

// event is an event that waits for one receiver.
type event struct {
	key     string // unique in the mesh
	id      string // as in the body; the same for every receiver, and if two owners announce the same
	room    *room
	to      Receiver // set if a request has named the receiver
	at      position
	name    string
	regions mesh.Pin
	created time.Time
	size    int         // of the body
	body    []byte      // nil once it is in the journal
	place   place       // in the journal
	home    mesh.NodeID // the node that delivers it
	rehomed bool        // home has changed since it was written to the journal
	loaded  bool        // waited before this node started, so another one may have delivered it since
	removed bool

	will        *event  // ends what this event begins; nil if there is none, or another process has announced it
	subject     Subject // set in a will
	nameChecked bool    // earlierRooms has run for it
	seemedEnded bool    // Deps.Ended has named the subject last time; only checkWills uses it

	copies    []mesh.NodeID // nodes that may have a copy, and learn of the delivery
	released  []mesh.NodeID // nodes told to drop the latest copy that they were sent, so its confirmation is void
	keeper    mesh.NodeID   // node that has confirmed its copy; empty if none has
	takenFrom []mesh.NodeID // nodes that have handed the event over to this one

	rejected   string // the problem of the last attempt, once later events may pass this one
	inRound    bool   // it is rejected, and due for another attempt
	singledOut int    // how often it was refused while the receiver took other events
}

// origin returns the node that announced the event.
func (e *event) origin() mesh.NodeID {
	return mesh.NodeID(e.key[:max(strings.LastIndexByte(e.key, '-'), 0)])
}

// room is the queue of a room for one receiver.
type room struct {
	receiver *receiver
	name     mesh.RoomName
	events   []*event // by position
	epoch    uint64   // the highest of its events from this node

	claimed  bool        // the other nodes have handed over earlier events, so delivery may begin
	busy     bool        // an event is being sent
	listed   bool        // in receiver.ready
	retry    *time.Timer // until the next attempt; nil if none is planned
	heldTill time.Time   // while another node takes over the events

	backoff wait.Backoff
	problem string // of the last attempt; empty after a success
	silent  bool   // the last attempt got no answer

	takenBefore int         // receiver.taken at the last refusal
	round       *time.Timer // until the rejected events are sent again; nil if that is not planned
	rounds      wait.Backoff
}

// receiver is the queue of one receiver.
type receiver struct {
	Receiver // Its Key may change.
	project  mesh.Project
	host     string // the receiver's name in logs and metrics
	rooms    map[mesh.RoomName]*room
	ready    []*room  // may send, in this order
	oldest   []*event // by time of insertion; may contain removed events
	active   int      // requests in progress

	count    int // waiting events with this node as their home
	copied   int // events of other nodes
	bytes    int64
	problem  string // of the last failed attempt; empty after a success
	warned   bool   // the log says that events wait
	warnedAt time.Time
	dropped  drops

	taken      int       // events so far
	rejectedAt time.Time // when the log last named a rejected event
}

// eventKey returns what identifies an event for this receiver among those for all receivers.
func (r *receiver) eventKey(id string) string { return r.project.Qualify(r.URL + " " + id) }

func (r *receiver) room(name mesh.RoomName, cfg *Config) *room {
	q := r.rooms[name]
	if q == nil {
		q = &room{
			receiver: r, name: name,
			backoff: wait.Backoff{Min: cfg.RetryMin, Max: cfg.RetryMax, Jitter: true},
			rounds:  wait.Backoff{Min: cfg.RetryMax, Max: maxRoundPause},
		}
		r.rooms[name] = q
	}
	return q
}

// insert adds an event at its place.
func (q *room) insert(e *event) {
	at, _ := slices.BinarySearchFunc(q.events, e, func(a, b *event) int { return a.at.compare(b.at) })
	q.events = slices.Insert(q.events, at, e)
	r := q.receiver
	r.oldest = append(r.oldest, e)
	r.bytes += int64(e.size)
}

// remove removes an event, which may be the first or any other.
func (q *room) remove(e *event) {
	e.removed, e.body = true, nil
	if i := slices.Index(q.events, e); i == 0 {
		q.events[0] = nil
		q.events = q.events[1:]
	} else if i > 0 {
		q.events = slices.Delete(q.events, i, i+1)
	}
	r := q.receiver
	r.bytes -= int64(e.size)
	if len(r.oldest) > 2*(r.count+r.copied)+64 {
		r.oldest = slices.DeleteFunc(r.oldest, func(e *event) bool { return e.removed })
	}
}

// next returns the first event that node has to deliver, or nil.
func (q *room) next(node mesh.NodeID) *event {
	for _, e := range q.events {
		if e.home == node {
			return e
		}
	}
	return nil
}

// eldest returns the event that was inserted first, or nil.
func (r *receiver) eldest() *event {
	for len(r.oldest) > 0 {
		if e := r.oldest[0]; !e.removed {
			return e
		}
		r.oldest[0] = nil
		r.oldest = r.oldest[1:]
	}
	return nil
}
