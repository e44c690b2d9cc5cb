package raft

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// view is the table as known to this node: fed by its own fsm while it votes, otherwise by a voter's stream. It never goes back in
// time: updates of the same group with a lower Raft index are ignored.
type view struct {
	mu       sync.Mutex
	cluster  string                    // guarded by mu; the group that index refers to
	index    uint64                    // guarded by mu; Raft index of the latest update
	epoch    uint64                    // guarded by mu; the highest epoch seen
	entries  map[mesh.RoomName]Entry   // guarded by mu
	usage    usage                     // guarded by mu; of entries
	changed  chan struct{}             // guarded by mu; closed and replaced at every change
	watchers []*watcher                // guarded by mu
	claimed  map[mesh.RoomName]claimed // guarded by mu; entries claimed by this node that the view does not contain yet

	caughtUp string // guarded by mu; the group that the view has caught up with

	wake chan struct{} // signalled when there are events to dispatch
}

// claimed is the leader's answer to a claim. It arrives before the table's change, because followers learn of commits a moment
// later.
type claimed struct {
	entry Entry
	index uint64 // Raft index of the claim
}

// watcher is a registered callback. It remembers the state it has reported, so its memory is limited by the size of the table.
type watcher struct {
	fn     func(Event)
	known  map[mesh.RoomName]Entry    // entries last passed to fn
	queue  []mesh.RoomName            // changed rooms, oldest first, without duplicates
	queued map[mesh.RoomName]struct{} // the rooms in queue, for lookup
}

func newView() *view {
	return &view{
		entries: make(map[mesh.RoomName]Entry),
		claimed: make(map[mesh.RoomName]claimed),
		changed: make(chan struct{}),
		wake:    make(chan struct{}, 1),
	}
}

// apply applies a batch of the given group and returns the number of new epochs.
func (v *view) apply(cluster string, b batch) (epochs int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if cluster != v.cluster {
		if !b.reset {
			return 0
		}
		v.cluster, v.index, v.epoch, v.caughtUp = cluster, 0, 0, ""
		clear(v.claimed)
	}
	dirty := false
	if b.reset {
		if b.index < v.index {
			return 0
		}
		whole := make(map[mesh.RoomName]Entry, len(b.entries))
		for _, e := range b.entries {
			whole[e.Room] = e
			if v.entries[e.Room] != e {
				epochs += v.setLocked(e)
			}
		}
		for room := range v.entries {
			if _, ok := whole[room]; !ok {
				v.removeLocked(room)
			}
		}
		v.index, dirty = b.index, true
	}
	for _, c := range b.changes {
		if c.index <= v.index {
			continue
		}
		switch {
		case c.removed:
			v.removeLocked(c.room)
		case c.room != "":
			epochs += v.setLocked(c.entry)
		}
		v.index, dirty = c.index, true
	}
	for room, c := range v.claimed {
		if c.index <= v.index {
			delete(v.claimed, room)
		}
	}
	if dirty {
		close(v.changed)
		v.changed = make(chan struct{})
		v.signal()
	}
	return epochs
}

func (v *view) setLocked(e Entry) (epochs int) {
	v.usage.replace(v.entries[e.Room], e)
	v.entries[e.Room] = e
	if e.Epoch > v.epoch {
		v.epoch, epochs = e.Epoch, 1
	}
	v.touchLocked(e.Room)
	return epochs
}

func (v *view) removeLocked(room mesh.RoomName) {
	v.usage.replace(v.entries[room], Entry{})
	delete(v.entries, room)
	v.touchLocked(room)
}

func (v *view) touchLocked(room mesh.RoomName) {
	for _, w := range v.watchers {
		w.enqueue(room)
	}
}

func (w *watcher) enqueue(room mesh.RoomName) {
	if _, ok := w.queued[room]; !ok {
		w.queued[room] = struct{}{}
		w.queue = append(w.queue, room)
	}
}

func (v *view) signal() {
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

func (v *view) lookup(room mesh.RoomName) (Entry, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if c, ok := v.claimed[room]; ok {
		return c.entry, true
	}
	e, ok := v.entries[room]
	return e, ok
}

// learn stores the answer to a claim of this node.
func (v *view) learn(e Entry, index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if index > v.index {
		v.claimed[e.Room] = claimed{e, index}
	}
}

func (v *view) all() []Entry {
	v.mu.Lock()
	out := make([]Entry, 0, len(v.entries))
	for _, e := range v.entries {
		out = append(out, e)
	}
	v.mu.Unlock()
	slices.SortFunc(out, func(a, b Entry) int { return strings.Compare(string(a.Room), string(b.Room)) })
	return out
}

func (v *view) size() (entries int, index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.entries), v.index
}

// waitFor returns when done returns true for the view, or when ctx ends. done is called with the view locked.
func (v *view) waitFor(ctx context.Context, done func(v *view) bool) {
	for {
		v.mu.Lock()
		ok, changed := done(v), v.changed
		v.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// watch registers fn and queues the current entries.
func (v *view) watch(fn func(Event)) (cancel func()) {
	w := &watcher{fn: fn, known: make(map[mesh.RoomName]Entry), queued: make(map[mesh.RoomName]struct{})}
	v.mu.Lock()
	defer v.mu.Unlock()
	rooms := make([]mesh.RoomName, 0, len(v.entries))
	for room := range v.entries {
		rooms = append(rooms, room)
	}
	slices.Sort(rooms)
	for _, room := range rooms {
		w.enqueue(room)
	}
	v.watchers = append(v.watchers, w)
	v.signal()
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.watchers = slices.DeleteFunc(v.watchers, func(other *watcher) bool { return other == w })
	}
}

// dispatch calls the watchers until ctx ends.
func (v *view) dispatch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		}
		for ctx.Err() == nil {
			fn, ev, more := v.nextEvent()
			if fn != nil {
				fn(ev)
			}
			if !more {
				break
			}
		}
	}
}

// nextEvent takes one room from a watcher's queue. fn is nil if the watcher already knows the room's state.
func (v *view) nextEvent() (fn func(Event), ev Event, more bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, w := range v.watchers {
		if len(w.queue) == 0 {
			continue
		}
		room := w.queue[0]
		w.queue = w.queue[1:]
		delete(w.queued, room)
		ev, ok := w.event(room, v.entries)
		if !ok {
			return nil, Event{}, true
		}
		return w.fn, ev, true
	}
	return nil, Event{}, false
}

// event returns the event to report to w for a room, and records it as reported.
func (w *watcher) event(room mesh.RoomName, entries map[mesh.RoomName]Entry) (Event, bool) {
	now, open := entries[room]
	before, knew := w.known[room]
	switch {
	case open && knew && (now.Epoch < before.Epoch || now.Epoch == before.Epoch && (now.ID != before.ID || now.Owner != before.Owner)):
		// The entry belongs to another group with its own epochs: the room known to this watcher has ended.
		delete(w.known, room)
		w.enqueue(room)
		return Event{Type: Removed, Entry: before, Previous: before}, true
	case open && now.Epoch != before.Epoch: // a change of the settings alone is not reported
		w.known[room] = now
		return Event{Type: Set, Entry: now, Previous: before}, true
	case !open && knew:
		delete(w.known, room)
		return Event{Type: Removed, Entry: before, Previous: before}, true
	}
	return Event{}, false
}
