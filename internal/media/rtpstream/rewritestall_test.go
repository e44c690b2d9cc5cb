package rtpstream

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A picture that begins anew while the publisher's path stalls keeps its timestamp offset. With a larger one, a browser would hold back the
// frames that are in time again.
func TestRewriterKeepsItsOffsetOverStalls(t *testing.T) {
	const every = 100 * time.Millisecond
	for seed := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		g, bases := newRig(t, RewriterConfig{VP8: true}), []uint32{rnd.Uint32(), rnd.Uint32()}
		for encoding, base := range bases {
			g.src.Stream(uint8(encoding)).SetClock(SenderClock{NTP: 100 << 32, RTPTimestamp: base})
		}
		from := time.Second + time.Duration(rnd.IntN(10))*every
		until := from + time.Duration(1+rnd.IntN(60))*every
		stop, restart := 5+rnd.IntN(40), 1+rnd.IntN(40)
		replays, relayed := rnd.IntN(2) == 0, rnd.IntN(2) == 0
		g.r.SetTarget(0)
		var last out
		for i := range 120 {
			at := time.Duration(i) * every
			if at >= from {
				at = max(at, until)
			}
			switch i {
			case stop:
				g.r.SetTarget(NoEncoding)
			case stop + restart:
				g.r.SetTarget(rnd.IntN(2))
			}
			for encoding, base := range bases {
				if relayed && encoding == 1 && i < stop+restart { // a relay gets an encoding only on demand
					continue
				}
				key := i == 0 || i == stop+restart
				p := g.packet(frame{encoding: uint8(encoding), seq: uint16(i), ts: base + uint32(i)*9000, at: at, key: key, pid: -1, tl0: -1, tid: -1})
				if replays && key && i > 0 && encoding == g.r.Target() {
					g.r.Replay([]*Packet{p})
				}
				if w, ok := g.r.Rewrite(p); ok {
					last = g.read(w, p)
				}
			}
		}
		require.EqualValues(t, 119*9000, last.ts, "seed %d", seed)
	}
}
