package call

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// Devices take a call from each other, and hang up at any later time. A request of a leg that was replaced changes nothing, its token joins
// nothing, a refusal changes nothing, and each device of a user is told of each change of the user's part, by an event that it has not had.
func TestRandomLegs(t *testing.T) {
	users := []string{"alice", "bob", "carol", "dora"}
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 1))
		c, seen := start(t, "bob", "carol"), map[string]bool{}
		c.Meeting = seed%2 == 0
		legs := map[string][]Leg{}
		for step := 1; step < 60 && c.State != Ended; step++ {
			before, u, now := c.Clone(), users[r.IntN(4)], at(step/3) // Several changes have the same time.
			leg := Leg{strconv.Itoa(r.IntN(2)), strconv.Itoa(step)}
			legs[u] = append(legs[u], leg)
			some := legs[u][r.IntN(len(legs[u]))]
			var err error
			switch r.IntN(8) {
			case 0:
				err = c.AcceptOn(u, leg, false, now)
			case 1, 2, 3:
				err = c.Move(u, leg, "", now)
				if was := before.Of(u); err == nil && was.State == Accepted {
					require.Error(t, c.Allows(Bearer{Identity: was.Identity, User: u}, token.Join), "seed %d", seed)
					require.True(t, was.In() || was.Dropped, "seed %d: who has hung up stays out", seed)
					require.Equal(t, was.KeptMuted, c.Of(u).KeptMuted, "seed %d", seed)
				}
			case 4:
				err = c.Invite(u, invitees(users[r.IntN(4)]), time.Minute, now)
			case 5:
				err = c.Drop(u, ConnectionLost, 0, now)
			case 6:
				err = c.Mute(u, nil, true, now)
			default:
				err = c.HangUp(u, some, r.IntN(2) == 0, 0, now)
				if was := before.Of(u); was != nil && was.Leg != some.ID {
					require.Equal(t, before, *c, "seed %d", seed)
				}
			}
			if err != nil {
				require.Equal(t, before, *c, "seed %d", seed)
			}
			for _, i := range c.Invitations {
				require.False(t, i.Dropped && (i.In() || c.State == Ended), "seed %d", seed)
				told := false
				for _, e := range c.Events(i.User) {
					told = told || !seen[i.User+e.ID]
					seen[i.User+e.ID] = true
				}
				if was := before.Of(i.User); was != nil && (was.Dropped != i.Dropped || was.In() != i.In() || i.In() && was.Leg != i.Leg) {
					require.True(t, told, "seed %d, step %d: %s is not told", seed, step, i.User)
				}
			}
		}
	}
}

func TestLateDecline(t *testing.T) {
	c, phone := start(t, "bob", "carol"), Leg{"phone", "1"}
	require.NoError(t, c.Cancel("alice", 1, at(1)))
	require.NoError(t, c.Invite("alice", invitees("bob", "carol"), time.Minute, at(2)))
	require.ErrorIs(t, c.DeclineOn("bob", phone, 1, 0, at(3)), ErrNotRinging)
	require.NoError(t, c.AcceptOn("bob", phone, false, at(4)))
	require.ErrorIs(t, c.DeclineOn("bob", Leg{"phone", "2"}, 2, 0, at(5)), ErrAnswered)
	require.NoError(t, c.DeclineOn("bob", phone, 2, 0, at(5)))
	require.False(t, c.Of("bob").In(), "the device never learned that it had answered")
}

func TestMeetingBelongsToTheOwnerOfItsLink(t *testing.T) {
	first, now := visitor("bob"), meetingStart
	first.Admitted = true
	c := StartMeeting("m", "eu", "", first, now)
	require.NoError(t, c.Invite("bob", invitees("alice"), time.Minute, now))
	require.NoError(t, c.Remove("bob", []string{"alice"}, 0, now))
	require.NoError(t, c.Lock("bob", true, now))

	require.NoError(t, c.Join(visitor("alice"), now))
	require.ErrorIs(t, c.Remove("bob", []string{"alice"}, 0, now), ErrProtected)
	require.NoError(t, c.Remove("alice", []string{"bob"}, 0, now))
	require.ErrorIs(t, c.Join(first, now), ErrRemoved)
}

func TestEarlierTimeAddsUp(t *testing.T) {
	after := func(seconds int) time.Time { return at(0).Add(time.Duration(seconds) * time.Second) }
	c := start(t, "bob", "carol")
	require.NoError(t, c.Accept("bob", "phone", false, after(5)))
	require.NoError(t, c.Accept("carol", "phone", false, after(5)))
	require.NoError(t, c.Drop("alice", ConnectionLost, 0, after(20)))
	require.NoError(t, c.Move("alice", Leg{"phone", "1"}, "", after(30)))
	require.NoError(t, c.Move("alice", Leg{"laptop", "2"}, "", after(35)))
	require.EqualValues(t, 15, c.Of("alice").EarlierS, "from the answer until she dropped out")

	require.NoError(t, c.Leave("alice", "", 0, after(42)))
	require.NoError(t, c.Invite("bob", invitees("alice"), time.Minute, after(50)))
	require.NoError(t, c.Accept("alice", "phone", false, after(55)))
	require.EqualValues(t, 27, c.Of("alice").EarlierS)

	require.NoError(t, c.AddLink("alice", visitor("alice").Link, "", nil, after(56)))
	require.NoError(t, c.Leave("alice", "", 0, after(58)))
	require.NoError(t, c.Join(visitor("alice"), after(70)))
	require.EqualValues(t, 30, c.Of("alice").EarlierS)
}

// Times are in milliseconds, so a change can have that of an answer.
func TestChangeAtTheTimeOfAnAnswerIsAnnounced(t *testing.T) {
	for name, change := range map[string]func(*Call) error{
		"leave":   func(c *Call) error { return c.Leave("alice", "", 0, at(1)) },
		"drop":    func(c *Call) error { return c.Drop("alice", ConnectionLost, 0, at(1)) },
		"decline": func(c *Call) error { return c.Decline("carol", 0, at(1)) },
		"invite":  func(c *Call) error { return c.Invite("alice", invitees("dora"), time.Minute, at(1)) },
		"mute":    func(c *Call) error { return c.Mute("alice", nil, true, at(1)) },
	} {
		c := start(t, "bob", "carol")
		require.NoError(t, c.AcceptOn("bob", Leg{"phone", "1"}, false, at(1)))
		c.SetPublicKey("bob", "key", at(1))
		require.Len(t, c.Events("bob"), 1, "the answer needs no update")
		require.NoError(t, change(c))
		require.Len(t, c.Events("bob"), 2, name)
	}
}
