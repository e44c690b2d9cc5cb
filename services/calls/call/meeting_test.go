package call

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

var (
	meetingStart = time.Date(2026, 1, 1, 9, 0, 0, 0, time.UTC)
	gus, hal     = GuestID("m", "gus"), GuestID("m", "hal")
)

func visitor(user string) Visitor {
	return Visitor{User: user, Name: "N " + user, Device: "phone", PublicKey: "key of " + user, Link: "L", Owner: user == "alice"}
}

// fullMeeting has the host alice, bob and the guest gus in it, and a key. The guest hal waits.
func fullMeeting(t *testing.T) *Call {
	c, key := StartMeeting("m", "eu", "Planning", visitor("alice"), meetingStart), NewKey{Epoch: 1}
	for n, user := range []string{"alice", "bob", gus} {
		at := meetingStart.Add(time.Duration(n) * time.Second)
		require.NoError(t, c.Join(visitor(user), at))
		require.NoError(t, c.Admit("alice", nil, at))
		key.Sealed = append(key.Sealed, SealedKey{User: user, PublicKey: visitor(user).PublicKey, Sealed: "s"})
	}
	require.NoError(t, c.SetKey("alice", &key, meetingStart))
	require.NoError(t, c.Join(visitor(hal), meetingStart.Add(5*time.Second)))
	return &c
}

func TestChangesOfAMeeting(t *testing.T) {
	now, one := meetingStart.Add(time.Minute), func(user string) []string { return []string{user} }
	elsewhere := func(user string) Visitor {
		return Visitor{User: user, Device: "tablet", Link: "L", Owner: user == "alice"}
	}
	for _, x := range []struct {
		name     string
		change   func(*Call) error
		refusal  error
		dropsKey bool
		holds    func(*Call) bool
	}{
		{"admit", func(c *Call) error { return c.Admit("alice", nil, now) }, nil, true, func(c *Call) bool { return c.Of(hal).In() && c.Of(hal).PublicKey != "" }},
		{"admit without being a host", func(c *Call) error { return c.Admit("bob", nil, now) }, ErrNotHost, false, nil},
		{"admit oneself", func(c *Call) error { return c.Admit(hal, one(hal), now) }, ErrNotHost, false, nil},
		{"accept while waiting", func(c *Call) error { return c.Accept(hal, "phone", false, now) }, ErrNotAdmitted, false, nil},
		{"raise while waiting", func(c *Call) error { return c.Raise(hal, now) }, ErrNotIn, false, nil},
		{"leave while waiting", func(c *Call) error { return c.Leave(hal, "", 0, now) }, nil, false, func(c *Call) bool { return c.Count(Waiting) == 0 }},
		{"turn away", func(c *Call) error { return c.Remove("alice", one(hal), 0, now) }, nil, false, func(c *Call) bool { return c.Of(hal).State == Declined && c.Of(hal).Removed }},
		{"remove", func(c *Call) error { return c.Remove("alice", one("bob"), 0, now) }, nil, true, func(c *Call) bool { return !c.Of("bob").In() && c.Of("bob").Barred }},
		{"remove oneself", func(c *Call) error { return c.Remove("alice", []string{"bob", "alice"}, 0, now) }, ErrProtected, false, nil},
		{"remove a stranger", func(c *Call) error { return c.Remove("alice", []string{"bob", "eve"}, 0, now) }, ErrUnknownUser, false, nil},
		{"keep all muted", func(c *Call) error { return c.Mute("alice", nil, true, now) }, nil, false, func(c *Call) bool { return c.Of(gus).KeptMuted && !c.Of("alice").KeptMuted }},
		{"allow oneself", func(c *Call) error { return c.Allow("bob", one("bob"), now) }, ErrNotHost, false, nil},
		{"promote", func(c *Call) error { return c.Promote("alice", one("bob"), now) }, nil, false, func(c *Call) bool { return c.IsHost("bob") }},
		{"promote a guest", func(c *Call) error { return c.Promote("alice", []string{"bob", gus}, now) }, ErrGuestHost, false, nil},
		{"lock", func(c *Call) error { return c.Lock("alice", true, now) }, nil, false, func(c *Call) bool { return c.Of(hal).Removed && !c.Of(hal).Barred }},
		{"end without being a host", func(c *Call) error { return c.EndForAll("bob", now) }, ErrNotHost, false, nil},
		{"end", func(c *Call) error { return c.EndForAll("alice", now) }, nil, true, func(c *Call) bool { return c.Outcome == Completed && c.Of(hal).Name == "" }},
		{"lower another's hand", func(c *Call) error { return c.Lower("bob", one(gus), now) }, ErrNotHost, false, nil},
		{"the host leaves", func(c *Call) error { return c.Leave("alice", "", 0, now) }, nil, true, func(c *Call) bool { return c.IsHost("bob") && c.Count(Waiting) == 1 }},
		{"the owner changes the device", func(c *Call) error { return c.Join(elsewhere("alice"), now) }, nil, true, func(c *Call) bool { return c.Of("alice").Device == c.Tag("tablet") }},
		{"another user changes the device", func(c *Call) error { return c.Join(elsewhere("bob"), now) }, ErrAnswered, false, nil},
		{"join by another link", func(c *Call) error { return c.Join(Visitor{User: "eve", Device: "d", Link: "M"}, now) }, ErrNoLink, false, nil},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := fullMeeting(t)
			before := c.Clone()
			require.ErrorIs(t, x.change(c), x.refusal)
			if x.refusal != nil {
				require.Equal(t, before, *c)
				return
			}
			require.True(t, x.holds(c))
			require.Greater(t, c.Version, before.Version)
			require.Equal(t, x.dropsKey, c.Key.By == "")
		})
	}
}

func TestWhoSeesWhomInAMeeting(t *testing.T) {
	c := fullMeeting(t)
	for user, want := range map[string][]string{"alice": {"bob", gus, hal, "alice"}, "bob": {"bob", gus, "alice"}, gus: {"bob", gus, "alice"}, hal: {hal}} {
		var seen []string
		for _, i := range c.ForUser(user).Invitations {
			seen = append(seen, i.User)
		}
		require.Equal(t, want, seen, user)
	}
	require.NotContains(t, string(c.ForUser(hal).AppendFields(nil)), "alice")
	require.ErrorIs(t, c.Allows(Bearer{Identity: hal, User: hal}, token.Join), ErrNotAdmitted)
	require.Equal(t, []Milestone{{"call_answered", meetingStart}}, c.Milestones())
	_, pushed := c.Latest("bob")
	require.False(t, pushed)
}

func TestCallerIsTheHostOfAnOrdinaryCall(t *testing.T) {
	c, err := Start(Terms{ID: "c", Caller: Invitee{User: "alice"}, To: []Invitee{{User: "bob"}, {User: "carol"}}, RingFor: time.Minute}, meetingStart)
	require.NoError(t, err)
	require.True(t, c.ForUser("bob").Of("alice").Host)
	require.NoError(t, c.Accept("carol", "", false, meetingStart.Add(time.Second)))
	require.NoError(t, c.Accept("bob", "", false, meetingStart.Add(2*time.Second)))
	require.NoError(t, c.Leave("alice", "", 0, meetingStart.Add(time.Minute)))
	require.Equal(t, []bool{false, true}, []bool{c.IsHost("bob"), c.IsHost("carol")})
}

// Thousands come and go. The record stays small, and no event of the call has the ID of another one.
func TestCrowdKeepsTheRecordSmallAndEventsUnique(t *testing.T) {
	c, random, now := fullMeeting(t), rand.New(rand.NewPCG(1, 2)), meetingStart.Add(time.Minute)
	require.NoError(t, c.Remove("alice", []string{"bob"}, 0, now))
	var here []string
	ended := map[string]string{}
	for n := range 3000 {
		now = now.Add(time.Second)
		user := GuestID("m", fmt.Sprint(n))
		require.NoError(t, c.Join(visitor(user), now))
		if here = append(here, user); random.IntN(2) == 0 {
			require.NoError(t, c.Admit("alice", []string{user}, now))
		}
		if len(here) > 30 {
			k := random.IntN(len(here))
			require.NoError(t, c.Leave(here[k], "", 0, now))
			events := c.Events(here[k])
			require.Equal(t, []EventType{Over}, []EventType{events[0].Type})
			require.Empty(t, ended[events[0].ID])
			ended[events[0].ID], here = here[k], slices.Delete(here, k, k+1)
		}
	}
	require.Len(t, c.Invitations, KeptInvitations)
	require.ErrorIs(t, c.Join(visitor("bob"), now), ErrRemoved)
	require.True(t, c.Of(gus).In())
}

func TestMeetingHasAtMostMaxUsers(t *testing.T) {
	c := StartMeeting("m", "eu", "", visitor("alice"), meetingStart)
	for n := range MaxUsers {
		require.NoError(t, c.Join(visitor(fmt.Sprint("user", n)), meetingStart))
		if err := c.Admit("alice", nil, meetingStart); n < MaxUsers-1 {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, ErrFull)
		}
	}
	require.ErrorIs(t, c.Invite("alice", []Invitee{{User: "bob"}}, time.Minute, meetingStart), ErrFull)
	require.NoError(t, c.Leave("user0", "", 0, meetingStart))
	require.NoError(t, c.Admit("alice", nil, meetingStart))
}

func TestRemovedUserSeesNobodyInAMeeting(t *testing.T) {
	c, now := fullMeeting(t), meetingStart.Add(time.Minute)
	require.NoError(t, c.Remove("alice", []string{"bob"}, 0, now))
	require.NoError(t, c.Admit("alice", nil, now))
	require.Equal(t, []Invitation{*c.Of("bob")}, c.ForUser("bob").Invitations)
	require.Empty(t, c.QualityForUser("bob", []Quality{{User: hal}}))
}

func TestLinkDoesNotMakeARemovedHostAHostAgain(t *testing.T) {
	c, now := fullMeeting(t), meetingStart.Add(time.Minute)
	byOwnLink := Visitor{User: "bob", Device: "phone", Link: "B", Owner: true}
	require.NoError(t, c.Promote("alice", []string{"bob"}, now))
	require.NoError(t, c.AddLink("bob", "B", "", nil, now))
	require.NoError(t, c.Leave("bob", "", 0, now))
	require.NoError(t, c.Join(byOwnLink, now))
	require.True(t, c.Of("bob").In(), "a host does not wait")

	require.NoError(t, c.Remove("alice", []string{"bob"}, 0, now))
	require.NoError(t, c.Invite("alice", []Invitee{{User: "bob"}}, time.Minute, now))
	require.NoError(t, c.Decline("bob", 0, now))
	require.NoError(t, c.Join(byOwnLink, now))
	require.Equal(t, []any{Waiting, false}, []any{c.Of("bob").State, c.IsHost("bob")})
}

func TestRemovalOfARingIsNoDecline(t *testing.T) {
	c, err := Start(Terms{ID: "c", Caller: Invitee{User: "alice"}, To: []Invitee{{User: "bob"}}, RingFor: time.Minute}, meetingStart)
	require.NoError(t, err)
	require.NoError(t, c.Remove("alice", []string{"bob"}, 0, meetingStart))
	last, _ := c.Latest("bob")
	require.Equal(t, []any{Outcome(Cancelled), Miss}, []any{c.Outcome, last.Type})
}
