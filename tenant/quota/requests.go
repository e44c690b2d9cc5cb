package quota

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file limits requests. The home has the project's token bucket, and each node a copy that it spends between two reports. A node with a
// third of the demand pays three tokens for a request, because the others spend theirs meanwhile. What the nodes have spent too much is a debt, so the
// rate is right over a few seconds however the requests are spread.

const (
	burstSeconds = 2 // So many seconds' worth of requests may come at once.
	debtSeconds  = 8 // A debt of more seconds' worth is forgiven.
)

// bucket is a token bucket that can be set and overdrawn, unlike those of package ratelimit. The zero value is full.
type bucket struct {
	spent float64
	at    time.Time
}

func (b *bucket) refill(rate float64, now time.Time) {
	b.spent = max(0, min(b.spent, (burstSeconds+debtSeconds)*rate)-rate*now.Sub(b.at).Seconds())
	b.at = now
}

// share is a node's part in a project's requests.
type share struct {
	bucket
	part    float64 // the node's share of the rate; 0 if it knows of no other node, and has all of it
	served  int     // since the latest report
	demand  float64 // requests a second at askedAt, as a moving average over a second
	askedAt time.Time
}

func (s *share) cost() float64 {
	if s.part <= 0 {
		return 1
	}
	return 1 / s.part
}

func (s *share) demandAt(now time.Time) float64 {
	return s.demand * math.Exp(-now.Sub(s.askedAt).Seconds())
}

// set takes the home's bucket, which lacks the requests since the report.
func (s *share) set(spent, part float64, now time.Time) {
	s.part = part
	s.bucket = bucket{spent + float64(s.served)*s.cost(), now}
}

// shareOf returns a node's part of a rate: its part of the demand, or all that the others leave.
func shareOf(own, all, rate float64) float64 {
	if own >= all {
		return 1
	}
	return max(own/all, 1-(all-own)/rate, 1e-6)
}

// Request counts a request to an API, or returns a *project.Refusal if the project makes too many. It does not block.
func (q *Quota) Request(id mesh.Project) error {
	limit := q.deps.Projects.Current().Of(id).Limits.Requests
	if limit == 0 {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	a, rate, now := q.accountLocked(id), float64(limit), time.Now()
	s := &a.share
	s.demand, s.askedAt = s.demandAt(now)+1, now
	if s.refill(rate, now); s.spent+1 > burstSeconds*rate {
		return q.refuse(id, requestLimit, limit, true)
	}
	s.spent += s.cost()
	if s.served++; float64(s.served)*s.cost() >= burstSeconds*rate/4 { // Other nodes may be spending the same burst.
		q.reportSoonLocked(a)
	}
	return nil
}
