package testacme

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/letsencrypt/pebble/v2/acme"
	"github.com/letsencrypt/pebble/v2/core"
	"github.com/letsencrypt/pebble/v2/db"
)

// avoidDeadlocks orders requests around two deadlocks of Pebble 2.10.
//
// Its handlers take locks in different orders, so they run one at a time. A deactivation leaks a read lock on each unfinished
// challenge (prepAuthorizationForDisplay), which blocks a running validation and every later order, so it waits for the validation.
func avoidDeadlocks(next http.Handler, store *db.MemoryStore) http.Handler {
	var mu sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		if id, ok := strings.CutPrefix(r.URL.Path, "/authZ/"); ok && isUpdate(body) {
			for validating(store.GetAuthorizationByID(id)) {
				select {
				case <-r.Context().Done():
					return
				case <-time.After(10 * time.Millisecond):
				}
			}
		}
		mu.Lock()
		defer mu.Unlock()
		next.ServeHTTP(w, r)
	})
}

// isUpdate reports whether a request has a payload. A read has none (RFC 8555, section 6.3).
func isUpdate(body []byte) bool {
	var jws struct {
		Payload string `json:"payload"`
	}
	return json.Unmarshal(body, &jws) == nil && jws.Payload != ""
}

func validating(authz *core.Authorization) bool {
	if authz == nil {
		return false
	}
	authz.RLock()
	defer authz.RUnlock()
	return slices.ContainsFunc(authz.Challenges, func(c *core.Challenge) bool {
		c.RLock()
		defer c.RUnlock()
		return c.Status == acme.StatusProcessing
	})
}
