package call

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var t0 = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func at(s int) time.Time { return t0.Add(time.Duration(s) * time.Second) }

func invitees(users ...string) (list []Invitee) {
	for _, u := range users {
		list = append(list, Invitee{User: u, Direct: true, Busy: u == "busy"})
	}
	return list
}

func start(t *testing.T, to ...string) *Call {
	c, err := Start(Terms{ID: "id", Caller: Invitee{User: "alice", Direct: true}, To: invitees(to...), RingFor: 45 * time.Second}, t0)
	require.NoError(t, err)
	return &c
}

func types(events []Event) (list []EventType) {
	for _, e := range events {
		list = append(list, e.Type)
	}
	return list
}

func TestOutcomes(t *testing.T) {
	for name, tc := range map[string]struct {
		to      string
		play    func(*Call)
		outcome Outcome
		state   State
		told    []EventType
	}{
		"declined":                    {"bob", func(c *Call) { _ = c.Decline("bob", 0, at(1)) }, "declined", Declined, []EventType{Over}},
		"cancelled":                   {"bob", func(c *Call) { _ = c.Cancel("alice", 0, at(1)) }, "cancelled", Cancelled, []EventType{Over, Miss}},
		"caller leaves":               {"bob", func(c *Call) { _ = c.Leave("alice", "", 0, at(1)) }, "cancelled", Cancelled, []EventType{Over, Miss}},
		"callee leaves while ringing": {"bob", func(c *Call) { _ = c.Leave("bob", "", 0, at(1)) }, "declined", Declined, []EventType{Over}},
		"missed":                      {"bob", func(c *Call) { c.Expire(0, at(45)) }, "missed", Missed, []EventType{Over, Miss}},
		"busy":                        {"busy", func(*Call) {}, "busy", Busy, []EventType{Miss}},
		"merged":                      {"bob", func(c *Call) { c.End(Merged, "", at(1)) }, Merged, Cancelled, []EventType{Over}},
		"completed": {"bob", func(c *Call) {
			_ = c.Accept("bob", "", false, at(1))
			_ = c.Leave("alice", "", 0, at(2))
		}, Completed, Accepted, []EventType{Answered, Over}},
		"failed": {"bob", func(c *Call) {
			_ = c.Accept("bob", "", false, at(1))
			_ = c.Leave("bob", ConnectionLost, 0, at(2))
		}, Failed, Accepted, []EventType{Answered, Over}},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t, tc.to)
			tc.play(c)
			require.Equal(t, Ended, c.State)
			require.Equal(t, tc.outcome, c.Outcome)
			require.Equal(t, tc.state, c.Of(tc.to).State)
			require.Equal(t, tc.told, types(c.Events(tc.to)))
		})
	}
}

func TestFirstDeviceWins(t *testing.T) {
	c := start(t, "bob")
	require.NoError(t, c.Accept("bob", "phone", true, at(1)))
	require.Equal(t, c.PreparedIdentity("bob", "phone"), c.Of("bob").Identity)
	version := c.Version
	require.ErrorIs(t, c.Accept("bob", "laptop", false, at(1)), ErrAnswered)
	require.ErrorIs(t, c.Decline("bob", 0, at(1)), ErrAnswered)
	require.ErrorIs(t, c.Cancel("alice", 0, at(1)), ErrTooLate)
	require.ErrorIs(t, c.Cancel("bob", 0, at(1)), ErrNotCaller)
	require.ErrorIs(t, c.Accept("carol", "", false, at(1)), ErrNotInvited)
	require.NoError(t, c.Accept("bob", "phone", true, at(2)), "the winner may repeat itself")
	require.Equal(t, version, c.Version)
}

func TestGroup(t *testing.T) {
	c := start(t, "bob", "carol")
	require.NoError(t, c.Decline("carol", 0, at(1)))
	require.Equal(t, []EventType{Updated}, types(c.Events("alice")))
	require.ErrorIs(t, c.Invite("bob", invitees("dora"), time.Minute, at(2)), ErrNotIn)
	require.NoError(t, c.Accept("bob", "", false, at(2)))
	first := c.RingID(c.Of("carol"))
	require.NoError(t, c.Invite("bob", []Invitee{{User: "carol"}, {User: "alice"}}, time.Minute, at(3)))
	require.NotEqual(t, first, c.Events("carol")[0].ID, "a second ring is another event")
	require.False(t, c.Direct, "carol does not allow it")
	require.NoError(t, c.Leave("alice", "", 0, at(4)))
	require.Equal(t, Active, c.State, "bob waits for carol")
	c.Expire(1, at(63))
	require.Equal(t, Active, c.State, "bob talks to a guest")
	require.NoError(t, c.Leave("bob", "", 1, at(70)))
	require.Equal(t, Completed, c.Outcome)

	c.Erase("bob")
	require.Nil(t, c.Of("bob"))
	require.Empty(t, c.Of("carol").By)
}

func TestSizeIsLimited(t *testing.T) {
	var many []string
	for i := range MaxUsers - 1 {
		many = append(many, strconv.Itoa(i))
	}
	require.ErrorIs(t, start(t, many...).Invite("alice", invitees("one more"), time.Minute, t0), ErrFull)
}

// Whatever users do, nothing rings after the end, the end is final, a refusal changes nothing, and no event comes twice.
func TestRandomCalls(t *testing.T) {
	users := []string{"alice", "bob", "carol", "dora", "busy"}
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		c, seen := start(t, "bob", "carol"), map[string]bool{}
		for step := 1; step < 30; step++ {
			before, u, now := c.Clone(), users[r.IntN(4)], at(5*step)
			err := []func() error{
				func() error { return c.Accept(u, strconv.Itoa(r.IntN(2)), false, now) },
				func() error { return c.Invite(u, invitees(users[r.IntN(5)]), 20*time.Second, now) },
				func() error { return c.Decline(u, 0, now) },
				func() error { return c.Cancel(u, 0, now) },
				func() error { return c.Leave(u, "", 0, now) },
				func() error { c.Expire(0, now); return nil },
			}[r.IntN(9)%6]()
			if err != nil || before.State == Ended || before.Version == c.Version {
				require.Equal(t, before, *c, "seed %d", seed)
			}
			for _, i := range c.Invitations {
				require.False(t, c.State == Ended && (i.State == Ringing || i.In()), "seed %d", seed)
				old := map[string]bool{}
				for _, e := range before.Events(i.User) {
					old[e.ID] = true
				}
				for _, e := range c.Events(i.User) {
					require.True(t, old[e.ID] || !seen[i.User+e.ID], "seed %d: %s again for %s", seed, e.ID, i.User)
					seen[i.User+e.ID] = true
				}
			}
		}
	}
}

func TestNewerRecordWins(t *testing.T) {
	record := func(epoch uint32, node string, version uint32) *Record {
		return &Record{Call: Call{Version: version}, Epoch: epoch, Node: node}
	}
	ascending := []*Record{record(0, "c", 1), record(0, "c", 9), record(1, "a", 5), record(1, "b", 2), record(1, "b", 3), record(2, "a", 1)}
	for i, a := range ascending {
		for j, b := range ascending {
			require.Equal(t, i > j, a.Replaces(b), "%d, %d", i, j)
		}
	}
}

func TestScore(t *testing.T) {
	score := func(q Quality) float64 { q.Score(); return q.MOS }
	require.InDelta(t, 4.39, score(Quality{}), 0.02)
	require.InDelta(t, 3.88, score(Quality{Loss: 0.05}), 0.03)
	require.InDelta(t, 3.42, score(Quality{DelayMs: 600}), 0.05)
	require.InDelta(t, 1, score(Quality{Loss: 1, DelayMs: 5000}), 0)
}
