package call

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAskers(t *testing.T) {
	bob, carol := Asker{"bob", "B", "b"}, Asker{"carol", "C", ""}
	own := []SealedKey{{"alice", "A", "a"}}
	unsealed := []Asker{{"bob", "B", ""}, carol}
	for name, tc := range map[string]struct {
		play func(*Call) error
		err  error
		want []Asker
	}{
		"asks again":              {func(c *Call) error { return c.Ask("bob", "B", at(3)) }, nil, []Asker{bob, carol}},
		"the caller asks":         {func(c *Call) error { return c.Ask("alice", "A", at(3)) }, ErrNotRinging, []Asker{bob, carol}},
		"a stranger asks":         {func(c *Call) error { return c.Ask("dave", "D", at(3)) }, ErrNotInvited, []Asker{bob, carol}},
		"one declines":            {func(c *Call) error { return c.Decline("bob", 0, at(3)) }, nil, []Asker{carol}},
		"cancelled":               {func(c *Call) error { return c.Cancel("alice", 0, at(3)) }, nil, nil},
		"answered":                {func(c *Call) error { _ = c.Accept("bob", "", false, at(3)); return c.Ask("carol", "C", at(4)) }, nil, nil},
		"a key for nobody":        {func(c *Call) error { return c.SetKey("alice", &NewKey{Epoch: 2, Sealed: own}, at(3)) }, nil, unsealed},
		"the caller's key is new": {func(c *Call) error { c.SetPublicKey("alice", "A2", at(3)); return nil }, nil, unsealed},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t, "bob", "carol")
			c.SetPublicKey("alice", "A", t0)
			require.NoError(t, c.Ask("bob", "B", at(1)))
			require.NoError(t, c.Ask("carol", "C", at(1)))
			require.NoError(t, c.SetKey("alice", &NewKey{Epoch: 1, Sealed: own, Askers: []Asker{bob, {"carol", "other", "x"}}}, at(2)))
			next := c.Clone()
			require.ErrorIs(t, tc.play(&next), tc.err)
			require.Equal(t, tc.want, next.Askers)

			require.Equal(t, []Asker{bob, carol}, c.ForUser("alice").Askers)
			require.Equal(t, []Asker{carol}, c.ForUser("carol").Askers)
			require.Nil(t, c.ForBackend().Askers)
			require.Nil(t, c.WithoutKeys().Askers)
			require.Equal(t, []EventType{Ring, Updated}, types(c.Events("bob")))
			require.Equal(t, []EventType{Ring}, types(c.Events("carol")))
			pushed, _ := c.Latest("bob")
			require.Equal(t, c.RingID(c.Of("bob")), pushed.ID)
		})
	}
}

func TestAskersAreLimited(t *testing.T) {
	c := start(t, "bob")
	c.SetPublicKey("alice", "A", t0)
	for n := range 20 {
		require.NoError(t, c.Ask("bob", strconv.Itoa(n), at(1)))
	}
	require.Len(t, c.Askers, 8)
}
