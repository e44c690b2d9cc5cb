package route

import (
	"slices"
	"time"
)

// Hysteresis: a better path is taken only if the gain is large enough for some time.
const (
	HoldDown      = 3 * time.Second
	MaxHoldDown   = time.Minute     // upper bound after repeated failures
	failureMemory = 2 * time.Minute // earlier failures count until the direct path has been up for this long
	minGain       = 10 * time.Millisecond
	gainShare     = 0.15
)

// Route is the next hop in use, with the state for the hysteresis. The zero value has no next hop.
type Route struct {
	NextHop
	candidate      NextHop
	candidateSince time.Duration // when candidate became better by enough
	failures       int           // recent failures of the path in use
	lastFailure    time.Duration // latest failure, or latest time at which the direct path was down
}

// Update returns the route to use from now on. now may come from any monotonic clock.
func (r Route) Update(now time.Duration, s *Snapshot, q Query) Route {
	switch {
	case r.failures > 0 && s.down(q.Origin, q.Self):
		r.lastFailure = now // the failure continues
	case now-r.lastFailure >= failureMemory:
		r.failures = 0
	}
	best := s.Best(q)
	current, usable := s.costOf(r.NextHop, q)
	switch {
	case best.From == r.From && best.Kind == r.Kind:
		r.NextHop, r.candidate = best, NextHop{}
	case !usable || best.Kind == ViaGateway:
		if r.From != "" && r.Kind != ViaGateway {
			r.failures, r.lastFailure = r.failures+1, now
		}
		r.NextHop, r.candidate = best, NextHop{}
	case !isWorthSwitching(current.Cost, best.Cost) && !isDirectAsGood(current, best):
		r.NextHop, r.candidate = current, NextHop{}
	case r.candidate.From != best.From || r.candidate.Kind != best.Kind:
		r.NextHop, r.candidate, r.candidateSince = current, best, now
	case now-r.candidateSince >= r.holdDown():
		r.NextHop, r.candidate = best, NextHop{}
	default:
		r.NextHop, r.candidate = current, best
	}
	return r
}

// holdDown returns the time for which a better path has to stay better. It doubles with each failure, so that the route does not follow a
// flapping link (compare RFC 2439).
func (r Route) holdDown() time.Duration {
	return min(HoldDown<<min(max(r.failures-1, 0), 8), MaxHoldDown)
}

// isWorthSwitching reports whether the lower cost justifies a switch.
func isWorthSwitching(current, better time.Duration) bool {
	gain := current - better
	return gain >= minGain && float64(gain) >= gainShare*float64(current)
}

// isDirectAsGood reports whether the direct path is as good as the detour in use. It is preferred because it needs one copy less.
func isDirectAsGood(current, better NextHop) bool {
	return current.Kind == ViaDetour && better.Kind == Direct && better.Cost <= current.Cost
}

// costOf returns a next hop with its current cost, and whether it may still be used.
func (s *Snapshot) costOf(w NextHop, q Query) (NextHop, bool) {
	switch {
	case w.From == "" || w.Kind == ViaGateway: // only the best gateway is used
		return w, false
	case w.Kind == Direct:
		return s.direct(q), w.From == q.Origin && !s.down(q.Origin, q.Self)
	}
	node, here := s.byID[w.From]
	if !here || node.Draining || q.Role == Detour || slices.Contains(q.Avoid, w.From) ||
		node.Region == s.byID[q.Self].Region && s.feedsRegion(q) {
		return w, false
	}
	first, up := s.measured(q.Origin, w.From)
	second, up2 := s.measured(w.From, q.Self)
	w.Cost = first.Cost() + hopCost + second.Cost()
	return w, up && up2
}
