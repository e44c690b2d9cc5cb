package ingress

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	guessesPerMinute = 20
	guessersKept     = 1 << 14
)

// guessLimiter limits the wrong stream keys from an address, or from a /64 of IPv6. Many encoders may share one, as behind a load balancer. So
// an encoder that repeats a withdrawn key counts once, and a key that has worked from an address goes on working there.
type guessLimiter struct {
	seed    maphash.Seed
	wrong   *ratelimit.Keyed[netip.Prefix]
	repeats *ratelimit.Keyed[uint64]

	mu     sync.Mutex
	worked map[uint64]bool // guarded by mu
}

func newGuessLimiter() *guessLimiter {
	return &guessLimiter{
		seed: maphash.MakeSeed(), worked: map[uint64]bool{},
		wrong:   ratelimit.NewKeyed[netip.Prefix](ratelimit.Per(guessesPerMinute, time.Minute), guessersKept),
		repeats: ratelimit.NewKeyed[uint64](ratelimit.Per(1, 10*time.Minute), guessersKept),
	}
}

// allow reports whether an encoder may learn that its key is right, or that it is wrong.
func (g *guessLimiter) allow(enc Encoder, right bool, now time.Time) bool {
	from, _ := enc.Addr.Unmap().Prefix(min(enc.Addr.Unmap().BitLen(), 64))
	attempt := maphash.String(g.seed, from.String()+" "+enc.Key)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case right && g.worked[attempt]:
	case g.wrong.Delay(from, 1, now) > 0:
		return false
	case right:
		if len(g.worked) >= guessersKept {
			clear(g.worked)
		}
		g.worked[attempt] = true
	case g.repeats.Allow(attempt, 1, now):
		g.wrong.Allow(from, 1, now)
	}
	return true
}
