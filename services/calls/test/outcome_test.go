package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// answered is a call that Bob has accepted, and that nobody has joined yet.
type answered struct {
	rated
	tokens map[string]string // by user
}

func (a *answered) connects(users ...string) *answered {
	for _, user := range users {
		a.join(a.tokens[user])
	}
	return a.after(1)
}

func (a *answered) signals(user string) *answered {
	a.rooms.change(a.call.Room, func(all []calls.Participant) []calls.Participant {
		return append(all, calls.Participant{Identity: user, User: user, Connecting: true})
	})
	return a
}

func (a *answered) refuses(user string, change ...func(*token.Claims)) *answered {
	claims, err := token.Verify(keys(), a.tokens[user], time.Now())
	require.NoError(a.t, err)
	for _, f := range change {
		f(claims)
	}
	a.c.Refused(a.t.Context(), claims, call.LimitReached)
	return a
}

func (a *answered) adds(user string) *answered {
	a.a.as(user).ok("PUT", "/v1/users/me", "")
	a.b.as("alice").ok("POST", "/v1/calls/"+a.call.ID+"/invite", `{"to":["`+user+`"]}`)
	a.tokens[user] = a.c.as(user).act(a.call.ID, "accept").ParticipantToken
	return a
}

func (a *answered) leaves(user string) *answered {
	a.c.as(user).act(a.call.ID, "leave")
	return a
}

func (a *answered) losesBob(onPurpose bool) *answered {
	a.vanish(onPurpose)
	return a.after(1)
}

func (a *answered) becomesMeeting() *answered {
	a.b.as("alice").ok("POST", "/v1/links", `{"call":"`+a.call.ID+`"}`)
	return a
}

func (a *answered) after(seconds int) *answered {
	time.Sleep(time.Duration(seconds) * time.Second)
	return a
}

func TestOutcomeFollowsTheEvidence(t *testing.T) {
	testneed.SlowWithRace(t)
	asGuest := func(c *token.Claims) { c.Guest = "guest" }
	for _, c := range []struct {
		name string
		want call.Cause // empty: completed
		play func(*answered)
	}{
		{"both connect", "", func(a *answered) { a.connects("alice", "bob").after(30) }},
		{"nobody tries to join", "", func(a *answered) { a.after(30) }},
		{"a change of mind", "", func(a *answered) { a.connects("alice").signals("bob").after(2) }},
		{"slow media", "", func(a *answered) { a.connects("alice").signals("bob").after(12).connects("bob") }},
		{"no media", call.NotConnected, func(a *answered) { a.connects("alice").signals("bob").after(12) }},
		{"no media of either", call.NotConnected, func(a *answered) { a.signals("alice").signals("bob").after(12) }},
		{"no media until the timeout", call.NotConnected, func(a *answered) { a.connects("alice").signals("bob").after(12).losesBob(false).after(30) }},
		{"no join of the caller", call.NotConnected, func(a *answered) { a.connects("bob").after(12) }},
		{"refused", call.LimitReached, func(a *answered) { a.refuses("bob") }},
		{"refused until the timeout", call.LimitReached, func(a *answered) { a.refuses("bob").after(70) }},
		{"refused, then admitted", "", func(a *answered) { a.refuses("bob").connects("alice", "bob") }},
		{"refused while connected", "", func(a *answered) { a.connects("alice", "bob").refuses("bob") }},
		{"refused after a reload", call.LimitReached, func(a *answered) { a.connects("alice", "bob").losesBob(true).refuses("bob") }},
		{"a namesake is refused", "", func(a *answered) { a.refuses("bob", asGuest) }},
		{"lost", call.ConnectionLost, func(a *answered) { a.connects("alice", "bob").losesBob(false).after(8) }},
		{"lost, and back", "", func(a *answered) { a.connects("alice", "bob").losesBob(false).after(8).connects("bob") }},
		{"a closed page", "", func(a *answered) { a.connects("alice", "bob").losesBob(true).after(8) }},
		{"two of three talk", "", func(a *answered) { a.adds("carol").connects("alice", "bob").refuses("carol").after(12).leaves("bob") }},
		{"none of three talk", call.LimitReached, func(a *answered) { a.adds("carol").connects("alice").refuses("bob").leaves("bob") }},
		{"a meeting of one", "", func(a *answered) { a.becomesMeeting().connects("alice").refuses("bob").leaves("bob") }},
		{"a meeting of none", call.LimitReached, func(a *answered) { a.becomesMeeting().refuses("alice").leaves("bob") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := newCluster(t)
				alice, bob := m.b.as("alice"), m.c.as("bob")
				bob.ok("PUT", "/v1/users/me", "")
				started := alice.call("bob")
				tokens := map[string]string{"alice": started.ParticipantToken, "bob": bob.act(started.ID, "accept").ParticipantToken}
				c.play(&answered{rated{cluster: m, call: started}, tokens})
				ended, want := alice.act(started.ID, "leave"), call.Failed
				if c.want == "" {
					want = call.Completed
				}
				require.Equal(t, []any{want, c.want}, []any{ended.Outcome, ended.Cause})
			})
		})
	}
}

func TestRefusalDuringTheRing(t *testing.T) {
	accepts := func(a *answered, body string) {
		a.tokens["bob"] = a.c.as("bob").ok("POST", "/v1/calls/"+a.call.ID+"/accept", body).ParticipantToken
	}
	const prepared = `{"device":"phone","prepared":true}`
	for _, c := range []struct {
		name, want string
		play       func(*answered)
	}{
		{"answered on that connection", "failed limit_reached", func(a *answered) { accepts(a, prepared); a.leaves("bob") }},
		{"answered, and connected", "completed ", func(a *answered) { accepts(a, prepared); a.connects("bob") }},
		{"answered on another device", "completed ", func(a *answered) { accepts(a, `{"device":"laptop","prepared":true}`) }},
		{"declined", "declined ", func(a *answered) { a.c.as("bob").act(a.call.ID, "decline") }},
		{"cancelled", "cancelled ", func(*answered) {}},
	} {
		t.Run(c.name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := newCluster(t)
				alice, phone := m.b.as("alice"), m.c.as("bob").connect("phone")
				started := alice.call("bob")
				tokens := map[string]string{"alice": started.ParticipantToken, "bob": phone.next("ring").Prepare.ParticipantToken}
				a := &answered{rated{cluster: m, call: started}, tokens}
				c.play(a.connects("alice").refuses("bob"))
				ended := alice.act(started.ID, "leave")
				require.Equal(t, c.want, string(ended.Outcome)+" "+string(ended.Cause))
			})
		})
	}
}
