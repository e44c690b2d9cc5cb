package rtpstream

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// reordered has the numbers of display of pictures with runs of three B-frames, in the order of decoding (RFC 6184 §5.1).
var reordered = []uint32{0, 4, 2, 1, 3, 8, 6, 5, 7, 12, 10, 9, 11, 16, 14, 13, 15, 20, 18, 17, 19}

func (g *rig) reorderedPacket(i int) *Packet {
	return g.packet(frame{seq: uint16(i), ts: reordered[i] * 3000, at: time.Duration(i) * time.Second / 30, key: i == 0, pid: -1, tl0: -1, tid: -1})
}

func TestReplayKeepsTheOrderOfBFrames(t *testing.T) {
	for _, started := range []bool{false, true} {
		for cached := 3; cached < 16; cached++ {
			g := newRig(t, RewriterConfig{FirstTimestamp: 5000})
			g.r.SetTarget(0)
			var before uint32
			for i := range cached {
				if p := g.reorderedPacket(i); started {
					w, _ := g.r.Rewrite(p)
					before = max(before, w.Timestamp)
				}
			}
			now := time.Duration(cached) * time.Second / 30
			packets := g.src.Stream(0).Replay(now, 1<<20, nil)
			g.r.Replay(packets)
			for i := cached; i < len(reordered); i++ {
				packets = append(packets, g.reorderedPacket(i))
			}
			shown := make([]uint32, len(reordered))
			for i, p := range packets {
				g.r.Leaves(max(now, p.Arrival))
				w, ok := g.r.Rewrite(p)
				require.True(t, ok)
				shown[reordered[i]] = w.Timestamp
			}
			require.IsIncreasing(t, slices.Insert(shown, 0, before), "%d are replayed, started: %v", cached, started)
		}
	}
}

func TestSwitchAfterABFrameFollowsThePictureShownLast(t *testing.T) {
	g := newRig(t, RewriterConfig{FirstTimestamp: 5000})
	g.r.SetTarget(0)
	for i := range 4 {
		g.r.Rewrite(g.reorderedPacket(i))
	}
	g.r.SetTarget(1)
	o, ok := g.send(frame{encoding: 1, ts: 777, at: 4 * time.Second / 30, key: true, pid: -1, tl0: -1, tid: -1})
	require.True(t, ok)
	require.Greater(t, o.ts, uint32(5000+4*3000))
}
