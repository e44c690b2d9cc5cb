package test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Nodes come, go and are cut off, one at a time, while calls start, ring and go on. Node a keeps the database, and stays.
func TestCallsOutlastNodesThatComeAndGo(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) { churn(t, 2, 10) })
}

// A former home drops its copy of a call, which can happen in the middle of a request that it serves.
func TestRequestsSucceedWhileCallsMoveToNewHomes(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 6)
		var ids []string
		for i := range 24 {
			m.a.as(fmt.Sprint("callee", i)).connect("phone")
			ids = append(ids, m.a.as(fmt.Sprint("caller", i)).doOnce("", "POST", "/v1/calls", fmt.Sprintf(`{"to":["callee%d"]}`, i)).ID)
		}
		old := m.all()
		m.start("new1", t.TempDir())
		m.start("new2", t.TempDir())
		var wg sync.WaitGroup
		until := time.Now().Add(time.Second)
		for i, id := range ids {
			for _, n := range old {
				wg.Go(func() {
					for ; time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
						r := n.as(fmt.Sprint("callee", i)).doOnce("", "POST", "/v1/calls/"+id+"/accept", `{"device":"phone"}`)
						assert.Equal(t, 200, r.status, "at %s: %s", n.id, r.text)
					}
				})
			}
		}
		wg.Wait()
	})
}

func churn(t *testing.T, seed uint64, faults int) {
	random := rand.New(rand.NewPCG(seed, 0))
	m := newMeshOf(t, 8)
	up, joined := m.all(), 0
	anyNode := func() *node { return up[random.IntN(len(up))] }
	// insist repeats a request at any node while the answer says so.
	insist := func(user, key, method, path, body string) (r response) {
		t.Helper()
		eventually(t, method+" "+path, func() bool {
			r = anyNode().as(user).doOnce(key, method, path, body)
			return r.status != 503 && r.Code != "in_progress"
		})
		require.Less(t, r.status, 300, "%s %s: %s", method, path, r.text)
		return r
	}
	type pair struct {
		caller, callee, id string
		at                 *node // node of the callee's device
		phone              *device
	}
	// expect waits for an event. One that was acknowledged just before a failure may come again.
	expect := func(p *pair, event string) {
		t.Helper()
		if !slices.Contains(up, p.at) {
			p.at = anyNode()
			p.phone = p.at.as(p.callee).connect("phone")
		}
		for {
			select {
			case got := <-p.phone.messages:
				if p.phone.send(`{"type":"ack","id":"` + got.ID + `"}`); got.Type == event {
					require.Equal(t, p.id, got.Call.ID)
					return
				}
			case <-time.After(patience):
				t.Fatalf("%s on node %s gets no %s", p.callee, p.at.id, event)
			}
		}
	}
	var pairs []*pair
	ring := func() *pair {
		p := &pair{caller: fmt.Sprint("caller", len(pairs)), callee: fmt.Sprint("callee", len(pairs)), at: anyNode()}
		pairs = append(pairs, p)
		insist(p.callee, "", "PUT", "/v1/users/me", "")
		p.phone = p.at.as(p.callee).connect("phone")
		r := insist(p.caller, "start", "POST", "/v1/calls", `{"to":["`+p.callee+`"]}`)
		p.id = r.ID
		m.join(r.ParticipantToken)
		expect(p, "ring")
		return p
	}
	accept := func(p *pair) {
		m.join(insist(p.callee, "accept", "POST", "/v1/calls/"+p.id+"/accept", `{"device":"phone"}`).ParticipantToken)
		expect(p, "answered")
	}

	for range faults {
		before := ring()
		time.Sleep(time.Duration(random.IntN(1500)) * time.Millisecond)
		victim, afterwards := up[random.IntN(len(up))], func() {}
		fault := random.IntN(5)
		if victim == m.a || len(up) < 5 {
			fault = 0
		}
		if fault > 0 {
			up = slices.DeleteFunc(up, func(n *node) bool { return n == victim })
		}
		switch t.Log("fault", fault, "of", victim.id); fault {
		case 0:
			joined++
			up = append(up, m.start(mesh.NodeID(fmt.Sprint("new", joined)), t.TempDir()))
		case 1:
			victim.kill()
		case 2:
			victim.stop()
		case 3:
			victim.kill()
			up = append(up, m.start(victim.id, victim.dir))
		case 4:
			heal := victim.cutOff()
			afterwards = func() {
				time.Sleep(time.Duration(random.IntN(10)) * time.Second)
				heal()
				up = append(up, victim)
			}
		}
		during := ring()
		accept(before)
		accept(during)
		afterwards()
		time.Sleep(2 * gossipTakes)
	}

	for _, p := range pairs {
		require.Equal(t, call.Outcome("busy"), insist("other"+p.caller, "", "POST", "/v1/calls", `{"to":["`+p.callee+`"]}`).Outcome, p.callee)
		require.Equal(t, call.Completed, insist(p.caller, "", "POST", "/v1/calls/"+p.id+"/leave", "").Outcome)
		require.Len(t, insist(p.caller, "", "GET", "/v1/calls/"+p.id, "").Invitations, 2)
	}
	time.Sleep(3 * time.Minute)
	for _, n := range up {
		require.Zero(t, n.kept("calls"), n.id)
		require.Equal(t, calls.DatabaseStatus{Engine: "sqlite", Node: "a"}, n.Database(), n.id)
	}
	for _, p := range pairs {
		history := anyNode().as(p.caller).history()
		require.Len(t, history, 1)
		require.Equal(t, call.Completed, history[0].Outcome)
		events := slices.Compact(slices.Sorted(slices.Values(m.hooks.of(p.id)))) // A successor repeats those that were not known to be safe.
		require.Equal(t, []string{"call_answered", "call_ended completed", "call_ringing"}, events)
	}
}
