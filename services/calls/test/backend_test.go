package test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// receiver collects the milestones that nodes deliver.
type receiver struct {
	down atomic.Bool // events of node b stay there

	mu     sync.Mutex
	events map[string][]string // by call
}

type hooksOf struct{ *node }

func (n hooksOf) Add(c *call.Call, m call.Milestone, _ uint32) {
	r := &n.cluster.hooks
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.events == nil {
		r.events = map[string][]string{}
	}
	if m.Name == "call_ended" {
		m.Name += " " + string(c.Outcome)
	}
	if n.id != "b" || !r.down.Load() {
		r.events[c.ID] = append(r.events[c.ID], m.Name)
	}
}

func (n hooksOf) Safe(id string, m call.Milestone) bool {
	return slices.ContainsFunc(n.cluster.hooks.of(id), func(e string) bool { return strings.HasPrefix(e, m.Name) })
}

func (r *receiver) of(id string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events[id])
}

func TestMilestonesAreSentOnce(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, ringFor(5))
		m.c.as("bob").ok("PUT", "/v1/users/me", "")
		missed := m.b.as("alice").call("bob")
		time.Sleep(patience)
		require.Equal(t, []string{"call_ringing", "call_ended missed"}, m.hooks.of(missed.ID))

		taken := m.b.as("alice").call("bob")
		busy := m.a.as("carol").call("alice")
		require.Equal(t, []string{"call_ended busy"}, m.hooks.of(busy.ID))
		time.Sleep(time.Second)
		m.hooks.down.Store(true) // node b takes these events with it
		m.c.as("bob").act(taken.ID, "accept")
		over := m.b.as("carol").call("first")
		m.b.as("carol").act(over.ID, "cancel")
		m.b.kill()
		m.hooks.down.Store(false)
		m.c.as("bob").act(taken.ID, "leave")
		m.start("b", m.b.dir)
		time.Sleep(patience)
		require.Equal(t, []string{"call_ringing", "call_answered", "call_ended completed"}, m.hooks.of(taken.ID))
		require.Equal(t, []string{"call_ringing", "call_ended cancelled"}, m.hooks.of(over.ID))
		require.Len(t, m.hooks.of(missed.ID), 2)
	})
}

func TestMetadataGoesWithTheCall(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		backend, bob := m.b.as(""), m.c.as("bob")
		phone := bob.connect("phone")
		c := backend.ok("POST", "/v1/calls?user=alice", `{"to":["bob"],"metadata":"{\"ticket\":4711}"}`)
		seen := []call.Call{c.Call, phone.next("ring").Call, bob.act(c.ID, "decline").Call, phone.next("ended").Call}
		time.Sleep(5 * time.Minute) // only the database has the call now
		seen = append(seen, bob.history()[0], decode[struct{ Calls []call.Call }](t, bob.ok("GET", "/v1/users/me/export", "").text).Calls[0])
		for _, c := range seen {
			require.Equal(t, []string{`{"ticket":4711}`, "backend"}, []string{c.Metadata, c.MetadataBy})
		}
		require.Equal(t, "user", bob.ok("POST", "/v1/calls", `{"to":["first"],"metadata":"mine"}`).MetadataBy)
		require.Contains(t, bob.refused(400, "invalid", "POST", "/v1/calls", `{"to":["alice"],"metadata":"`+strings.Repeat("x", 2049)+`"}`).text, "2048")
		backend.ok("DELETE", "/v1/users/alice", "")
		require.Empty(t, bob.ok("GET", "/v1/calls/"+c.ID, "").Metadata, "it may name the erased user")
	})
}

func TestRepeatedStartRingsOnce(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		phone := m.c.as("bob").connect("phone")
		const body = `{"to":["bob"]}`
		var first response
		for round := range 6 { // the node that reserves a key varies
			key, answers := fmt.Sprint("key-", round), make([]response, 6)
			var wg sync.WaitGroup
			for i := range answers {
				wg.Go(func() { answers[i] = []*node{m.a, m.b, m.c}[i%3].as("alice").doOnce(key, "POST", "/v1/calls", body) })
			}
			wg.Wait()
			first = answers[0]
			for _, r := range append(answers, m.b.as("alice").doOnce(key, "POST", "/v1/calls", ` { "to": ["bob"] }`)) {
				require.Equal(t, []any{201, first.ID, true}, []any{r.status, r.ID, r.ParticipantToken != ""}, r.text)
				require.NotContains(t, r.text, "requests")
			}
			require.Equal(t, "key_reused", m.c.as("alice").doOnce(key, "POST", "/v1/calls", `{"to":["bob"],"video":true}`).Code)
			phone.next("ring")
			m.c.as("bob").act(first.ID, "decline")
			phone.next("ended")
		}
		require.NotEqual(t, first.ID, m.a.as("carol").doOnce("key-5", "POST", "/v1/calls", `{"to":["first"]}`).ID, "each user has their own keys")

		time.Sleep(5 * time.Minute) // only the database has the call now
		m.c.as("bob").ok("PUT", "/v1/users/me", `{"blocked":["alice"]}`)
		late := m.b.as("alice").doOnce("key-5", "POST", "/v1/calls", body)
		require.Equal(t, []any{201, first.ID, call.Ended, ""}, []any{late.status, late.ID, late.State, late.ParticipantToken})
		require.Equal(t, 422, m.b.as("alice").doOnce("key-5", "POST", "/v1/calls", `{"to":["first"]}`).status)
		require.Equal(t, 400, m.b.as("alice").doOnce(strings.Repeat("k", 256), "POST", "/v1/calls", body).status)
		phone.quiet()
	})
}

func TestRepeatedChangesChangeNothing(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.c.as("bob").ok("PUT", "/v1/users/me", "")
		m.c.as("carol").ok("PUT", "/v1/users/me", "")
		c := m.b.as("alice").call("bob")
		twice := func(user, key, path, body string, between func()) response {
			t.Helper()
			first := m.a.as(user).doOnce(key, "POST", path, body)
			between()
			second := m.c.as(user).doOnce(key, "POST", path, body)
			require.Equal(t, []any{true, first.status, first.ID}, []any{first.status < 300, second.status, second.ID}, second.text)
			return second
		}
		path := "/v1/calls/" + c.ID
		accepted := twice("bob", "1", "/v1/calls", `{"to":["alice"],"metadata":"back"}`, func() {})
		require.Equal(t, []any{c.ID, call.Active, "back"}, []any{accepted.ID, accepted.State, accepted.Metadata}, "to call back accepts")
		invited := twice("alice", "2", path+"/invite", `{"to":["carol"]}`, func() { m.c.as("carol").act(c.ID, "decline") })
		require.Equal(t, call.Declined, invited.Of("carol").State)
		again := func() { m.c.as("alice").ok("POST", path+"/invite", `{"to":["carol"]}`) }
		again()
		cancelled := twice("alice", "3", path+"/cancel", "", again)
		require.Equal(t, call.Ringing, cancelled.Of("carol").State)
		require.NotEmpty(t, twice("carol", "4", path+"/accept", "", m.b.kill).ParticipantToken, "without a device, and after the call's node has failed")
		require.Equal(t, 422, m.a.as("carol").doOnce("4", "POST", path+"/leave", "").status)
	})
}

func TestUnknownNames(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice := m.a.as("alice")
		for _, r := range [][4]string{
			{"POST", "/v1/calls", `{"to":["first"],"vidoe":true}`, "video"},
			{"GET", "/v1/calls?limt=1", "", "limit"},
			{"PUT", "/v1/users/me", `{"visibleTo":"nobody"}`, "visible_to"},
			{"PUT", "/v1/devices/1", `{"service":"webpush","keys":{"p256hd":"x"}}`, "keys.p256dh"},
			{"GET", "/v1/calls?live=yes", "", "true or false"},
		} {
			require.Contains(t, alice.refused(400, "invalid", r[0], r[1], r[2]).text, r[3])
		}
		require.Empty(t, alice.history())
		require.Equal(t, `299 - "unknown parameter 'since' is ignored"`, alice.ok("GET", "/v1/calls?since=1", "").header.Get("Warning"))
		c := alice.ok("POST", "/v1/calls", `{"to":["first"],"subject":"lunch"}`)
		require.Contains(t, c.header.Get("Warning"), "'subject'")
		require.Contains(t, alice.ok("POST", "/v1/calls/"+c.ID+"/leave", `{"metadata":"late"}`).header.Get("Warning"), "'metadata'", "another route's field")
		require.Empty(t, alice.ok("PUT", "/v1/devices/1", string(m.push.Subscribe("1", m.a.WebPushKey()))).header.Get("Warning"))
	})
}

func TestIDInUpperCase(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, first := m.a.as("alice"), m.b.as("first")
		c := alice.call("first")
		id := strings.ToUpper(c.ID)
		require.Equal(t, c.ID, first.act(id, "accept").ID)
		first.act(id, "leave")
		first.ok("PUT", "/v1/calls/"+id+"/quality", `{"loss":0.1}`)
		time.Sleep(5 * time.Minute) // only the database has the call now
		first.act(id, "leave")
		require.Len(t, first.ok("GET", "/v1/calls/"+id, "").Quality, 1)
	})
}
