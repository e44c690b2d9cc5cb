package cascade

import (
	"math"
	"sync/atomic"
	"time"
)

// noteRoundTrip notes a round trip. A concurrent one may be lost, which does no harm.
func (l *link) noteRoundTrip(rtt time.Duration) {
	if least := l.lowestRTT.Load(); least == 0 || int64(rtt) < least {
		l.lowestRTT.Store(int64(max(rtt, 1)))
	}
}

// smooth moves a share halfway to its value in the last second.
func smooth(v *atomic.Uint64, now float64) {
	old := math.Float64frombits(v.Load())
	v.Store(math.Float64bits((old + min(now, 1)) / 2))
}

// share reads a share stored as float64 bits.
func share(v *atomic.Uint64) float64 { return math.Float64frombits(v.Load()) }
