package calls

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// A user may search this often at once, and again after the period. An app searches while its user types.
const (
	searchBurst  = 60
	searchPeriod = time.Minute
)

var errManySearches = &Refusal{
	http.StatusTooManyRequests, "too_many", "the user searches more than 60 times a minute", "wait a moment",
}

// Search returns some of the people whom a user may find by the beginnings of words of their name. Somebody who has
// signed in with a passkey also finds the other members.
func (s *Service) Search(ctx context.Context, who Who, name string) (*store.Found, error) {
	asker := who.User
	if err := user.CheckText("name", name, 4*user.MaxName); err != nil {
		return nil, Invalid(err)
	}
	words := slices.Compact(slices.Sorted(slices.Values(user.Words(name))))
	if len(words) == 0 || len(words) > user.MaxName {
		return nil, Invalid(errors.New("name must have the beginnings of some words of a name, as in ?name=ali"))
	}
	if !s.limits.searches.Allow(asker, 1, time.Now()) {
		return nil, errManySearches
	}
	found, err := s.db.do(ctx, &store.Request{Search: &store.Search{User: asker, Words: words, Directory: s.cfg.Directory, Members: who.SignIn != ""}})
	if err != nil {
		return nil, errNoDatabase
	}
	return found.Found, nil
}
