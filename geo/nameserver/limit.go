package nameserver

import (
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	networkRate  = 100    // answers per second to one network over UDP
	networkBurst = 200    // maximum burst of answers
	totalRate    = 10_000 // answers per second over UDP in total
	buckets      = 1 << 14
)

type verdict int

const (
	allow    verdict = iota
	truncate         // an answer no longer than the question, after which a real client retries over TCP
	drop
)

// limiter limits the answers sent over UDP, where source addresses can be forged. Networks share a fixed number of buckets by a
// keyed hash. So memory does not grow, and an attacker cannot choose which networks share a victim's bucket.
type limiter struct {
	seed     maphash.Seed
	total    *ratelimit.Limiter
	networks *ratelimit.Keyed[uint64] // by bucket
	refused  atomic.Uint32            // Every other question above the limit gets a truncated answer.
}

func newLimiter() *limiter {
	return &limiter{
		seed: maphash.MakeSeed(), total: ratelimit.New(ratelimit.PerSecond(totalRate, time.Second)),
		networks: ratelimit.NewKeyed[uint64](ratelimit.Rate{PerSecond: networkRate, Burst: networkBurst}, buckets),
	}
}

// take decides about a question from addr at the given time, which is relative to any fixed moment.
func (l *limiter) take(addr netip.Addr, now time.Duration) verdict {
	addr = addr.Unmap()
	bits := 56
	if addr.Is4() {
		bits = 24
	}
	network, err := addr.Prefix(bits)
	if err != nil || !addr.IsValid() {
		return drop
	}
	switch at := ratelimit.At(now); {
	case !l.total.Allow(1, at):
		return drop
	case l.networks.Allow(maphash.Comparable(l.seed, network)%buckets, 1, at):
		return allow
	case l.refused.Add(1)%2 == 1:
		return truncate
	}
	return drop
}
