package calls

import (
	"fmt"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// A user may send this many requests at once, and again after the period: 30 a second.
const (
	requestBurst  = 300
	requestPeriod = 10 * time.Second
)

var errManyRequests = &Refusal{http.StatusTooManyRequests, "too_many", "the user sends more than 30 requests a second", "wait a moment"}

// rateLimits has the rate limits of users and links on this node.
type rateLimits struct {
	*scope

	rings, requests, searches *ratelimit.Keyed[string] // by user
	withdrawals               *ratelimit.Keyed[string] // by user
	refusals                  *ratelimit.Keyed[string] // by call and identity
	links                     *linkLimits
}

func newRateLimits(sc *scope) *rateLimits {
	byUser := func(n int, period time.Duration) *ratelimit.Keyed[string] {
		return ratelimit.NewKeyed[string](ratelimit.Per(n, period), maxPeoplePerNode)
	}
	return &rateLimits{
		scope:       sc,
		rings:       byUser(sc.cfg.RingsPerMinute, time.Minute),
		requests:    byUser(requestBurst, requestPeriod),
		searches:    byUser(searchBurst, searchPeriod),
		withdrawals: byUser(maxWithdrawals, withdrawalPeriod),
		refusals:    ratelimit.NewKeyed[string](ratelimit.Per(3, 3*time.Second), maxCalls),
		links:       newLinkLimits(),
	}
}

// Allow counts a request of a user, and refuses it if there are too many on this node.
func (s *Service) Allow(user string) error {
	if !s.limits.requests.Allow(user, 1, time.Now()) {
		return errManyRequests
	}
	return nil
}

// checkRings refuses a caller who may not ring so many users. Every node counts the rings in the calls that it gets, so
// a user's primary and the nodes of the user's devices count them all.
func (rl *rateLimits) checkRings(caller *userState, n int) error {
	if !caller.Limited && rl.rings.Delay(caller.ID, n, time.Now()) == 0 {
		return nil
	}
	return &Refusal{
		http.StatusTooManyRequests, "too_many", fmt.Sprintf("a user may ring %d users in a minute", rl.cfg.RingsPerMinute),
		"wait a minute; the operator sets calls.rings_per_minute",
	}
}

func (rl *rateLimits) sweep(now time.Time) {
	rl.rings.Sweep(now)
	rl.refusals.Sweep(now)
	rl.requests.Sweep(now)
	rl.searches.Sweep(now)
	rl.withdrawals.Sweep(now)
	rl.links.sweep(now)
}
