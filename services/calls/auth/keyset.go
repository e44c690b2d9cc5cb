package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	defaultKeysAge = 5 * time.Minute // of a key set without max-age
	maxKeysAge     = 24 * time.Hour
	// keysOutlast is how long expired keys stay valid while the provider does not answer, so that its outage does not end all calling at once.
	keysOutlast = time.Hour
	// askAfterFailure is how long such keys are used before a request waits for the provider again.
	askAfterFailure = 30 * time.Second
	maxDocument     = 1 << 20 // bytes of an answer of the provider
)

var errSignature = errors.New("invalid token: no key of the provider verifies its signature")

// keySet has the provider's signing keys, for as long as the provider allows (OpenID Connect Core 1.0 §10.2.1).
type keySet struct {
	url    string
	client *http.Client
	turn   chan struct{} // has an element while the keys are fetched
	latest atomic.Pointer[fetchedKeys]
}

// fetchedKeys is the state after a request for the keys. It is never changed.
type fetchedKeys struct {
	keys             []jose.JSONWebKey // of the latest success
	expire           time.Time
	askedAt, endedAt time.Time
	err              error // of this request
}

func newKeySet(url string, client *http.Client) *keySet {
	s := &keySet{url: url, client: client, turn: make(chan struct{}, 1)}
	s.latest.Store(new(fetchedKeys))
	return s
}

// verify returns the payload of a token. It asks the provider if the keys have expired, or none of them fits. Errors: errSignature, ErrUnavailable.
func (s *keySet) verify(ctx context.Context, token *jose.JSONWebSignature) ([]byte, error) {
	known, now := s.latest.Load(), time.Now()
	if now.Before(known.expire) || known.err != nil && now.Sub(known.endedAt) < askAfterFailure {
		if payload, ok := known.verify(token); ok {
			return payload, nil
		}
	}
	known, err := s.refresh(ctx, known)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if payload, ok := known.verify(token); ok {
		return payload, nil
	}
	if known.err != nil {
		return nil, fmt.Errorf("%w: its keys could not be fetched: %.300s", ErrUnavailable, known.err.Error())
	}
	return nil, errSignature
}

func (f *fetchedKeys) verify(token *jose.JSONWebSignature) (payload []byte, ok bool) {
	if time.Since(f.expire) > keysOutlast {
		return nil, false
	}
	id := token.Signatures[0].Header.KeyID // the compact form has one signature
	for _, key := range f.keys {
		if id == "" || key.KeyID == id {
			if payload, err := token.Verify(key); err == nil {
				return payload, true
			}
		}
	}
	return nil, false
}

// refresh returns a later state than known. Callers that wait at the same time share one request.
func (s *keySet) refresh(ctx context.Context, known *fetchedKeys) (*fetchedKeys, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if latest := s.latest.Load(); latest != known {
		return latest, nil
	}
	if pause := askAgainAfter - time.Since(known.askedAt); pause > 0 && !wait.For(ctx, pause) {
		return nil, ctx.Err()
	}
	next := *known
	next.askedAt = time.Now()
	keys, lasts, err := s.fetch(context.WithoutCancel(ctx)) // others wait for it too
	if next.endedAt, next.err = time.Now(), err; err == nil {
		next.keys, next.expire = keys, next.askedAt.Add(lasts)
	}
	s.latest.Store(&next)
	return &next, nil
}

func (s *keySet) fetch(ctx context.Context) (keys []jose.JSONWebKey, lasts time.Duration, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
	if err != nil {
		return nil, 0, err
	}
	req.Header.Set("Cache-Control", "no-cache") // a proxy's copy may lack a new key
	res, err := s.client.Do(req)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = res.Body.Close() }()
	var set struct{ Keys []json.RawMessage }
	if res.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(res.Body, maxDocument)).Decode(&set) != nil || set.Keys == nil {
		return nil, 0, fmt.Errorf("the answer, with status %d, is no key set", res.StatusCode)
	}
	for _, text := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(text) == nil && key.IsPublic() && key.Use != "enc" { // RFC 7517 §5: keys that are not understood are ignored
			keys = append(keys, key)
		}
	}
	return keys, freshFor(res.Header), nil
}

// freshFor returns how long a key set may be used (RFC 9111 §4.2).
func freshFor(h http.Header) time.Duration {
	seconds := func(text string) (time.Duration, bool) {
		n, err := strconv.ParseUint(strings.Trim(text, `"`), 10, 32)
		return time.Duration(n) * time.Second, err == nil || errors.Is(err, strconv.ErrRange) // #nosec G115 -- 32 bits
	}
	for directive := range strings.SplitSeq(strings.Join(h.Values("Cache-Control"), ","), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		if maxAge, ok := seconds(value); ok && strings.EqualFold(name, "max-age") {
			age, _ := seconds(h.Get("Age")) // 0 if there is none
			return min(max(maxAge-age, askAgainAfter), maxKeysAge)
		}
	}
	return defaultKeysAge
}
