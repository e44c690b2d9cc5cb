package agents

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// scene is a room with a plan, at a time that the test sets.
type scene struct {
	t    *testing.T
	now  time.Time
	view view
	plan *plan
	fakeMarket
	text string // as saved in the room's record
}

type fakeMarket struct {
	groups map[group]bool // and whether they take jobs
	dead   map[mesh.NodeID]bool
}

func (m *fakeMarket) exists(g group) bool        { _, ok := m.groups[g]; return ok }
func (m *fakeMarket) free(g group) bool          { return m.groups[g] }
func (m *fakeMarket) lost(node mesh.NodeID) bool { return m.dead[node] }

func newScene(t *testing.T, record string, groups ...group) *scene {
	s := &scene{t: t, now: time.Unix(1_800_000_000, 0).UTC(), fakeMarket: fakeMarket{map[group]bool{}, map[mesh.NodeID]bool{}}}
	for _, g := range groups {
		s.groups[g] = true
	}
	s.view.room = mesh.Room{Name: "r", ID: "RM_1", Epoch: 1, CreatedAt: s.now, Agents: record}
	s.plan = newPlan(s.view.room, s.now)
	return s
}

// step lets d pass, and returns what the plan orders until nothing more is due.
func (s *scene) step(d time.Duration) (all []order) {
	s.t.Helper()
	s.now = s.now.Add(d)
	for range 100 {
		orders, next := s.plan.step(s.now, s.view, s)
		all = append(all, orders...)
		if text, ok := s.plan.save(s.now); ok {
			s.text = text
			continue
		}
		if next.IsZero() || next.After(s.now) {
			return all
		}
	}
	s.t.Fatal("the plan never rests")
	return nil
}

func (s *scene) one(d time.Duration, what orderKind) order {
	s.t.Helper()
	orders := s.step(d)
	require.Len(s.t, orders, 1)
	require.Equal(s.t, what, orders[0].what)
	return orders[0]
}

// take lets a worker take the offered job.
func (s *scene) take(o order, worker string) {
	s.t.Helper()
	require.True(s.t, s.plan.took(s.now, o.key, dispatch.Job{ID: o.job.ID, Node: "a", Worker: worker, Identity: "agent"}))
}

func (s *scene) join(id mesh.Identity, kind string) {
	s.view.people = append(s.view.people, mesh.Participant{ID: mesh.ParticipantID("PA_" + id), Identity: id, Kind: kind, State: mesh.StateActive, JoinedAt: s.now})
}

func (s *scene) leave(id mesh.Identity, byItself bool) {
	for i, p := range s.view.people {
		if p.Identity == id {
			s.view.people = append(s.view.people[:i:i], s.view.people[i+1:]...)
			s.plan.left(s.now, id, byItself)
			return
		}
	}
	s.t.Fatal("nobody left")
}

var unnamed = group{kind: dispatch.ForRoom}

func named(t *testing.T, names ...string) string {
	l := dispatch.List{Closed: true}
	for _, name := range names {
		l.Dispatches = append(l.Dispatches, dispatch.New(name, time.Unix(1_800_000_000, 0)))
	}
	text, err := l.Text()
	require.NoError(t, err)
	return text
}

func TestAgentWorksAndLeaves(t *testing.T) {
	s := newScene(t, "", unnamed)
	s.join("ada", "standard")
	s.take(s.one(0, orderOffer), "AW_1")
	require.Empty(t, s.step(time.Second))
	s.join("agent", "agent")
	require.Empty(t, s.step(time.Hour), "an agent in the room needs nothing")
	s.leave("agent", true)
	s.one(leaveWait, orderStop)
	require.Empty(t, s.step(time.Hour), "its job is done")
	job := dispatch.Parse(s.text).Dispatches[0].Jobs[0]
	require.Equal(t, "AW_1", job.Worker)
	require.False(t, job.Ended.IsZero())
	require.Empty(t, job.Error)
}

// An agent that vanishes is replaced: at once if its worker is gone, otherwise after it had time to return.
func TestVanishedAgentIsReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		gone bool
		node bool
		wait time.Duration
	}{"worker gone": {gone: true}, "node gone": {node: true}, "connection lost": {wait: returnWait}} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "", unnamed)
			s.join("ada", "standard")
			first := s.one(0, orderOffer)
			s.take(first, "AW_1")
			s.join("agent", "agent")
			require.Empty(t, s.step(time.Minute))
			if c.gone {
				s.plan.reported(s.now, first.job.ID, "AW_1", newsGone)
			}
			s.dead["a"] = c.node
			require.Empty(t, s.step(time.Minute), "the agent is still in the room, so nobody replaces it")
			s.leave("agent", false)
			orders := s.step(c.wait)
			require.Len(t, orders, 2)
			require.Equal(t, orderStop, orders[0].what)
			require.Equal(t, orderOffer, orders[1].what)
			require.True(t, orders[1].resuming)
			require.Equal(t, first.job.ID, orders[1].job.ID)
		})
	}
}

func TestWorkerDiesBeforeItsAgentJoins(t *testing.T) {
	s := newScene(t, "", unnamed)
	s.join("ada", "standard")
	o := s.one(0, orderOffer)
	s.take(o, "AW_1")
	s.plan.reported(s.now, o.job.ID, "AW_0", newsGone)
	require.Empty(t, s.step(time.Second), "another worker")
	s.plan.reported(s.now, o.job.ID, "AW_1", newsGone)
	require.Len(t, s.step(0), 2)
}

// A developer stops the worker: the agent says goodbye, and the connection ends a moment later. The people in the room still need an agent.
func TestWorkerShutsDown(t *testing.T) {
	s := newScene(t, "", unnamed)
	s.join("ada", "standard")
	o := s.one(0, orderOffer)
	s.take(o, "AW_1")
	s.join("agent", "agent")
	s.step(time.Minute)
	s.leave("agent", true)
	require.Empty(t, s.step(leaveWait/2))
	s.plan.reported(s.now, o.job.ID, "AW_1", newsGone)
	require.Len(t, s.step(0), 2)
}

func TestAgentNeverJoins(t *testing.T) {
	s := newScene(t, "", unnamed)
	s.join("ada", "standard")
	o := s.one(0, orderOffer)
	offers := 1
	for range 40 {
		s.take(o, "AW_1")
		orders := s.step(joinWait)
		require.Equal(t, orderAbsent, orders[0].what)
		require.Equal(t, "AW_1", orders[0].job.Worker)
		if len(orders) == 1 {
			orders = append(orders, s.step(time.Second<<maxTries)...)
		}
		if len(orders) == 1 {
			break
		}
		o = orders[1]
		offers++
	}
	require.Equal(t, maxTries, offers, "a room gives up")
	require.NotEmpty(t, dispatch.Parse(s.text).Dispatches[0].Jobs[0].Error)
}

// Unnamed agents come to new rooms only, named ones whenever there is a worker.
func TestWorkersComeLate(t *testing.T) {
	s := newScene(t, "")
	require.Empty(t, s.step(2*freshFor))
	s.groups[unnamed] = true
	require.Empty(t, s.step(0))

	helper := group{kind: dispatch.ForRoom, agent: "helper"}
	s = newScene(t, named(t, "helper"), unnamed)
	require.Empty(t, s.step(2*freshFor), "the room was created with a list of agents")
	s.groups[helper] = false
	require.Empty(t, s.step(0), "all are busy")
	s.groups[helper] = true
	require.Equal(t, "helper", s.one(retryWait, orderOffer).dispatch.Agent)
}

func TestJobsForParticipantsAndPublishers(t *testing.T) {
	s := newScene(t, "", group{kind: dispatch.ForParticipant}, group{kind: dispatch.ForPublisher})
	s.join("ada", "standard")
	s.join("recorder", "egress")
	o := s.one(0, orderOffer)
	require.Equal(t, mesh.ParticipantID("PA_ada"), o.job.For)
	require.Equal(t, dispatch.ForParticipant, o.job.Kind)
	s.take(o, "AW_1")
	s.join("agent", "agent")
	require.Empty(t, s.step(time.Hour))
	s.view.people[0].Publisher = true
	o = s.one(0, orderOffer)
	require.Equal(t, dispatch.ForPublisher, o.job.Kind)
	s.plan.refused(s.now, o.key)
	s.leave("ada", true)
	require.Empty(t, s.step(time.Hour), "nobody needs the second agent any more")
}

// A new owner continues from the room's record.
func TestNewOwnerContinues(t *testing.T) {
	s := newScene(t, "", unnamed)
	s.join("ada", "standard")
	s.take(s.one(0, orderOffer), "AW_1")
	s.join("agent", "agent")
	s.step(saveWait)
	follow := func() {
		s.view.room.Epoch, s.view.room.Agents = s.view.room.Epoch+1, s.text
		s.plan = newPlan(s.view.room, s.now)
	}
	follow()
	require.Empty(t, s.step(time.Hour), "the agent is in the room")
	s.leave("agent", true)
	s.step(leaveWait)
	s.step(saveWait)
	follow()
	require.Empty(t, s.step(time.Hour), "the job was done")

	s.plan = newPlan(mesh.Room{ID: "RM_1", Agents: strings.Replace(s.text, `"ended"`, `"_"`, 1)}, s.now)
	require.Len(t, s.step(returnWait), 2, "the agent vanished together with the owner")
}

func TestDeletedDispatch(t *testing.T) {
	s := newScene(t, named(t, "helper"), group{kind: dispatch.ForRoom, agent: "helper"}, unnamed)
	s.join("ada", "standard")
	s.take(s.one(0, orderOffer), "AW_1")
	s.join("agent", "agent")
	s.step(0)
	_, _, ok := s.plan.remove(s.now, "AD_other")
	require.False(t, ok)
	d, orders, ok := s.plan.remove(s.now, s.plan.list.Dispatches[0].ID)
	require.True(t, ok)
	require.Equal(t, "helper", d.Agent)
	require.Len(t, d.Jobs, 1)
	require.Equal(t, orderStop, orders[0].what)
	require.Empty(t, s.step(stopWait-time.Second), "the agent may say goodbye")
	s.one(time.Second, orderEvict)
	require.Empty(t, s.step(time.Hour))
	require.Empty(t, dispatch.Parse(s.text).Dispatches)

	s = newScene(t, "", unnamed)
	o := s.one(0, orderOffer)
	s.plan.remove(s.now, s.plan.list.Dispatches[0].ID)
	require.False(t, s.plan.took(s.now, o.key, o.job), "a worker that takes the job too late is told to stop")
	require.Empty(t, s.step(time.Second), "the unnamed agents do not come again")
}

func TestSupply(t *testing.T) {
	dead := map[mesh.NodeID]bool{}
	s := supply{self: "b", alive: func(id mesh.NodeID) bool { return !dead[id] }, nodes: map[mesh.NodeID]map[group]float32{}}
	set := func(id mesh.NodeID, free float32) []group { return s.update(id, map[group]float32{unnamed: free}) }
	require.Len(t, set("a", 0), 1)
	require.True(t, s.exists(unnamed))
	require.False(t, s.free(unnamed))
	require.Len(t, set("a", 0.9), 1)
	require.Empty(t, set("a", 0.8))
	set("b", 0.4)
	set("c", 1)
	require.Equal(t, []mesh.NodeID{"b", "c", "a"}, s.choose(unnamed), "this node first, the others by load")
	set("b", 0.2)
	require.Equal(t, []mesh.NodeID{"c", "a", "b"}, s.choose(unnamed), "unless its workers are busy")
	dead["c"] = true
	require.Equal(t, []mesh.NodeID{"a", "b"}, s.choose(unnamed))
	require.True(t, s.lost("c"))
	s.update("a", nil)
	s.update("c", nil)
	require.Equal(t, []mesh.NodeID{"b"}, s.choose(unnamed))
	s.update("b", nil)
	require.False(t, s.exists(unnamed))
}

func TestPick(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	liar, honest := &record{id: "liar"}, &record{id: "honest"}
	all := []*record{liar, honest}
	require.True(t, honest.report(0.5, false))
	got := map[string]int{}
	for i := range 300 {
		r := pick(all, unnamed, nil, float32(i)/300)
		got[r.id]++
	}
	require.InDelta(t, 200, got["liar"], 2, "a worker without load gets more, not everything")
	require.Equal(t, honest, pick(all, unnamed, []string{"liar"}, 0))
	for _, load := range []float32{float32(math.NaN()), float32(math.Inf(1)), -1} {
		require.False(t, liar.report(load, false))
		require.Zero(t, liar.capacity())
	}
	require.True(t, liar.report(7, false))
	require.Zero(t, liar.capacity())
	require.Nil(t, pick(all, unnamed, []string{"honest"}, 0))

	for _, job := range []string{"1", "1", "1", "2"} {
		require.Zero(t, honest.strike(now, job))
	}
	require.Equal(t, []bool{false, true}, []bool{honest.reliable(now, "1"), honest.reliable(now, "new")})
	require.Equal(t, passOver, honest.strike(now, "3"))
	require.Equal(t, 2*passOver, honest.strike(now, "4"))
	require.False(t, honest.reliable(now, "new"))
	require.True(t, honest.reliable(now.Add(2*passOver), "new"))
	honest.succeed()
	require.Zero(t, honest.strike(now, "5"))
	require.True(t, honest.reliable(now, "new"))
}

// A caller hangs up and calls again at any moment of its agent's departure. The room gets exactly one new job.
func TestSummonsAroundTheEndOfAJob(t *testing.T) {
	for moment := range 4 {
		s := newScene(t, named(t, "desk"), group{kind: dispatch.ForRoom, agent: "desk"})
		var offers []order
		step := func(d time.Duration) {
			for _, o := range s.step(d) {
				if o.what == orderOffer {
					offers = append(offers, o)
					s.take(o, "AW_1")
					s.join("agent", "agent")
				}
			}
		}
		call := func(who mesh.Identity) {
			d := dispatch.New("desk", s.now)
			d.Metadata = string(who)
			require.NoError(t, s.plan.summon(s.now, d))
			s.join(who, "standard")
			step(0)
		}
		call("ada")
		step(time.Minute)
		require.Len(t, offers, 1)
		s.leave("ada", true)
		step(0)
		for i, next := range []func(){
			func() { s.leave("agent", true) },
			func() { s.plan.reported(s.now, offers[0].job.ID, "AW_1", newsDone) },
			func() { step(time.Hour) },
			func() {},
		} {
			if i == moment {
				call("bob")
			}
			next()
			step(time.Second)
		}
		call("carol")
		step(time.Minute)
		require.Len(t, offers, 2, "moment %d", moment)
		require.Equal(t, "bob", offers[1].dispatch.Metadata)
		require.NotEqual(t, offers[0].job.ID, offers[1].job.ID)

		s.leave("agent", true)
		step(time.Minute)
		require.Len(t, offers, 2, "an agent that finishes while its callers stay is not replaced")
	}
}
