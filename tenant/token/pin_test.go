package token

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSetPinKeepsTheRestOfTheRoomConfig(t *testing.T) {
	for before, after := range map[string]string{
		``:     `{"tags":{"meridian.regions":"a,b"}}`,
		`null`: `{"tags":{"meridian.regions":"a,b"}}`,
		`{"maxParticipants":3,"tags":{"team":"x","meridian.regions":"a,b,c"}}`: `{"maxParticipants":3,"tags":{"team":"x","meridian.regions":"a,b"}}`,
	} {
		c := Claims{RoomConfig: []byte(before)}
		c.SetPin("")
		require.Equal(t, before, string(c.RoomConfig))
		c.SetPin("a,b")
		require.JSONEq(t, after, string(c.RoomConfig))
		pin, err := c.Pin()
		require.NoError(t, err)
		require.EqualValues(t, "a,b", pin)
	}
}
