package quota

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// askTimeout is how long a caller waits for the home. A distant one needs three round trips if there is no connection to it yet.
const askTimeout = 1500 * time.Millisecond

// Kind says for which limit a place counts.
type Kind uint8

// The kinds of places.
const (
	Participant Kind = iota + 1
	Room
	Recording
)

func (k Kind) limit(l project.Limits) int {
	return counts{Participant: l.Participants, Room: l.Rooms, Recording: l.Recordings}[k]
}

// counts has a number for each Kind.
type counts [Recording + 1]int

// Place is one thing that counts for a limit of its room's project.
type Place struct {
	Kind Kind
	Room mesh.RoomName
	Name string // participant's identity or recording's ID; empty for a room
}

// key stands for a place. Its lowest two bits are the Kind.
type key uint64

func (p Place) key() key {
	b := binary.AppendUvarint(make([]byte, 0, 128), uint64(len(p.Room)))
	sum := sha256.Sum256(append(append(b, p.Room...), p.Name...))
	return key(binary.BigEndian.Uint64(sum[:])<<2) | key(p.Kind)
}

func (k key) kind() Kind { return Kind(k & 3) }

// places counts each place once, however many hold it.
type places struct {
	holders map[key]int
	counts  counts
}

func newPlaces() places { return places{holders: map[key]int{}} }

func (p *places) has(k key) bool { return p.holders[k] > 0 }

// add adds a holder, and reports whether it is the first.
func (p *places) add(k key) bool {
	if p.holders[k]++; p.holders[k] > 1 {
		return false
	}
	p.counts[k.kind()]++
	return true
}

// remove removes a holder, and reports whether it was the last.
func (p *places) remove(k key) bool {
	if p.holders[k]--; p.holders[k] > 0 {
		return false
	}
	delete(p.holders, k)
	p.counts[k.kind()]--
	return true
}

// lacks returns the kind of the first new place for which there is no room, or 0. taken are the places that count against the limits.
func (p *places) lacks(keys []key, taken counts, limits project.Limits) Kind {
	for _, k := range keys {
		if limit := k.kind().limit(limits); limit > 0 && !p.has(k) && taken[k.kind()] >= limit {
			return k.kind()
		}
	}
	return 0
}

// question is an ask whose caller waits. Its fields are guarded by Quota.mu.
type question struct {
	ask
	verdict
	decided bool
	done    chan struct{} // closed when the question is decided
}

// Take gets places of one project, each of another kind, and holds them until release is called. A participant comes first. A place that any node
// holds is never refused. If there is no room for one, Take gets none, and returns a *project.Refusal. It waits at most askTimeout for the home.
func (q *Quota) Take(ctx context.Context, wanted ...Place) (release func(), err error) {
	return q.admit(ctx, wanted, true)
}

// Check returns the error that Take would return.
func (q *Quota) Check(ctx context.Context, wanted ...Place) error {
	_, err := q.admit(ctx, wanted, false)
	return err
}

// Hold counts a place, also above the limit, until release is called. Neither blocks.
func (q *Quota) Hold(p Place) (release func()) {
	keys := []key{p.key()}
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.accountLocked(p.Room.Project())
	q.holdLocked(a, keys)
	return q.releaser(a, keys)
}

// Reserve is Hold for a place that another node is about to ask for: it waits until the home knows of it, for at most askTimeout.
func (q *Quota) Reserve(ctx context.Context, p Place) (release func()) {
	release = q.Hold(p)
	q.mu.Lock()
	defer q.mu.Unlock()
	if a := q.accountLocked(p.Room.Project()); p.Kind.limit(a.limits) > 0 {
		q.askLocked(ctx, a, ask{})
	}
	return release
}

func (q *Quota) admit(ctx context.Context, wanted []Place, take bool) (release func(), err error) {
	id, keys := wanted[0].Room.Project(), make([]key, len(wanted))
	for i, p := range wanted {
		keys[i] = p.key()
	}
	if wanted[0].Kind == Recording && q.deps.Projects.Current().Of(id).Limits.Recordings > 0 {
		q.followRecordings()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.accountLocked(id)
	limits := a.limits
	if slices.ContainsFunc(keys, func(k key) bool { return k.kind().limit(limits) > 0 && !a.held.has(k) }) {
		v := q.askLocked(ctx, a, ask{keys, take})
		if v.Full == 0 {
			return q.releaser(a, keys), nil
		}
		if !v.Guess || !q.presentLocked(ctx, wanted[0]) {
			return nil, q.refuse(id, placeLimits[v.Full], v.Full.limit(limits), take)
		}
	}
	if take {
		q.holdLocked(a, keys)
	}
	return q.releaser(a, keys), nil
}

// askLocked waits for a verdict, without mu. Places that are granted are held when it returns.
func (q *Quota) askLocked(ctx context.Context, a *account, what ask) verdict {
	x := &question{ask: what, done: make(chan struct{})}
	a.waiting = append(a.waiting, x)
	q.reportSoonLocked(a)
	q.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	select {
	case <-x.done:
	case <-ctx.Done():
	}
	q.mu.Lock()
	a.guessAll([]*question{x})
	return x.verdict
}

// presentLocked asks Deps.Present, without mu.
func (q *Quota) presentLocked(ctx context.Context, p Place) bool {
	q.mu.Unlock()
	defer q.mu.Lock()
	return p.Kind == Participant && q.deps.Present(ctx, p)
}

// guessAll decides questions by what the node last knew.
func (a *account) guessAll(questions []*question) {
	for _, x := range questions {
		taken := a.held.counts
		if time.Since(a.answeredAt) < rememberFor {
			for kind := range taken {
				taken[kind] += a.others[kind]
			}
		}
		a.decide(x, verdict{Full: a.held.lacks(x.Keys, taken, a.limits), Guess: true})
	}
}

// decide gives a question its verdict, unless it has one.
func (a *account) decide(x *question, v verdict) {
	if x.decided {
		return
	}
	x.decided, x.verdict = true, verdict{min(v.Full, Recording), v.Guess}
	close(x.done)
	if x.Take && v.Full == 0 {
		for _, k := range x.Keys {
			if a.held.add(k) && v.Guess {
				a.note(k)
			}
		}
	}
}

// note has the next report mention a place, if its kind has a limit.
func (a *account) note(k key) {
	if k.kind().limit(a.limits) > 0 {
		a.changed[k] = true
	}
}

func (q *Quota) holdLocked(a *account, keys []key) { q.changeLocked(a, keys, a.held.add) }

func (q *Quota) releaser(a *account, keys []key) func() {
	return sync.OnceFunc(func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.changeLocked(a, keys, a.held.remove)
	})
}

func (q *Quota) changeLocked(a *account, keys []key, change func(key) bool) {
	for _, k := range keys {
		if change(k) {
			a.note(k)
		}
	}
	if len(a.changed) > 0 {
		q.reportSoonLocked(a)
	}
}

// followRecordings holds a place for each recording that runs on this node, and for no other.
func (q *Quota) followRecordings() {
	q.following.Lock()
	defer q.following.Unlock()
	former := q.recordings
	q.recordings = map[Place]func(){}
	for _, p := range q.deps.Recordings() {
		if q.recordings[p] == nil {
			q.recordings[p] = q.Hold(p)
		}
	}
	for _, release := range former {
		release()
	}
}
