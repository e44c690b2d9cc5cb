package calls

import (
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

const (
	keepEnded      = 2 * time.Minute
	maxEndedStored = 50_000
	maxCalls       = 200_000
)

// board has the calls that this node knows.
type board struct {
	calls    map[string]*entry
	live     map[string]*entry   // not ended
	unstored map[string]*entry   // ended, and not known to be in the database
	unsure   map[string]*entry   // decided here, and may have milestones whose events are not safe
	stored   []*entry            // ended and in the database, in that order
	unrated  map[*entry]struct{} // ended, and with measurements that are not rated yet
	liveOf   index[*entry]       // by user
	endedOf  index[*entry]       // by user
	arrivals uint64              // of all calls so far
}

// entry is a call and what this node knows besides its record.
type entry struct {
	version  *version
	record   *call.Record // the call in version; immutable, and the same while only the notes change
	arrival  uint64       // order of arrival at this node
	receipts []receipt
	storedAt time.Time // zero unless in board.stored

	safe     []string // milestones whose events would outlive the call's node; copy on write
	queued   []string // milestones whose events this node has queued
	starting bool     // started here, and waiting for its first copy

	known    map[string]invitee  // on the call's node; by user
	room     *roomWatch          // on the call's node; nil before the first look
	waiting  waitingRoom         // on the call's node
	pushes   map[string]*pushJob // on the call's node; the latest of each user
	measured map[string]*meter   // on the call's node and its successor, and on a user's node for that user
}

// invitee is what the node of a call knows of one of its users. The user's primary reports changes.
type invitee struct {
	user     *user.User // may be nil
	sessions []session
}

func (i invitee) blocks(other string) bool { return i.user != nil && i.user.Blocks(other) }

func (i invitee) connected(device string) bool {
	return slices.ContainsFunc(i.sessions, func(x session) bool { return slices.Contains(x.Devices, device) })
}

func (e *entry) learn(st *userState) {
	if e.known == nil {
		e.known = map[string]invitee{}
	}
	i := e.known[st.ID]
	if i.sessions = st.Sessions; st.User != nil && (i.user == nil || st.User.Version >= i.user.Version) {
		i.user = st.User
	}
	e.known[st.ID] = i
}

func (e *entry) learnSettings(u *user.User) {
	e.learn(&userState{ID: u.ID, User: u, Sessions: e.known[u.ID].sessions})
}

// index has a set for each user.
type index[T comparable] map[string]map[T]struct{}

func (x index[T]) add(user string, v T) {
	if x[user] == nil {
		x[user] = map[T]struct{}{}
	}
	x[user][v] = struct{}{}
}

func (x index[T]) remove(user string, v T) {
	if delete(x[user], v); len(x[user]) == 0 {
		delete(x, user)
	}
}

func newBoard() *board {
	return &board{
		calls: map[string]*entry{}, live: map[string]*entry{}, unstored: map[string]*entry{}, unsure: map[string]*entry{},
		unrated: map[*entry]struct{}{}, liveOf: index[*entry]{}, endedOf: index[*entry]{},
	}
}

func (e *entry) node() mesh.NodeID { return mesh.NodeID(e.record.Node) }

// entry returns the entry of a call, which it adds if necessary. The caller then puts a record into it.
func (b *board) entry(id string) *entry {
	if b.calls[id] == nil {
		b.arrivals++
		b.calls[id] = &entry{arrival: b.arrivals}
	}
	return b.calls[id]
}

// put makes r the record of its call, and returns the former one, or nil.
func (b *board) put(e *entry, r *call.Record) (old *call.Record) {
	if old = e.record; old != nil {
		b.unlist(e)
	}
	e.record, e.storedAt = r, time.Time{}
	set, of := b.live, b.liveOf
	if r.State == call.Ended {
		set, of = b.unstored, b.endedOf
	}
	set[r.ID] = e
	for _, i := range r.Invitations {
		if i.User != "" {
			of.add(i.User, e)
		}
	}
	return old
}

func (b *board) remove(e *entry) {
	delete(b.calls, e.record.ID)
	delete(b.unsure, e.record.ID)
	delete(b.unrated, e)
	b.unlist(e)
}

// unlist takes a call out of the sets for its state.
func (b *board) unlist(e *entry) {
	set, of := b.live, b.liveOf
	if e.record.State == call.Ended {
		set, of = b.unstored, b.endedOf
	}
	delete(set, e.record.ID)
	for _, i := range e.record.Invitations {
		of.remove(i.User, e)
	}
}

// markStored moves an ended call from the unstored ones to the stored.
func (b *board) markStored(e *entry, now time.Time) {
	delete(b.unstored, e.record.ID)
	e.storedAt = now
	b.stored = append(b.stored, e)
}

// ringFrom returns the call between two users that rings for to, or nil.
func (b *board) ringFrom(from, to string) *entry {
	for e := range b.liveOf[to] {
		if callee, ok := e.record.Callee(); ok && callee == to && e.record.From == from {
			return e
		}
	}
	return nil
}

// newest returns up to n of the calls whose ID is less than before, newest first. An empty before is after all.
func newest(calls map[*entry]struct{}, before string, n int) (list []*entry) {
	if n == 0 {
		return nil
	}
	for e := range calls {
		if before == "" || e.record.ID < before {
			list = append(list, e)
		}
	}
	slices.SortFunc(list, func(a, b *entry) int { return strings.Compare(b.record.ID, a.record.ID) })
	return list[:min(n, len(list))]
}

func versions(entries []*entry) (list []*version) {
	for _, e := range entries {
		list = append(list, e.version)
	}
	return list
}
