package localroom

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/sfu/room"
)

func TestLevelsWaitAndSpeakersDoNot(t *testing.T) {
	var n speakerNews
	at := func(ms int64, changed ...room.Speaker) []room.Speaker {
		return n.next(changed, time.UnixMilli(ms), time.Second)
	}
	ann := func(level float32) room.Speaker {
		return room.Speaker{Participant: "ann", Level: level, Active: level > 0}
	}
	bob := room.Speaker{Participant: "bob", Level: 1, Active: true}
	require.Equal(t, []room.Speaker{ann(1)}, at(0, ann(1)))
	require.Empty(t, at(300, ann(0.5)))
	require.Empty(t, at(600, ann(0.25)))
	require.Equal(t, []room.Speaker{ann(0.25)}, at(1200), "the latest level, although nothing has changed since")
	require.Empty(t, at(1500, ann(0.5)))
	require.Equal(t, []room.Speaker{ann(0.5), bob}, at(1510, bob))
	require.Equal(t, []room.Speaker{ann(0)}, at(1520, ann(0)))
	require.Empty(t, at(5000))
	require.Equal(t, []room.Speaker{ann(1)}, n.next([]room.Speaker{ann(1)}, time.UnixMilli(5000), 0))
	require.Equal(t, []room.Speaker{ann(0.5)}, n.next([]room.Speaker{ann(0.5)}, time.UnixMilli(5000), 0), "a small room has no interval")
}
