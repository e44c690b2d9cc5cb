package localroom

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Each sweep visits every room once, a few at a time, and takes at most half of its interval.
func TestSweepVisitsEveryRoom(t *testing.T) {
	rooms := make([]*Room, 1001)
	for i := range rooms {
		rooms[i] = &Room{commandQueue: newCommandQueue()}
	}
	visits := map[*Room]int{}
	runPosted := func() (n int) {
		for _, r := range rooms {
			posted, _ := r.take()
			for _, f := range posted {
				f()
				n++
			}
		}
		return n
	}
	r := roomSweep{do: func(room *Room) { visits[room]++ }}
	r.begin(rooms, time.Second)
	require.Zero(t, runPosted())
	steps := 1
	for ; r.next(); steps++ {
		require.LessOrEqual(t, runPosted(), 21)
	}
	runPosted()
	require.LessOrEqual(t, time.Duration(steps)*sweepPause, time.Second/2)
	require.Len(t, visits, len(rooms))

	r.begin(rooms, time.Second)
	r.next()
	r.begin(rooms, time.Second) // before the previous sweep has finished
	require.Equal(t, len(rooms), runPosted())
	for _, room := range rooms {
		require.Equal(t, 2, visits[room])
	}

	runPosted()
	r.begin(rooms[:minSweepRooms], time.Second)
	require.False(t, r.next(), "a few rooms share one step")
}

// A join that was waiting when the node began to stop enters its room after that was ended. The room has to be ended again.
func TestStopEndsARoomUntilItHasClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Room{commandQueue: newCommandQueue()}
		g := &Registry{rooms: map[mesh.RoomName]*Room{"busy": r}}
		ends := 0
		g.wg.Go(func() {
			for ends < 3 {
				<-r.wake
				posted, _ := r.take()
				ends += len(posted)
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.NoError(t, g.Run(ctx))
		require.Equal(t, 3, ends)
	})
}
