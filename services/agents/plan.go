package agents

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	freshFor   = time.Minute      // how long an occasion calls unnamed agents, who come by themselves
	offerWait  = 40 * time.Second // for the answer to an offer
	joinWait   = time.Minute      // from taking a job to joining the room; a worker may have to load models first
	returnWait = 10 * time.Second // for an agent whose connection was lost
	leaveWait  = 2 * time.Second  // from an agent's leaving until its job counts as done: its worker may be shutting down
	stopWait   = 3 * time.Second  // from stopping a job until the agent is removed from the room, as LiveKit's server does
	retryWait  = 5 * time.Second  // after an offer that nobody took
	saveWait   = time.Second      // between two changes of the room's record
	maxTries   = 8                // to give a job, if its agents keep failing
)

// group is all workers that do the same jobs for one project.
type group struct {
	project    mesh.Project
	kind       dispatch.Kind
	agent      string
	deployment string
}

// market tells what workers the mesh has.
type market interface {
	exists(group) bool       // there are such workers
	free(group) bool         // one of them takes jobs
	lost(n mesh.NodeID) bool // the node, and with it its workers, is gone
}

// view is a room as its owner sees it.
type view struct {
	room   mesh.Room
	people []mesh.Participant // agents included
}

type state uint8

const (
	waiting  state = iota // for a worker
	offered               // to workers
	taken                 // by a worker, whose agent has not joined yet
	present               // the agent is in the room
	leaving               // the agent has left, and may come back
	stopping              // the dispatch was deleted
	ended
)

// task is a job and its progress.
type task struct {
	job      dispatch.Job
	dispatch string // its ID
	group    group
	state    state
	due      time.Time // of the next step; zero: it only waits for events
	tries    int
	left     bool      // the agent left by itself, or somebody removed it
	gone     time.Time // since when the worker or its process is gone; zero while it works

	deserted  bool               // everybody has left since the job began or was last summoned, so the agent may be about to leave
	successor *dispatch.Dispatch // what a token has asked for while the job was about to end
	summoned  time.Time          // when it did so
}

// taskKey identifies a job by its occasion.
type taskKey struct {
	dispatch string
	kind     dispatch.Kind
	target   mesh.ParticipantID
}

// plan decides which agents a room gets. Only the room's owner has one. It is pure: it is told the time, and returns what to do.
type plan struct {
	project  mesh.Project
	id       mesh.RoomID
	epoch    uint64
	list     dispatch.List // without jobs: these are in tasks
	tasks    map[taskKey]*task
	since    map[mesh.ParticipantID]occasions
	started  bool // there was a first step
	changed  bool // the list in the room's record is outdated
	savedAt  time.Time
	occupied bool           // somebody besides agents and recorders is in the room
	arrived  []dispatch.Job // whose agents have joined in the latest step
}

// occasions holds when a participant joined, and when it published for the first time.
type occasions struct{ joined, published time.Time }

// order is something to do for a plan. The fields of the job say for whom.
type order struct {
	what     orderKind
	key      taskKey
	job      dispatch.Job
	dispatch dispatch.Dispatch // of an offer
	resuming bool
}

type orderKind uint8

const (
	orderOffer  orderKind = iota // the job to workers
	orderStop                    // the job at its worker
	orderAbsent                  // the same, because the agent never joined
	orderEvict                   // the agent from the room
)

// newPlan continues with what the room's record says.
func newPlan(room mesh.Room, now time.Time) *plan {
	p := &plan{project: room.Name.Project(), id: room.ID, epoch: room.Epoch, list: dispatch.Parse(room.Agents), tasks: map[taskKey]*task{}, since: map[mesh.ParticipantID]occasions{}}
	for i := range p.list.Dispatches {
		d := &p.list.Dispatches[i]
		for _, j := range d.Jobs {
			t := &task{job: j, dispatch: d.ID, group: group{p.project, j.Kind, d.Agent, d.Deployment}, state: taken, due: now.Add(returnWait), tries: 1}
			if !j.Ended.IsZero() {
				t.state, t.due = ended, time.Time{}
			}
			p.tasks[taskKey{d.ID, j.Kind, j.For}] = t
		}
		d.Jobs = nil
	}
	return p
}

// step compares the room with the jobs. It returns what to do now, and when the next step is due at the latest; zero if only events matter.
func (p *plan) step(now time.Time, v view, m market) (orders []order, next time.Time) {
	p.arrived = nil
	inRoom := p.observe(now, v)
	p.wantAll(now, v, m)
	for _, key := range p.sortedKeys() {
		t := p.tasks[key]
		if !t.job.Started.IsZero() && t.gone.IsZero() && t.state != ended && m.lost(t.job.Node) {
			p.workerGone(now, t)
		}
		if o, ok := p.advance(now, key, t, inRoom, m); ok {
			orders = append(orders, o)
		}
		if p.tasks[key] != nil && !t.due.IsZero() && (next.IsZero() || t.due.Before(next)) {
			next = t.due
		}
	}
	if save := p.savedAt.Add(saveWait); p.changed && (next.IsZero() || save.Before(next)) {
		next = save
	}
	return orders, next
}

// observe notes who is in the room, and returns the identities.
func (p *plan) observe(now time.Time, v view) map[mesh.Identity]bool {
	inRoom := make(map[mesh.Identity]bool, len(v.people))
	since := make(map[mesh.ParticipantID]occasions, len(v.people))
	wasOccupied := p.occupied
	p.occupied = false
	for i := range v.people {
		who := &v.people[i]
		inRoom[who.Identity] = true
		if who.Helper() {
			continue
		}
		p.occupied = true
		o, known := p.since[who.ID]
		if !known {
			o.joined = who.JoinedAt
		}
		if who.Publisher && o.published.IsZero() {
			o.published = now
			if !p.started { // it may have published long ago
				o.published = who.JoinedAt
			}
		}
		since[who.ID] = o
	}
	if wasOccupied && !p.occupied {
		for _, t := range p.tasks {
			t.deserted = t.state == taken || t.state == present || t.state == leaving
		}
	}
	p.since, p.started = since, true
	return inRoom
}

// wantAll adds the jobs that the room needs and does not have.
func (p *plan) wantAll(now time.Time, v view, m market) {
	all := p.list.Dispatches
	if !p.list.Closed && !slices.ContainsFunc(all, func(d dispatch.Dispatch) bool { return d.Agent == "" && d.Deployment == "" }) {
		all = append(slices.Clip(all), dispatch.New("", now)) // workers without a name come to every room
	}
	for _, d := range all {
		listed := slices.ContainsFunc(p.list.Dispatches, func(o dispatch.Dispatch) bool { return o.ID == d.ID })
		want := func(kind dispatch.Kind, target mesh.ParticipantID, since time.Time) {
			key := taskKey{d.ID, kind, target}
			old := now.Sub(since) > freshFor
			if p.tasks[key] != nil || old && (d.Agent == "" || p.list.Forgotten && kind != dispatch.ForRoom) {
				return
			}
			if !listed {
				p.list.Dispatches, listed = append(p.list.Dispatches, d), true
			}
			p.tasks[key] = &task{job: dispatch.Job{ID: mesh.NewID("AJ_"), Kind: kind, For: target}, dispatch: d.ID, group: group{p.project, kind, d.Agent, d.Deployment}, due: now}
		}
		if m.exists(group{p.project, dispatch.ForRoom, d.Agent, d.Deployment}) {
			want(dispatch.ForRoom, "", v.room.CreatedAt)
		}
		participants, publishers := m.exists(group{p.project, dispatch.ForParticipant, d.Agent, d.Deployment}), m.exists(group{p.project, dispatch.ForPublisher, d.Agent, d.Deployment})
		if !participants && !publishers {
			continue
		}
		for id, o := range p.since {
			if participants {
				want(dispatch.ForParticipant, id, o.joined)
			}
			if publishers && !o.published.IsZero() {
				want(dispatch.ForPublisher, id, o.published)
			}
		}
	}
}

func (p *plan) sortedKeys() []taskKey {
	return slices.SortedFunc(maps.Keys(p.tasks), func(a, b taskKey) int {
		return cmp.Or(cmp.Compare(a.dispatch, b.dispatch), cmp.Compare(a.kind, b.kind), cmp.Compare(a.target, b.target))
	})
}
