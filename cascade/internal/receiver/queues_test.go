package receiver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// All places where packets wait between the lanes and the streams, and for how long: live media waits no longer than 60
// ms in any of them. The test of the same name in package sender has those between a flow and the lanes.
func TestNoQueueHoldsMoreThanItMay(t *testing.T) {
	const most = 60 * ms

	// Between lanes with QUIC datagrams and the receive loop, no packet is older than the newest one by more than this.
	var pool rtpstream.Pool
	r := New(500*time.Millisecond, &pool, new(stats.Counters))
	for i := range 200 {
		r.enqueue(wire.Inbound{Packet: pool.Get(), At: time.Duration(i) * ms})
	}
	left := 0
	for in, ok := r.next(); ok; in, ok = r.next() {
		require.GreaterOrEqual(t, in.At, 199*ms-most)
		in.Packet.Release()
		left++
	}
	require.Equal(t, 61, left)
	require.EqualValues(t, 139, r.stats.Drops[stats.DropReceiveFull].Load())

	require.LessOrEqual(t, loss.MaxHold, most, "held for what a lane overtook")
	require.LessOrEqual(t, maxAudioHold, most, "the same of audio")
}
