package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const cleanMOS = 4.39

// rated is an answered call, in which a test plays what nodes see of Bob.
type rated struct {
	*cluster
	call    response
	node    *node // Bob's
	session mesh.ParticipantID
	sample  calls.Sample
}

// newRated returns a call that node b decides, with Bob connected at a node.
func newRated(m *cluster, at *node, others ...string) *rated {
	to := append([]string{"bob"}, others...)
	for _, user := range to {
		m.a.as(user).ok("PUT", "/v1/users/me", "")
	}
	r := &rated{cluster: m, call: m.b.as("alice").call(to...)}
	m.join(r.call.ParticipantToken)
	for _, user := range to {
		m.join(at.as(user).act(r.call.ID, "accept").ParticipantToken)
	}
	r.connect(at, "first")
	return r
}

func (r *rated) note(e session.Event) { r.node.Noted(r.call.Room, "bob", r.session, e) }

func (r *rated) connect(at *node, id mesh.ParticipantID) {
	at.as("bob").ok("GET", "/v1/calls/"+r.call.ID, "") // A join makes its node follow the call.
	r.node, r.session = at, id
	r.note(session.Event{At: time.Now(), Kind: session.Connected})
}

func (r *rated) talk(seconds int) {
	for range seconds / 5 {
		time.Sleep(5 * time.Second)
		r.sample.Session = r.session
		r.node.Measured(r.call.Room, "bob", r.sample)
	}
}

func (r *rated) outageSince(from time.Time) {
	r.note(session.Event{At: from, Kind: session.Outage, LastedMs: int(time.Since(from).Milliseconds())})
}

// silence is an outage, during which the node goes on taking samples.
func (r *rated) silence(seconds int) {
	from := time.Now()
	r.talk(seconds)
	r.outageSince(from)
}

func (r *rated) end(why session.Reason) {
	r.note(session.Event{At: time.Now(), Kind: session.Ended, Detail: string(why)})
}

// vanish takes Bob out of the room.
func (r *rated) vanish(hungUp bool) {
	r.rooms.Remove(r.t.Context(), r.call.Room, "bob")
	r.a.RoomChanged(r.call.Room, "bob", false, hungUp)
}

// comeBack invites Bob again.
func (r *rated) comeBack() {
	r.b.as("alice").ok("POST", "/v1/calls/"+r.call.ID+"/invite", `{"to":["bob"]}`)
	r.join(r.b.as("bob").act(r.call.ID, "accept").ParticipantToken)
	r.connect(r.c, "second")
}

func (r *rated) report(at *node, body string) call.Quality {
	return decode[call.Quality](r.t, at.as("bob").ok("PUT", "/v1/calls/"+r.call.ID+"/quality", body).text)
}

// hangUp ends the call, and returns Bob's quality.
func (r *rated) hangUp() call.Quality {
	for _, i := range r.call.Invitations {
		r.a.as(i.User).act(r.call.ID, "leave")
	}
	r.end(session.RoomEnded)
	return r.quality()
}

func (r *rated) quality() call.Quality {
	time.Sleep(patience)
	all := r.a.as("bob").ok("GET", "/v1/calls/"+r.call.ID, "").Quality
	require.Len(r.t, all, 1)
	return all[0]
}

// scores returns the scores that the metrics of all nodes have counted, by who measured.
func (r *rated) scores() map[string][]float64 {
	scores := map[string][]float64{}
	for _, n := range r.all() {
		families, err := n.process.Metrics.Gather()
		require.NoError(r.t, err)
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if h := m.GetHistogram(); f.GetName() == "meridian_calls_mos" && h.GetSampleCount() > 0 {
					by := m.GetLabel()[0].GetValue()
					scores[by] = append(scores[by], h.GetSampleSum())
				}
			}
		}
	}
	return scores
}

// requireTimes checks the seconds of a user with a clean connection. Requests and looks into the room take a moment.
func requireTimes(t *testing.T, q call.Quality, connected, outage float64) {
	t.Helper()
	require.InDelta(t, connected, float64(q.ConnectedMs)/1000, 2.5)
	require.InDelta(t, outage, float64(q.OutageMs)/1000, min(outage, 2.5))
	require.InDelta(t, (cleanMOS*float64(q.ConnectedMs)+float64(q.OutageMs))/float64(q.ConnectedMs+q.OutageMs), q.MOS, 0.01)
}

func TestQualityCountsOutages(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, c := range map[string]struct {
		connected, outage float64 // in seconds, with the first 20 of each call
		then              func(r *rated)
	}{
		"nothing happens":                 {20, 0, func(*rated) {}},
		"the network is away":             {40, 10, func(r *rated) { r.silence(10); r.talk(20) }},
		"the other hangs up in an outage": {20, 10, func(r *rated) { r.silence(10) }},
		"joins again after an outage": {40, 20, func(r *rated) {
			r.silence(15)
			r.end(session.ConnectionLost)
			time.Sleep(5 * time.Second)
			r.connect(r.a, "second")
			r.talk(20)
		}},
		"says that it leaves in an outage, and joins again": {40, 15, func(r *rated) {
			r.silence(10)
			r.end(session.Left)
			time.Sleep(5 * time.Second)
			r.connect(r.c, "second")
			r.talk(20)
		}},
		"the former node gives up late": {40, 5, func(r *rated) {
			former, from := *r, time.Now()
			time.Sleep(5 * time.Second)
			r.connect(r.a, r.session)
			r.outageSince(from)
			r.talk(10)
			former.outageSince(from)
			former.end(session.ConnectionLost)
			r.talk(10)
		}},
		"never comes back": {20, 30, func(r *rated) {
			r.silence(15)
			r.end(session.ConnectionLost)
			r.vanish(false)
			time.Sleep(time.Minute)
		}},
		"is lost, and invited again later": {40, 30, func(r *rated) {
			r.silence(15)
			r.end(session.ConnectionLost)
			r.vanish(false)
			time.Sleep(time.Minute)
			r.comeBack()
			r.talk(20)
		}},
		"leaves, and is invited again later": {40, 0, func(r *rated) {
			r.c.as("bob").act(r.call.ID, "leave")
			r.end(session.Removed)
			time.Sleep(time.Minute)
			r.comeBack()
			r.talk(20)
		}},
		"closes the page": {20, 0, func(r *rated) {
			r.end(session.Left)
			r.vanish(true)
			time.Sleep(time.Minute)
		}},
		"reloads the page": {40, 0, func(r *rated) {
			r.end(session.Left)
			time.Sleep(5 * time.Second)
			r.connect(r.c, "second")
			r.talk(20)
		}},
		"changes devices": {40, 0, func(r *rated) {
			r.end(session.Replaced)
			time.Sleep(time.Second)
			r.connect(r.a, "second")
			r.talk(20)
		}},
		"the node is killed, and another takes the session over": {40, 8, func(r *rated) {
			from := time.Now()
			time.Sleep(2 * time.Second) // Its latest sample is sent.
			r.c.kill()
			time.Sleep(time.Until(from.Add(8 * time.Second)))
			r.connect(r.a, r.session)
			r.outageSince(from)
			r.talk(20)
		}},
		"the node is killed, and a new session begins": {40, 8, func(r *rated) {
			from := time.Now()
			time.Sleep(2 * time.Second)
			r.c.kill()
			time.Sleep(time.Until(from.Add(8 * time.Second)))
			r.connect(r.a, "second")
			r.talk(20)
		}},
		"the next node knows when the killed one was last heard": {40, 4, func(r *rated) {
			time.Sleep(4 * time.Second)
			r.c.kill()
			from := time.Now()
			time.Sleep(4 * time.Second)
			r.connect(r.a, "second")
			r.note(session.Event{At: from, Kind: session.Outage, Detail: string(session.NodeLost), LastedMs: 4000})
			r.talk(20)
		}},
		"goes on at a node of an earlier release": {20, 0, func(r *rated) {
			r.end(session.MovedOn)
			time.Sleep(time.Minute)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := newCluster(t)
				r := newRated(m, m.c, "carol")
				r.talk(20)
				c.then(r)
				q := r.hangUp()
				requireTimes(t, q, c.connected, c.outage)
				require.Equal(t, map[string][]float64{"node": {q.MOS}}, r.scores())
			})
		})
	}
}

func TestQualityOfACallThatFailsWithItsNode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		r := newRated(m, m.b)
		r.talk(20)
		heard := time.Now()
		time.Sleep(2 * time.Second)
		m.b.kill()
		m.rooms.Remove(t.Context(), r.call.Room, "bob")
		time.Sleep(2 * time.Minute)
		c := m.a.as("bob").ok("GET", "/v1/calls/"+r.call.ID, "")
		require.Equal(t, call.Failed, c.Outcome)
		requireTimes(t, r.quality(), 20, c.EndedAt.Sub(heard).Seconds())
	})
}

func TestQualityIsTheMeanOverAllNodes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		r := newRated(m, m.c)
		r.sample = calls.Sample{Loss: 0.2, Froze: true, Network: "wifi"}
		r.talk(10)
		r.end(session.MovedOn)
		r.connect(m.a, r.session)
		r.sample = calls.Sample{}
		r.talk(30)
		q := r.hangUp()
		require.InDelta(t, 0.05, q.Loss, 1e-9)
		require.Equal(t, []any{2, int64(0), "a", "wifi"}, []any{q.Freezes, q.OutageMs, q.Region, q.Network})
	})
}

func TestReportKeepsOutages(t *testing.T) {
	for _, early := range []bool{true, false} {
		testbubble.Run(t, func(t *testing.T) {
			m := newCluster(t)
			r := newRated(m, m.c)
			r.talk(20)
			r.silence(10)
			r.talk(10)
			if early {
				r.report(m.a, `{"freezes":3,"connected_ms":999999,"outage_ms":0}`)
			}
			if r.hangUp(); !early {
				requireTimes(t, r.report(m.a, `{"freezes":3}`), 30, 10)
			}
			q := r.quality()
			require.Equal(t, []any{true, 3}, []any{q.Reported, q.Freezes})
			requireTimes(t, q, 30, 10)
			require.Equal(t, map[string][]float64{"node": {q.MOS}, "device": {q.MOS}}, r.scores())
			sum := decode[store.Statistics](t, m.a.as("").ok("GET", "/v1/statistics", "").text)
			require.InDelta(t, q.MOS, sum.Quality[0].MOS, 1e-9)

			requireTimes(t, r.report(m.c, `{"bridged_ms":6000}`), 36, 4)
			requireTimes(t, r.quality(), 36, 4)
			requireTimes(t, r.report(m.c, `{"bridged_ms":12000}`), 40, 0)
			requireTimes(t, r.quality(), 40, 0)
			require.Equal(t, 400, m.a.as("bob").do("PUT", "/v1/calls/"+r.call.ID+"/quality", `{"bridged_ms":-1}`).status)
		})
	}
}

func TestRestartOfTheOnlyNodeIsAnOutage(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.stop()
		m.c.stop()
		time.Sleep(2 * gossipTakes)
		m.b, m.c = m.a, m.a
		r := newRated(m, m.a)
		r.talk(20)
		r.end(session.NodeStopped)
		m.a.stop()
		time.Sleep(10 * time.Second)
		m.a = m.start("a", m.a.dir)
		r.connect(m.a, "second")
		r.talk(20)
		requireTimes(t, r.hangUp(), 40, 10)
	})
}
