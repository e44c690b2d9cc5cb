package meshnet

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// Limits for connections of nodes without a certificate. A whole region that starts at once needs a few attempts.
const (
	maxJoins          = 32              // at once
	maxJoinsPerSource = 4               // at once from one address
	joinBurst         = 20              // connections in a row from one address
	joinInterval      = 3 * time.Second // interval between further connections from that address
	maxJoinSources    = 4096            // addresses remembered
)

// Results of a join connection, used as metric labels.
const (
	joinServed   = "served"
	joinBusy     = "busy"  // maxJoins connections are open
	joinTooOften = "often" // too many connections from this address
)

// joinLimiter limits the connections of nodes without a certificate. IPv6 addresses count by their /64, because one machine usually has a
// whole /64.
type joinLimiter struct {
	sources *ratelimit.Keyed[netip.Prefix]

	mu   sync.Mutex
	open []netip.Prefix // guarded by mu; the source of each open connection
}

func newJoinLimiter() *joinLimiter {
	return &joinLimiter{sources: ratelimit.NewKeyed[netip.Prefix](ratelimit.Per(joinBurst, joinBurst*joinInterval), maxJoinSources)}
}

// enter decides whether a connection is accepted. For an accepted one the caller must call leave.
func (d *joinLimiter) enter(from netip.Addr, now time.Time) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.open) >= maxJoins {
		return joinBusy
	}
	source, same := addressBlock(from), 0
	for _, other := range d.open {
		if other == source {
			same++
		}
	}
	if same >= maxJoinsPerSource || !d.sources.Allow(source, 1, now) {
		return joinTooOften
	}
	d.open = append(d.open, source)
	return joinServed
}

func (d *joinLimiter) leave(from netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.open, addressBlock(from))
	d.open = slices.Delete(d.open, i, i+1)
}

func addressBlock(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	bits := a.BitLen()
	if a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits) // fails for no address of a UDP packet; such addresses would share one key
	return p
}
