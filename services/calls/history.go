package calls

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// MaxPage is the number of calls that History returns at most.
const MaxPage = 100

// Get returns a call, and the quality of its users if that is known. An empty user may see all calls.
func (s *Service) Get(ctx context.Context, user, id string) (*call.Call, []call.Quality, error) {
	id, err := parseID(id)
	if err != nil {
		return nil, nil, err
	}
	sure := s.replicas.find(ctx, id, true)
	var record *call.Record
	if s.replicas.knows(id) {
		record, err = s.decider.decide(ctx, command{Call: id, Verb: read})
	}
	if err != nil && !errors.Is(err, errNoCall) {
		return nil, nil, err
	}
	var c *call.Call
	var qualities []call.Quality
	query := &store.Request{Calls: &store.Query{ID: id, Qualities: true}}
	switch {
	case record == nil:
		found, err := s.db.do(ctx, query)
		if err != nil {
			return nil, nil, errNoDatabase
		}
		if !sure && (len(found.Calls) == 0 || found.Calls[0].State != call.Ended) {
			return nil, nil, errUndecided
		}
		if len(found.Calls) > 0 {
			c, qualities = ended(&found.Calls[0]), found.Qualities
		}
	case record.State == call.Ended && !record.AnsweredAt.IsZero():
		if found, err := s.db.try(ctx, query); err == nil {
			qualities = found.Qualities
		}
		fallthrough
	default:
		c = &record.Call
	}
	if c == nil || user != "" && c.Of(user) == nil {
		return nil, nil, errNoCall
	}
	return c, qualities, nil
}

// History returns up to limit calls of a user that started before the call with the ID before, newest first. It includes those that have not ended.
func (s *Service) History(ctx context.Context, user, before string, limit int) ([]*call.Call, error) {
	list, _, err := s.page(ctx, store.Query{User: user, Before: before, Limit: limit})
	return list, err
}

// page merges the calls in the database with those at the user's primary, which may be newer.
func (s *Service) page(ctx context.Context, q store.Query) ([]*call.Call, []call.Quality, error) {
	var found *store.Response
	var err error
	var own *userState
	together(func() { found, err = s.db.do(ctx, &store.Request{Calls: &q}) }, func() {
		own = s.resolver.lookUpOne(ctx, q.User, query{Live: true, Ended: 2 * q.Limit, Before: q.Before})
	})
	if err != nil {
		return nil, nil, errNoDatabase
	}
	records := map[string]*call.Record{}
	for _, v := range own.Calls {
		records[v.ID] = &v.Record
	}
	var searches []func()
	for i := range found.Calls {
		stored := &found.Calls[i]
		if r := records[stored.ID]; r == nil || stored.Replaces(r) {
			if records[stored.ID] = stored; stored.State != call.Ended {
				searches = append(searches, func() {
					if r, err := s.replicas.latestOf(ctx, stored); err == nil {
						*stored = *r
					}
				})
			}
		}
	}
	together(searches...)
	list := []*call.Call{}
	for _, r := range records {
		if r.Outcome != call.Merged {
			list = append(list, &r.Call)
		}
	}
	slices.SortFunc(list, func(a, b *call.Call) int { return strings.Compare(b.ID, a.ID) })
	return list[:min(len(list), q.Limit)], found.Qualities, nil
}

// Live returns the calls of a user that have not ended, newest first. It needs no database, but may ask the user's
// primary.
func (s *Service) Live(user string) []*call.Call {
	list := []*call.Call{}
	for _, v := range s.resolver.lookUpOne(s.ctx, user, query{Live: true}).Calls {
		if v.State != call.Ended {
			list = append(list, &v.Call)
		}
	}
	slices.SortFunc(list, func(a, b *call.Call) int { return strings.Compare(b.ID, a.ID) })
	return list[:min(len(list), MaxPage)]
}

// ended returns a call from the database that no node has in memory. If it has not ended there, all nodes that knew it have stopped.
func ended(r *call.Record) *call.Call {
	r.End(call.Failed, call.NodesLost, r.ChangedAt)
	return &r.Call
}

// Statistics sums up the calls that started since a time.
func (s *Service) Statistics(ctx context.Context, since time.Time) (*store.Statistics, error) {
	if !s.db.IsPostgres() && s.db.Host() == "" { // the console must not create a database for a mesh without calls
		return store.NoStatistics(since), nil
	}
	found, err := s.db.do(ctx, &store.Request{Statistics: since})
	if err != nil {
		return nil, errNoDatabase
	}
	return found.Statistics, nil
}
