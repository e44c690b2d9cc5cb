package certificate

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

const (
	maxChallenges = 1024
	challengeTTL  = 10 * time.Minute // authorities check within seconds; a node that failed cannot remove its challenges
	maxTokenBytes = 128
)

// challenge is a challenge of an authority, with the response to it.
type challenge struct {
	domain  string
	token   string
	keyAuth string // key authorization, the response
	expires time.Time
}

// validate returns an error if no authority would send such a challenge.
func (c challenge) validate() error {
	rest, ok := strings.CutPrefix(c.keyAuth, c.token+".")
	switch {
	case !isHostname(c.domain):
		return fmt.Errorf("challenge for %q, which is not a hostname", c.domain)
	case !isBase64URL(c.token):
		return errors.New("challenge with a malformed token")
	case !ok || !isBase64URL(rest):
		return errors.New("challenge with a key authorization for another token")
	}
	return nil
}

func isBase64URL(s string) bool {
	return s != "" && len(s) <= maxTokenBytes &&
		strings.Trim(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

func (c challenge) acme() acme.Challenge {
	return acme.Challenge{Token: c.token, KeyAuthorization: c.keyAuth, Identifier: acme.Identifier{Type: "dns", Value: c.domain}}
}

// challengeTable holds the pending challenges.
type challengeTable struct {
	mu         sync.Mutex
	challenges []challenge // guarded by mu; oldest first, at most maxChallenges
}

func (t *challengeTable) add(c challenge, now time.Time) {
	c.expires = now.Add(challengeTTL)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.challenges = slices.DeleteFunc(t.challenges, func(o challenge) bool { return o.token == c.token || !now.Before(o.expires) })
	if len(t.challenges) == maxChallenges {
		t.challenges = slices.Delete(t.challenges, 0, 1)
	}
	t.challenges = append(t.challenges, c)
}

func (t *challengeTable) remove(token string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.challenges = slices.DeleteFunc(t.challenges, func(o challenge) bool { return o.token == token })
}

// find returns the unexpired challenges that match, newest first.
func (t *challengeTable) find(match func(challenge) bool) []challenge {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	var found []challenge
	for _, c := range slices.Backward(t.challenges) {
		if now.Before(c.expires) && match(c) {
			found = append(found, c)
		}
	}
	return found
}

// TXT returns the TXT records for _acme-challenge.name (RFC 8555 §8.4). There may be several, because nodes that share a name may order
// certificates at the same time.
func (c *Challenges) TXT(name string) []string {
	var texts []string
	for _, ch := range c.table.find(func(o challenge) bool { return o.domain == name }) {
		texts = append(texts, ch.acme().DNS01KeyAuthorization())
	}
	return texts
}

// Path is the prefix of the paths that ServeHTTP serves.
const Path = "/.well-known/acme-challenge/"

// ServeHTTP responds to HTTP-01 challenges (RFC 8555 §8.3).
func (c *Challenges) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	token := strings.TrimPrefix(r.URL.Path, Path)
	found := c.table.find(func(o challenge) bool { return o.token == token })
	if len(found) == 0 {
		httpapi.TextLine.Write(w, httpapi.New(http.StatusNotFound, "no such challenge", ""))
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write([]byte(found[0].keyAuth))
}

// tlsALPNCertificate returns the certificate that responds to a TLS-ALPN-01 challenge (RFC 8737).
func (c *Challenges) tlsALPNCertificate(name string) (*tls.Certificate, error) {
	name = strings.ToLower(name)
	found := c.table.find(func(o challenge) bool { return o.domain == name })
	if len(found) == 0 {
		return nil, fmt.Errorf("certificate: no challenge for %q", name)
	}
	return acmez.TLSALPN01ChallengeCert(found[0].acme())
}
