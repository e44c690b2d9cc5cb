package broadcast

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	roomInterval = time.Second / 2
	linkInterval = 2 * time.Second
	idleAfter    = time.Minute // without a question, in a room that is not told of the broadcast
	maxRemovals  = 100         // in a round
)

// station runs a broadcast at the home of its link.
type station struct {
	*Service
	room    mesh.RoomName
	ready   chan struct{} // closed once it has seen the roster and the link
	wakeHLS chan struct{}
	notice  Notice // nil unless the room is told; belongs to followRoom
	notices int    // how often it has been; belongs to followRoom

	lock       sync.Mutex
	link       *Link // This field and those below are guarded by lock.
	scene      scene
	places     places
	audience   audience
	askedAt    time.Time
	wantedAt   time.Time // when HLS was last wanted
	attendedAt time.Time // when somebody was last in the room
	hls        egress
	copy       keptCopy
}

// scene is what a roster means for a link.
type scene struct {
	people    bool // somebody is there to be told
	playable  bool // a source is not encrypted
	encrypted bool // a source is
	live      bool // a source may go to viewers
	shared    bool // another link is announced
	viewers   map[mesh.Identity]viewer
	regions   map[mesh.Region]int

	told    bool // set by the station, as are the fields below
	notices int
	problem string
}

func survey(l *Link, people []mesh.Participant) scene {
	sc := scene{viewers: map[mesh.Identity]viewer{}, regions: map[mesh.Region]int{}}
	for i := range people {
		p := &people[i]
		if p.Viewer() && p.Attributes[mesh.ViewerAttribute] == l.ID {
			sc.viewers[p.Identity] = viewer{p.ID, p.JoinedAt}
			sc.regions[p.Region]++
		}
		if p.Permission.Hidden {
			sc.shared = sc.shared || p.Permission.Recorder && isID(string(p.Identity)) && string(p.Identity) != l.ID
			continue
		}
		sc.people = sc.people || !p.Helper()
		for _, source := range p.Sources {
			plain := source.Encryption == mesh.EncryptionNone
			sc.playable, sc.encrypted, sc.live = sc.playable || plain, sc.encrypted || !plain, sc.live || plain && p.Broadcast()
		}
	}
	return sc
}

// answer serves the question of a node, and starts the link's station if there is none.
func (s *Service) answer(ctx context.Context, _ mesh.NodeID, q *question) (*answer, error) {
	if q.Link == nil || !isID(q.Link.ID) || q.Link.Room.Check() != nil {
		return nil, errors.New("the question has no valid link")
	}
	e := s.remember(q.Link)
	s.mu.Lock()
	l := e.link
	st := s.stations[l.ID]
	if st == nil {
		st = &station{Service: s, room: l.Room, link: l, askedAt: time.Now(), ready: make(chan struct{}), wakeHLS: make(chan struct{}, 1)}
		if st.hls.id, st.copy.id = q.Egress, q.Recording; q.Egress != "" { // Its viewers have yet to report here.
			st.wantedAt, st.attendedAt = st.askedAt, st.askedAt
		}
		if !s.goLocked(st.run) {
			s.mu.Unlock()
			return nil, errors.New("the node stops")
		}
		s.stations[l.ID] = st
	}
	s.mu.Unlock()
	select {
	case <-st.ready:
		return st.reply(l, q, time.Now()), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (st *station) reply(l *Link, q *question, now time.Time) *answer {
	st.lock.Lock()
	defer st.lock.Unlock()
	st.link, st.askedAt = later(st.link, l), now
	if l = st.link; l.ended(now) {
		return &answer{Status: Status{Link: l, State: Ended}}
	}
	a, state := new(answer), Waiting
	if st.scene.live && st.scene.told {
		state = Live
	}
	if _, returns := st.places.present[q.Take]; q.Take != "" && (state == Live || returns) {
		a.Taken = st.places.take(q.Take, l.Viewers, now)
	}
	for _, number := range q.Reports {
		st.audience.add(number, now)
	}
	if len(q.Reports) > 0 || 2*st.places.taken >= l.Viewers && (state == Live || l.Viewers == 0) { // HLS is then ready for the first viewer without a place.
		if now.Sub(st.wantedAt) > hlsLingers {
			wait.Wake(st.wakeHLS)
		}
		st.wantedAt = now
	}
	a.Status = Status{
		Link: l, State: state, Problem: st.scene.problem, WebRTC: len(st.places.present), Regions: st.scene.regions, Free: state == Live && st.places.taken < l.Viewers,
		Egress: st.hls.id, Playlist: st.hls.playlist, HLSProblem: st.hls.problem, HLS: st.audience.size(), Sample: st.audience.sample(),
		Recording: st.copy.id, RecordingProblem: st.copy.problem,
	}
	return a
}

func (st *station) current() *Link {
	st.lock.Lock()
	defer st.lock.Unlock()
	return st.link
}

func (st *station) run() {
	ctx, cancel := context.WithCancel(st.ctx)
	var wg sync.WaitGroup
	first, done := context.WithTimeout(ctx, askTimeout/4)
	st.readLink(first) // The node that asks may have missed a withdrawal.
	done()
	st.lookIntoRoom(ctx)
	close(st.ready)
	wg.Go(func() {
		for wait.For(ctx, linkInterval) {
			st.readLink(ctx)
		}
	})
	wg.Go(func() { st.followHLS(ctx) })
	if st.current().Record {
		wg.Go(func() { st.followCopy(ctx) })
	}
	moved := st.followRoom(ctx)
	cancel()
	wg.Wait()
	l := st.current()
	if !moved && st.ctx.Err() == nil { // A node that stops leaves the egress to the next home.
		st.endEgresses()
	}
	if st.notice != nil {
		st.notice.Leave()
	}
	st.remember(l)
	st.mu.Lock()
	defer st.mu.Unlock()
	delete(st.stations, l.ID)
}

// followRoom returns when the station is no longer needed, and reports whether that is because another node runs it.
func (st *station) followRoom(ctx context.Context) (moved bool) {
	for {
		st.lock.Lock()
		q := &question{Link: st.link, Egress: st.hls.id, Recording: st.copy.id}
		l, idle, watched := st.link, time.Since(st.askedAt) > idleAfter, len(st.places.present) > 0
		st.lock.Unlock()
		if l.ended(time.Now()) && !watched || idle && st.notice == nil {
			return false
		}
		if home := st.homeOf(l); home != "" && home != st.deps.Cluster.Self() {
			if _, err := st.asks.Call(ctx, home, q); err == nil { // Its notice has replaced this one.
				return true
			}
		}
		if !wait.For(ctx, roomInterval) {
			return false
		}
		st.lookIntoRoom(ctx)
	}
}

func (st *station) readLink(ctx context.Context) {
	st.endIfMakerIsRemoved(ctx)
	l := st.current()
	switch links, err := st.store.do(ctx, query{ID: l.ID}); {
	case err != nil:
	case len(links) == 0: // Its project is deleted, or an older database restored.
		st.follow(l.ending())
	default:
		st.follow(links[0])
	}
}

// follow takes a version of the link, unless the station has a later one.
func (st *station) follow(l *Link) {
	st.lock.Lock()
	defer st.lock.Unlock()
	st.link = later(st.link, l)
}

// lookIntoRoom follows the roster with the notice and the places.
func (st *station) lookIntoRoom(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	people, err := st.deps.Rooms.Participants(ctx, st.room)
	if err != nil {
		return // The room is changing its owner.
	}
	l, now := st.current(), time.Now()
	sc, limit := survey(l, people), l.Viewers
	if l.ended(now) {
		limit = 0
	} else if err := st.tell(ctx, l, &sc); err != nil {
		sc.problem = err.Error()
	}
	sc.told, sc.notices = st.notice != nil, st.notices
	st.lock.Lock()
	if sc.live && !st.scene.live {
		wait.Wake(st.wakeHLS)
	}
	if st.scene = sc; sc.people {
		st.attendedAt = now
	}
	excess := st.places.see(sc.viewers, limit, now)
	st.audience.expire(now)
	st.lock.Unlock()
	var wg sync.WaitGroup
	for _, who := range excess[max(0, len(excess)-maxRemovals):] {
		wg.Go(func() { st.deps.Rooms.Remove(ctx, st.room, who) })
	}
	wg.Wait()
}

// tell keeps the notice in the room for as long as that can be broadcast, or returns why it cannot.
func (st *station) tell(ctx context.Context, l *Link, sc *scene) (err error) {
	if st.notice != nil && st.notice.Gone() {
		st.notice.Leave()
		st.notice = nil
	}
	sealed := sc.encrypted && !sc.playable
	if !sc.people || st.notice != nil && !sealed {
		return nil
	}
	switch keyed := st.deps.Rooms.HasKeys(ctx, st.room); {
	case keyed && !l.EndEncryption:
		err = errors.New(errKeyed.Text)
	case !keyed && sealed:
		err = errors.New(errEncrypted.Text)
	case st.notice == nil:
		st.notices++
		st.notice, err = st.deps.Rooms.Announce(ctx, st.room, mesh.Identity(l.ID))
		return err
	}
	if err != nil && st.notice != nil {
		st.notice.Leave()
		st.notice = nil
	}
	return err
}
