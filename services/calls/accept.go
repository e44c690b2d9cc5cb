package calls

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// decideFor is decide for the command of a user. A user who accepts leaves the calls that they were in, unless keep is set.
func (s *Service) decideFor(ctx context.Context, c command, keep bool) (*call.Record, error) {
	if c.Verb != Accept {
		return s.decider.decide(ctx, c)
	}
	own := s.resolver.lookUpOne(ctx, c.User, query{Live: true, urgent: true})
	if !s.replicas.find(ctx, c.Call, true) { // The copy may have moved during the lookup.
		return nil, errUndecided
	}
	if s.ringIsBlocked(c.Call, own) {
		return nil, refusalOf(call.ErrNotRinging)
	}
	before, others := callsWith(own, c.Call)
	record, err := s.decider.decide(ctx, c)
	if err != nil || keep || !others {
		return record, err
	}
	// Of two calls that a user accepts at the same moment, at two nodes, the user's primary tells at least one request of
	// both. The later call stays.
	s.mu.Lock()
	accepted := s.replicas.records.Get(c.Call)
	s.mu.Unlock()
	in, _ := callsWith(s.resolver.lookUpOne(ctx, c.User, query{Live: true, After: accepted, fresh: true}), c.Call)
	has := func(list []*version, id string) bool {
		return slices.ContainsFunc(list, func(v *version) bool { return v.ID == id })
	}
	repeated := has(before, c.Call)
	for _, other := range in {
		order := cmp.Or(other.Of(c.User).DecidedAt.Compare(record.Of(c.User).DecidedAt), strings.Compare(other.ID, c.Call))
		switch {
		case other.ID == c.Call:
		case order < 0 || !repeated && has(before, other.ID): // the clocks of two nodes may differ
			s.replicas.follow(c.User, other)
			_, err = s.decider.decide(ctx, command{Call: other.ID, Verb: Leave, User: c.User})
		case !repeated:
			return s.decider.decide(ctx, command{Call: c.Call, Verb: Leave, User: c.User})
		}
		if err != nil {
			return nil, err
		}
	}
	return record, nil
}

// ringIsBlocked reports whether a call rings for a user although a block has come between. The call's node may not know of it yet.
func (s *Service) ringIsBlocked(id string, own *userState) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.board.calls[id]
	if e == nil {
		return false
	}
	i := e.record.Of(own.ID)
	return s.users.blockedLocked(e, i) || i != nil && i.State == call.Ringing && own.User != nil && own.User.Blocks(i.By)
}

// callsWith returns the calls that a user is in. others is true if the user is in a call besides the given one, or is rung by one.
func callsWith(st *userState, besides string) (in []*version, others bool) {
	for _, v := range st.Calls {
		i := v.Of(st.ID)
		if i.In() {
			in = append(in, v)
		}
		others = others || v.ID != besides && (i.In() || i.State == call.Ringing)
	}
	return in, others
}
