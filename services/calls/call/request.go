package call

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
)

// maxRequests is the number of requests that a call remembers: its first, and the latest.
const maxRequests = 64

// ErrKeyReused means that a user has sent two different requests with one idempotency key.
var ErrKeyReused = errors.New("the Idempotency-Key was used for another request")

// RequestID stands for a request with an idempotency key: a hash of the user and the key, a dot, and a hash of what was asked. It is empty for a
// request without a key.
type RequestID string

// NewRequestID returns the ID of a user's request.
func NewRequestID(user, key string, asked []byte) RequestID {
	if key == "" {
		return ""
	}
	hash := func(text string, size int) string {
		sum := sha256.Sum256([]byte(user + "\n" + key + "\n" + text))
		return base64.RawURLEncoding.EncodeToString(sum[:size])
	}
	return RequestID(hash("", 15) + "." + hash(string(asked), 9))
}

// Key returns the part that stands for the user and the key.
func (id RequestID) Key() string {
	key, _, _ := strings.Cut(string(id), ".")
	return key
}

// Executed reports whether a request has changed the call. Errors: ErrKeyReused.
func (c *Call) Executed(id RequestID) (bool, error) {
	for _, known := range c.Requests {
		switch {
		case known == id:
			return true, nil
		case known.Key() == id.Key():
			return false, ErrKeyReused
		}
	}
	return false, nil
}

// Remember notes that a request has changed the call.
func (c *Call) Remember(id RequestID) {
	if id == "" {
		return
	}
	if c.Requests = append(slices.Clip(c.Requests), id); len(c.Requests) > maxRequests {
		c.Requests = slices.Delete(c.Requests, 1, 2)
	}
}
