package localroom

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
)

// This file counts what each project uses of this node.
//
// A participant's time counts from when its record names this node and it no longer rings, until it leaves. This node's recorders and the
// appearances of a participant in further rooms do not count. The time for which a client has no signalling counts once it has resumed here.
// So a client that never comes back, or goes on at another node, has counted until its connection ended.

// Tally is what a project uses of this node. All but Participants count from the start of the process, and never fall.
type Tally struct {
	Participants      int           // including those that this node waits for
	Connected         time.Duration // sum over all participants; wraps around after 292 years, and differences stay right
	Direct            time.Duration // the part of Connected on direct paths
	BytesIn, BytesOut uint64        // as in sfu.Traffic
}

// Tally returns the figures of this moment, for each project that has had a participant here. It wakes no room.
func (g *Registry) Tally() map[mesh.Project]Tally { return g.tallies.read() }

// tallies is safe for concurrent use; the zero value is empty.
type tallies struct {
	mu       sync.Mutex
	accounts map[mesh.Project]*account // guarded by mu, with all that they refer to
}

// account has the participants of one project.
type account struct {
	past      Tally // what visits and endpoints no longer have
	visits    map[*visit]struct{}
	endpoints map[trafficCounter]struct{}
}

// trafficCounter is an *sfu.Endpoint or a *member.
type trafficCounter interface{ Traffic() sfu.Traffic }

// visit is a participant's time on this node. The zero value has not begun.
type visit struct {
	since  time.Time // The time before is in account.past.
	absent bool
	direct bool
}

// count begins the participant's visit if that is due.
func (s *seat) count() {
	if !s.counted && s.fixed == "" && !s.arriving() && !s.record.Ringing() {
		s.counted = true
		s.room.rooms.tallies.begin(s.room.name.Project(), &s.visit)
	}
}

// meter counts the participant's media for its project until it leaves.
func (s *seat) meter(c trafficCounter) {
	s.traffic = c
	s.room.rooms.tallies.addEndpoint(s.room.name.Project(), c)
}

// noteAbsent says whether the client is without its signalling.
func (s *Session) noteAbsent(absent bool) {
	s.room.rooms.tallies.setAbsent(s.room.name.Project(), &s.visit, absent)
}

func (t *tallies) change(p mesh.Project, f func(*account)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.accounts == nil {
		t.accounts = map[mesh.Project]*account{}
	}
	if t.accounts[p] == nil {
		t.accounts[p] = &account{visits: map[*visit]struct{}{}, endpoints: map[trafficCounter]struct{}{}}
	}
	f(t.accounts[p])
}

func (t *tallies) begin(p mesh.Project, v *visit) {
	t.change(p, func(a *account) { v.since, a.visits[v] = time.Now(), struct{}{} })
}

func (t *tallies) setAbsent(p mesh.Project, v *visit, absent bool) {
	t.change(p, func(a *account) {
		a.settle(v)
		v.absent = absent
	})
}

func (t *tallies) setDirect(p mesh.Project, v *visit, direct bool) {
	t.change(p, func(a *account) {
		a.settle(v)
		v.direct = direct
	})
}

func (t *tallies) end(p mesh.Project, v *visit) {
	t.change(p, func(a *account) {
		a.settle(v)
		delete(a.visits, v)
	})
}

func (t *tallies) addEndpoint(p mesh.Project, e trafficCounter) {
	t.change(p, func(a *account) { a.endpoints[e] = struct{}{} })
}

// removeEndpoint is called once for each added endpoint, when it has been closed.
func (t *tallies) removeEndpoint(p mesh.Project, e trafficCounter) {
	t.change(p, func(a *account) {
		a.past.addTraffic(e.Traffic())
		delete(a.endpoints, e)
	})
}

func (t *tallies) read() map[mesh.Project]Tally {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, all := time.Now(), make(map[mesh.Project]Tally, len(t.accounts))
	for p, a := range t.accounts {
		sum := a.past
		sum.Participants = len(a.visits)
		for v := range a.visits {
			if !v.absent {
				sum.addVisit(v, now)
			}
		}
		for e := range a.endpoints {
			sum.addTraffic(e.Traffic())
		}
		all[p] = sum
	}
	return all
}

// settle moves the time that a visit has counted so far into the past.
func (a *account) settle(v *visit) {
	if _, open := a.visits[v]; open && !v.absent {
		now := time.Now()
		a.past.addVisit(v, now)
		v.since = now
	}
}

func (t *Tally) addVisit(v *visit, now time.Time) {
	if t.Connected += now.Sub(v.since); v.direct {
		t.Direct += now.Sub(v.since)
	}
}

func (t *Tally) addTraffic(more sfu.Traffic) {
	t.BytesIn += more.BytesIn
	t.BytesOut += more.BytesOut
}
