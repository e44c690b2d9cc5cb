package httpapi

import (
	"math/rand/v2"
	"net/http"
	"strconv"
)

// SetRetryAfter gives a response with status 429 or 503 the header Retry-After (RFC 9110 §10.2.3), unless it has one. It says 1 to 3 seconds, so that
// clients that were refused together do not return together.
func SetRetryAfter(h http.Header, status int) {
	if (status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable) && h.Get("Retry-After") == "" {
		h.Set("Retry-After", strconv.Itoa(1+rand.IntN(3))) // #nosec G404 -- spreads load
	}
}
