package calls

import (
	"fmt"
	"net/http"
	"time"
)

// A user may send this many requests at once, and again after the period: 30 a second.
const (
	requestBurst  = 300
	requestPeriod = 10 * time.Second
)

var errManyRequests = &Refusal{http.StatusTooManyRequests, "too_many", "the user sends more than 30 requests a second", "wait a moment"}

// Allow counts a request of a user, and refuses it if there are too many on this node.
func (s *Service) Allow(user string) error {
	if !s.requests.Allow(user, 1, time.Now()) {
		return errManyRequests
	}
	return nil
}

// checkRings refuses a caller who may not ring so many users. Every node counts the rings in the calls that it gets, so a user's home and the
// nodes of the user's devices count them all.
func (s *Service) checkRings(caller *standing, n int) error {
	if !caller.Limited && s.rings.Delay(caller.ID, n, time.Now()) == 0 {
		return nil
	}
	return &Refusal{
		http.StatusTooManyRequests, "too_many", fmt.Sprintf("a user may ring %d users in a minute", s.cfg.RingsPerMinute),
		"wait a minute; the operator sets calls.rings_per_minute",
	}
}
