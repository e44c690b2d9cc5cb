package calls

import (
	"context"
	"crypto/subtle"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file reads links for people who need no token, and keeps them from loading the database. Codes that this node has found lately are limited
// each by itself, so that somebody who guesses does not shut out the guests at the same address. Other codes are limited by address, and in sum.

const (
	missesPerMinute  = 20  // of one address, or of one user
	unknownPerSecond = 200 // codes that this node has not found lately
	readsPerSecond   = 50  // of one link
	joinsPerMinute   = 200 // limits how often people enter the waiting room of one call, and so the events of its hosts

	rememberLinks = time.Hour
	maxRemembered = 100_000
)

var (
	errManyMisses = &Refusal{http.StatusTooManyRequests, "too_many", "too many links that do not work were tried", "wait a minute, and check the link"}
	errLinkBusy   = &Refusal{http.StatusTooManyRequests, "too_many", "too many people use the link at once", "ask again in a few seconds"}
)

// linkLimits is safe for concurrent use.
type linkLimits struct {
	misses, reads, joins *ratelimit.Keyed[string] // by sender, by link and by call
	unknown              *ratelimit.Limiter

	mu    sync.Mutex
	found map[string]time.Time // guarded by mu; by the ID of the link
}

func newLinkLimits() *linkLimits {
	return &linkLimits{
		misses:  ratelimit.NewKeyed[string](ratelimit.Per(missesPerMinute, time.Minute), maxRemembered),
		reads:   ratelimit.NewKeyed[string](ratelimit.PerSecond(readsPerSecond, 10*time.Second), maxRemembered),
		joins:   ratelimit.NewKeyed[string](ratelimit.Per(joinsPerMinute, time.Minute), maxRemembered),
		unknown: ratelimit.New(ratelimit.PerSecond(unknownPerSecond, 2*time.Second)),
		found:   map[string]time.Time{},
	}
}

// allow counts a request that would read a link. Signed-in users have a limit of their own, so a crowd does not keep a link's owner out.
func (l *linkLimits) allow(id, sender string, signedIn bool, now time.Time) error {
	l.mu.Lock()
	_, found := l.found[id]
	l.mu.Unlock()
	switch {
	case !found && l.misses.Delay(sender, 1, now) > 0:
		return errManyMisses
	case signedIn:
	case !l.reads.Allow(id, 1, now), !found && !l.unknown.Allow(1, now):
		return errLinkBusy
	}
	return nil
}

// note keeps whether a link works.
func (l *linkLimits) note(id, sender string, works bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !works {
		delete(l.found, id)
		l.misses.Allow(sender, 1, now)
	} else if len(l.found) < maxRemembered {
		l.found[id] = now
	}
}

func (l *linkLimits) sweep(now time.Time) {
	for _, keyed := range []*ratelimit.Keyed[string]{l.misses, l.reads, l.joins} {
		keyed.Sweep(now)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.found, func(_ string, at time.Time) bool { return now.Sub(at) > rememberLinks })
}

// readLink returns the link that has a code. user is empty for a guest, who is known by the address of a network.
func (lb *lobby) readLink(ctx context.Context, code, user, network string) (*store.Link, error) {
	code = strings.ToUpper(strings.TrimSpace(code))
	id, sender := linkID(code), "address "+network
	if random, own := strings.CutPrefix(code, linkPrefix(lb.project)); !own || len(random) != codeLength {
		return nil, errNoLink
	}
	if user != "" {
		sender = "user " + user
	}
	if err := lb.limits.links.allow(id, sender, user != "", time.Now()); err != nil {
		return nil, err
	}
	found, err := lb.db.try(ctx, &store.Request{Links: &store.LinkRequest{ID: id}})
	if err != nil {
		return nil, errNoDatabase
	}
	works := len(found.Links) == 1 && subtle.ConstantTimeCompare([]byte(found.Links[0].Code), []byte(code)) == 1
	if lb.limits.links.note(id, sender, works, time.Now()); !works {
		return nil, errNoLink
	}
	return &found.Links[0], nil
}
