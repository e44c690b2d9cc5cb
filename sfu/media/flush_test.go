package media

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestAudioIsFlushedAfterAPublishersStall(t *testing.T) {
	const s = time.Second
	stall := func(at time.Duration) time.Duration { return max(at, min(at/s, 1)*2*s) }
	for name, tc := range map[string]struct {
		arrival      func(at time.Duration) time.Duration
		first, noise byte
		flushes      int
	}{
		"a stall":                        {stall, 0x78, 13, 1},
		"a client without comfort noise": {stall, 0x78, 0, 0},
		"a payload that would be loud":   {stall, 0x08, 13, 0},
		"a stall each second":            {func(at time.Duration) time.Duration { return max(at, at.Truncate(s)+s/2) }, 0x78, 13, 7},
		"jitter":                         {func(at time.Duration) time.Duration { return at.Truncate(s / 5) }, 0x78, 13, 0},
		"a clock that has paused":        {func(at time.Duration) time.Duration { return at + min(at/s, 1)*s/2 }, 0x78, 13, 0},
		"faster than real time":          {func(at time.Duration) time.Duration { return at / 2 }, 0x78, 13, 0},
	} {
		t.Run(name, func(t *testing.T) {
			x, flushes := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111, NoiseType: tc.noise}), 0
			for i := range 1500 {
				x.seq, x.now = x.seq+1, s+tc.arrival(time.Duration(i)*s/50)
				x.putAt(0, uint32(960*i), false, []byte{tc.first, 1, 2})
				x.drain(x.now)
			}
			require.Len(t, x.sent(), 1500)
			for _, p := range x.sent() {
				if require.Equal(t, []byte{tc.first, 1, 2}, p.payload); p.header.PayloadType != 111 {
					flushes++
				}
			}
			require.Equal(t, tc.flushes, flushes)
		})
	}
}

// However long a publisher has stalled, the flush waits for the end of its late audio.
func TestAudioIsFlushedBehindTheLatePackets(t *testing.T) {
	const s, frame = time.Second, 20 * time.Millisecond
	for _, ends := range []time.Duration{2 * s, 7 * s, 20 * s} {
		x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111, NoiseType: 13})
		for i := range 1200 {
			at := time.Duration(i) * frame
			x.seq, x.now = x.seq+1, s+max(at, min(at/s, 1)*ends)
			x.putAt(0, uint32(960*i), false, []byte{0x78, 1, 2})
			x.drain(x.now)
		}
		var late []time.Duration
		for i, p := range x.sent() {
			if p.header.PayloadType == 13 {
				late = append(late, ends-time.Duration(i)*frame)
			}
		}
		require.Len(t, late, 1)
		require.LessOrEqual(t, late[0].Abs(), 3*frame, "stall until %v", ends)
	}
}
