package webhook

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file makes sure that what a receiver has seen begin, ends. As with MQTT's last will, the event that begins something comes with the one that
// ends it. That waits in a queue of its own, so it is journaled, copied and taken over like any event, but it is not sent:
//
//	it is on a second node               │ the beginning is sent
//	an event with its ID is delivered    │ it is dropped
//	Deps.Ended names it twice in a row   │ it is executed: queued for the receivers
//	the end of its room is next to go    │ likewise, ahead of that
//	so is the beginning of a later room  │ likewise, if Deps.Ended names it once

const (
	// willsURL stands for the queue of a project's wills.
	willsURL  = "wills:"
	willsHost = "(wills)"

	willInterval = 5 * time.Second // between two calls of Deps.Ended; longer than a new owner needs to hear from the edges
	maxUncopied  = time.Minute     // until a beginning is sent although no other node, or a lone node's disk, has taken the will
)

// Subject is a room, or one visit of a participant to it.
type Subject struct {
	Room        mesh.RoomID        `json:"room"`
	Participant mesh.ParticipantID `json:"participant,omitempty"`
	Absences    uint32             `json:"absences,omitempty"` // the number of earlier visits
}

// Begin is Add for an event with which a subject begins. will is the event that ends it, and is sent unless one with the same ID is added in time.
// It needs Deps.Ended and Deps.Execute.
func (w *Webhooks) Begin(e, will Event, of Subject) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var kept *event
	if r := w.receiver(e.Room.Project(), willsURL); r != nil {
		w.add(r, will, func(queued *event) { kept, queued.subject = queued, of })
	}
	w.addToAll(e, func(queued *event) { queued.will = kept })
}

func (r *receiver) keepsWills() bool { return r.URL == willsURL }

// willsOf returns the wills of a room, also the copies. The result must not be changed. The caller holds mu.
func (w *Webhooks) willsOf(name mesh.RoomName) []*event {
	if r := w.receiver(name.Project(), willsURL); r != nil && r.rooms[name] != nil {
		return r.rooms[name].events
	}
	return nil
}

// awaitsWill reports whether an event has to wait, because its will would not outlive this process yet. The caller holds mu.
func (w *Webhooks) awaitsWill(e *event) bool {
	will := e.will
	if will == nil || will.removed || will.home != w.self || will.keeper != "" || time.Since(e.created) > maxUncopied {
		return false
	}
	alone := len(w.homes(e.room.name, e.regions)) == 0 && w.deps.Joined()
	return !alone || will.place.size == 0
}

// queued reports whether an event with the ID of another waits for any receiver. The caller holds mu.
func (w *Webhooks) queued(e *event) bool {
	return slices.ContainsFunc(w.receivers[e.room.receiver.project], func(r *receiver) bool { return !r.keepsWills() && w.known[r.eventKey(e.id)] })
}

// dropWills removes the wills for an event that waits no longer, once that holds for all receivers. Two owners may each have left one. The caller
// holds mu.
func (w *Webhooks) dropWills(e *event) {
	for !w.queued(e) {
		wills := w.willsOf(e.room.name)
		i := slices.IndexFunc(wills, func(will *event) bool { return will.id == e.id })
		if i < 0 {
			return
		}
		will := wills[i]
		if will.home != w.self {
			w.feed.Send(will.home, &pb.Exchange{Delivered: []string{will.key}})
		}
		w.remove(will)
	}
}

// willsBefore returns the wills that have to be executed before an event is sent, because that ends their room or reuses its name.
// The caller holds mu.
func (w *Webhooks) willsBefore(e *event) (due []*event) {
	if e.will != nil {
		return w.earlierRooms(e)
	}
	wills := w.willsOf(e.room.name)
	i := slices.IndexFunc(wills, func(will *event) bool { return will.subject.Participant == "" && will.id == e.id })
	if i < 0 {
		return nil
	}
	for _, will := range wills {
		if will.subject.Participant != "" && will.subject.Room == wills[i].subject.Room && !w.queued(will) {
			due = append(due, will)
		}
	}
	return due
}

// earlierRooms returns, once, the wills of the rooms that had the name of the one that an event begins. It compares times, because a restored
// mesh counts its epochs anew. The caller holds mu.
func (w *Webhooks) earlierRooms(e *event) (wills []*event) {
	if e.will.subject.Participant != "" || e.nameChecked {
		return nil
	}
	e.nameChecked = true
	for _, will := range w.willsOf(e.room.name) {
		if will.subject.Participant == "" && will.subject != e.will.subject && will.created.Before(e.will.created) && !w.queued(will) {
			wills = append(wills, will)
		}
	}
	return wills
}

// executeBefore executes wills in the place of an attempt to deliver an event, and puts them ahead of that.
func (w *Webhooks) executeBefore(ctx context.Context, e *event, wills []*event) {
	for _, will := range wills {
		if e.will == nil || w.deps.Ended(ctx, e.room.name, []Subject{will.subject})[will.subject] { // A beginning proves no end.
			w.execute(ctx, will, position{e.at.epoch, e.at.number - 1})
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e.room.busy = false
	e.room.receiver.active--
	w.schedule(e.room)
}

// execute queues a will for the receivers: at a position, or if that is zero, after the events of the will's epoch.
func (w *Webhooks) execute(ctx context.Context, will *event, at position) {
	body, err := w.body(will)
	if err == nil {
		body, err = w.deps.Execute(ctx, will.room.name, will.subject, body)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case will.removed:
	case err != nil:
		w.drop(will, dropUnreadable)
	default:
		w.addToAll(Event{ID: will.id, Name: will.name, Room: will.room.name, Epoch: will.at.epoch, Body: body, Regions: will.regions}, func(e *event) {
			e.at = cmp.Or(at, e.at)
		})
		w.dropWills(will) // The project may have no receiver any more.
	}
}

// keepExecuting executes the wills whose subjects have ended, until ctx ends.
func (w *Webhooks) keepExecuting(ctx context.Context) {
	for w.deps.Ended != nil && wait.For(ctx, willInterval) {
		var checks errgroup.Group
		checks.SetLimit(w.cfg.Parallel)
		for name, wills := range w.ownWills() {
			checks.Go(func() error {
				w.checkWills(ctx, name, wills)
				return nil
			})
		}
		_ = checks.Wait() // None fails.
	}
}

// ownWills returns by room the wills that this node would execute.
func (w *Webhooks) ownWills() map[mesh.RoomName][]*event {
	w.mu.Lock()
	defer w.mu.Unlock()
	rooms := map[mesh.RoomName][]*event{}
	for _, e := range w.events {
		if q := e.room; q.receiver.keepsWills() && e.home == w.self && q.claimed && !w.queued(e) && !w.unknownProject(q.receiver.project) {
			rooms[q.name] = append(rooms[q.name], e)
		}
	}
	return rooms
}

func (w *Webhooks) checkWills(ctx context.Context, name mesh.RoomName, wills []*event) {
	slices.SortFunc(wills, func(a, b *event) int { return b.at.compare(a.at) }) // What began last ends first.
	subjects := make([]Subject, len(wills))
	for i, will := range wills {
		subjects[i] = will.subject
	}
	ended := w.deps.Ended(ctx, name, subjects)
	for _, will := range wills {
		if will.seemedEnded && ended[will.subject] {
			w.execute(ctx, will, position{})
		}
		will.seemedEnded = ended[will.subject]
	}
}
