//go:build long

package test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// With the default limits, 10,000 listeners that only signal get into one room on three nodes, every node counts them all, and none is sent
// a message because of another.
func TestTenThousandListeners(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const listeners = 10_000
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		var joined, others atomic.Int64
		var counts sync.Map // by identity: the participants in its JoinResponse
		join := func(i int) {
			joinToSignal(t, nodes[i%len(nodes)], fmt.Sprint(i), func(m *livekit.SignalResponse) {
				switch {
				case m.GetJoin() != nil:
					counts.Store(i, int(m.GetJoin().GetRoom().GetNumParticipants()))
					joined.Add(1)
				case m.GetUpdate() != nil || m.GetLeave() != nil:
					others.Add(1)
				}
			})
		}
		began := time.Now()
		for i := range listeners {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / 300)))
			join(i)
		}
		for i := range nodes {
			time.Sleep(time.Second)
			join(listeners + i)
			require.Eventually(t, func() bool { return joined.Load() == int64(listeners+i+1) }, patience(t), 10*time.Millisecond)
			count, _ := counts.Load(listeners + i)
			require.Equal(t, listeners+i+1, count)
		}
		require.Zero(t, others.Load())
	})
}
