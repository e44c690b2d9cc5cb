package media

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// This file limits what a client receives, whatever its path carries. It has two ceilings, and the lower one is divided among its sources:
//
//   - its share of its project's bitrate, which is an average over many clients
//   - its own, which also holds for keyframes, replays, retransmissions and probes: these wait in the pacer while a token bucket is empty

// maxOverdraft is the depth of a token bucket, in time at the ceiling. It leaves a tenth of a second for the packet that empties the bucket,
// so that no ten seconds exceed the ceiling by more than a tenth.
const maxOverdraft = 850 * time.Millisecond

// ceilingUse is the percentage of a client's own ceiling that is divided. The rest refills the bucket.
const ceilingUse = 94

// ceiling has the rates in bits per second. 0 is none.
type ceiling struct {
	share, own atomic.Int64
	publisher  atomic.Int64 // see policer
	used, wish atomic.Int64 // of the latest division under a ceiling
	heldAt     atomic.Int64 // when video was last held back; 0 if never

	bucket  bucket // owned by the worker
	charged uint64 // owned by the worker; the sent bytes that bucket has seen
}

// bucket is a token bucket. Its value is the time at which it is full again.
type bucket time.Duration

// charge takes bytes from the bucket. Audio is never held back, so what it takes from an empty bucket is forgotten after a second.
func (b *bucket) charge(bytes uint64, rate int64, now time.Duration) {
	cost := time.Duration(min(bytes, 1<<26)) * 8 * time.Second / time.Duration(rate) // #nosec G115 -- limited
	*b = bucket(now + min(b.overdraft(now)+cost, maxOverdraft+time.Second))
}

func (b *bucket) overdraft(now time.Duration) time.Duration { return max(time.Duration(*b)-now, 0) }

// SetCeiling sets the client's share of its project's bitrate. Video gives way above it, as on a path of that bandwidth. Audio goes on. 0 is none.
func (g *Downlink) SetCeiling(rate bwe.Bitrate) { g.ceiling.share.Store(int64(rate)) }

// SetOwnCeilings sets the most that the client receives, and the most that is forwarded of what it sends. Audio goes on above them.
func (g *Downlink) SetOwnCeilings(c mesh.Ceilings) {
	g.ceiling.publisher.Store(int64(c.Publisher) * 1000)
	if rate := int64(c.Subscriber) * 1000; g.ceiling.own.Swap(rate) != rate {
		g.kicked.Store(true)
	}
}

// divided returns the rate that the sources may have, or 0.
func (c *ceiling) divided() bwe.Bitrate {
	return bwe.Bitrate(lowerRate(c.share.Load(), c.own.Load()*ceilingUse/100))
}

// lowerRate returns the lower of two limits, of which 0 is none.
func lowerRate(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// UnderCeiling returns the rate that the client is given, and the one that it would be given without SetCeiling. Both are 0 without that.
func (g *Downlink) UnderCeiling() (used, wish bwe.Bitrate) {
	if g.ceiling.share.Load() == 0 {
		return 0, 0
	}
	return bwe.Bitrate(g.ceiling.used.Load()), bwe.Bitrate(g.ceiling.wish.Load())
}

// HeldBack reports whether a ceiling has held back video within some time before now.
func (g *Downlink) HeldBack(within time.Duration) bool {
	at := time.Duration(g.ceiling.heldAt.Load())
	return at != 0 && g.forwarder.Now()-at <= within
}

// OwnCeilingIsLower reports whether the client's own ceiling is the one that limits what it receives.
func (g *Downlink) OwnCeilingIsLower() bool {
	return int64(g.ceiling.divided()) != g.ceiling.share.Load()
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
	if own := bwe.Bitrate(g.ceiling.own.Load()); own > 0 {
		wish = min(wish, max(own, d.Used))
	}
	g.ceiling.used.Store(int64(d.Used))
	g.ceiling.wish.Store(int64(wish))
	if narrow == 0 {
		return d.Used
	}
	return min(d.Wish, max(ceiling, d.Used))
}

// creditPacer tells the pacer how many bytes the client's own ceiling allows now. All earlier packets must have been sealed.
func (g *Downlink) creditPacer(now time.Duration) {
	c, sent := &g.ceiling, g.sentBytes.Load()
	rate := c.own.Load()
	if g.pacer.capped = rate > 0; g.pacer.capped {
		c.bucket.charge(sent-c.charged, rate, now)
		g.pacer.credit = int((maxOverdraft - c.bucket.overdraft(now)).Milliseconds() * rate / 8000)
	}
	c.charged = sent
}

// lastingPace returns the bits per second at which a long burst leaves, or 0 without a limit.
func (g *Downlink) lastingPace() int64 {
	return lowerRate(g.bandwidth.pace.Load(), g.ceiling.own.Load())
}
