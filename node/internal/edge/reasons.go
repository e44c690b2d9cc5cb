package edge

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/metric"
)

// The reason is looked for once in each reasonInterval, because that costs as much as the ranking.
const reasonInterval = 10 * time.Millisecond

// reasonCounter counts why clients get their edges. An answer whose reason is not looked for counts with the next
// one's.
type reasonCounter struct {
	answers *prometheus.CounterVec
	waiting atomic.Int64 // answers not counted yet
	slot    atomic.Int64 // Unix time of the latest answer, in units of reasonInterval
}

func newReasonCounter() *reasonCounter {
	c := &reasonCounter{answers: metric.Counters("meridian_edge_choices_total",
		"Edge selections over HTTP, by deciding factor. The reason is sampled once per 10 ms, so the shares are estimates.",
		"reason")}
	for _, r := range []nearest.Reason{
		nearest.ByDistance, nearest.ByLearning, nearest.ByTrial, nearest.ByRoom, nearest.ByLoad, nearest.ByRule,
		nearest.ByRequest, nearest.ByAsking,
	} {
		c.answers.WithLabelValues(string(r))
	}
	return c
}

// count counts an answer. ranked is not empty.
func (c *reasonCounter) count(now time.Time, p *nearest.Plan, ranked []geo.RankedEdge) {
	c.waiting.Add(1)
	if slot := now.UnixNano() / int64(reasonInterval); c.slot.Swap(slot) != slot {
		reason, _ := p.Explain(ranked)
		c.answers.WithLabelValues(string(reason)).Add(float64(c.waiting.Swap(0)))
	}
}
