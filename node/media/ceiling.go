package media

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/node/sfm/bwe"
)

// ceiling limits what is divided among the sources of a client, whatever its path carries. Only divisions read it, so it costs nothing per packet.
type ceiling struct {
	rate       atomic.Int64 // 0 is none
	used, wish atomic.Int64 // of the latest division under a ceiling
	heldAt     atomic.Int64 // when video was last held back; 0 if never
}

// SetCeiling sets the rate from which on the client's video gives way, as on a path of that bandwidth. Audio goes on. 0 is none.
func (g *Downlink) SetCeiling(rate bwe.Bitrate) { g.ceiling.rate.Store(int64(rate)) }

// UnderCeiling returns the rate that the client is given, and the one that it would be given without its ceiling. Both are 0 if it has none.
func (g *Downlink) UnderCeiling() (used, wish bwe.Bitrate) {
	if g.ceiling.rate.Load() == 0 {
		return 0, 0
	}
	return bwe.Bitrate(g.ceiling.used.Load()), bwe.Bitrate(g.ceiling.wish.Load())
}

// HeldBack reports whether a ceiling has held back video within some time before now.
func (g *Downlink) HeldBack(within time.Duration) bool {
	at := time.Duration(g.ceiling.heldAt.Load())
	return at != 0 && g.forwarder.Now()-at <= within
}

// noteCeiling records a division under a ceiling, and returns the wish that probes aim at: there are none for what the ceiling would hold back.
// narrow is the estimate if it is below the ceiling, and otherwise 0.
func (g *Downlink) noteCeiling(d bwe.Divided, ceiling, narrow bwe.Bitrate, now time.Duration) bwe.Bitrate {
	if d.Used < d.Wish && (narrow == 0 || ceiling < d.Wish) {
		g.ceiling.heldAt.Store(int64(now))
	}
	wish := d.Wish
	if narrow > 0 && !g.bandwidth.neverFull() {
		wish = min(wish, max(narrow, d.Used))
	}
	g.ceiling.used.Store(int64(d.Used))
	g.ceiling.wish.Store(int64(wish))
	if narrow == 0 {
		return d.Used
	}
	return min(d.Wish, max(ceiling, d.Used))
}
