package broadcast

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file has what a node knows of the links that it is asked for.

const (
	freshFor  = time.Second
	staleFor  = 15 * time.Second // A status outlasts the failover of its home.
	cachedFor = time.Hour
	maxCached = 20_000
)

// entry is a link that this node knows. Its fields are guarded by Service.mu, except room.
type entry struct {
	room       mesh.RoomName
	link       *Link
	status     *Status // from the home; nil before its first answer
	answeredAt time.Time
	fetchedAt  time.Time     // end of the latest attempt
	fetching   chan struct{} // closed when the attempt in progress ends
	reports    []uint32      // for the next question
}

// question is what a node asks a link's home.
type question struct {
	Link      *Link         // as the node knows it, so that a home needs no database
	Egress    string        `json:",omitempty"` // from the latest answer, so that a new home can stop it
	Recording string        `json:",omitempty"` // likewise
	Take      mesh.Identity `json:",omitempty"` // wants a place
	Reports   []uint32      `json:",omitempty"`
}

type answer struct {
	Status Status
	Taken  bool `json:",omitempty"`
}

// remember returns the entry of a link, with that version or a later one.
func (s *Service) remember(l *Link) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.cached[l.ID]
	if e == nil {
		for id := range s.cached {
			if len(s.cached) < maxCached {
				break
			}
			delete(s.cached, id)
		}
		e = &entry{room: l.Room}
		s.cached[l.ID] = e
	}
	e.link = later(e.link, l)
	return e
}

// find returns the entry of a link. If the database is away, it asks the other nodes.
func (s *Service) find(ctx context.Context, id string, mayFind func() error) (*entry, error) {
	s.mu.Lock()
	e := s.cached[id]
	s.mu.Unlock()
	if e != nil {
		return e, nil
	} else if !isID(id) {
		return nil, errNoLink
	} else if err := mayFind(); err != nil {
		return nil, err
	}
	var problem error = errNoLink
	if !s.store.absent() {
		reading, cancel := context.WithTimeout(ctx, askTimeout/2)
		defer cancel()
		switch links, err := s.store.do(reading, query{ID: id}); {
		case err != nil:
			problem = unavailable("the database with the links does not answer")
		case len(links) == 0:
			return nil, errNoLink
		default:
			return s.remember(links[0]), nil
		}
	} else if !s.deps.Cluster.Quorum() || !s.deps.Database.Raft().View().CaughtUp {
		problem = unavailable("this node has not reached a quorum, so it does not know the links")
	}
	var l *Link
	for _, r := range s.finds.CallAll(ctx, s.deps.Cluster.Others(), &id) {
		if r.Err == nil && r.Answer.ID == id {
			l = later(l, r.Answer)
		}
	}
	if l == nil {
		return nil, problem
	}
	return s.remember(l), nil
}

func (s *Service) answerFind(_ context.Context, _ mesh.NodeID, id *string) (*Link, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.cached[*id]; e != nil {
		return e.link, nil
	}
	return new(Link), nil
}

// status returns the status of a link. It waits for the home only if the latest answer is too old to be of use.
func (s *Service) status(ctx context.Context, e *entry) *Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refreshLocked(e); e.fetching != nil && time.Since(e.answeredAt) > freshFor {
		done, patience := e.fetching, askTimeout
		if time.Since(e.answeredAt) < staleFor {
			patience = freshFor / 2
		}
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(ctx, patience)
		select {
		case <-done:
		case <-ctx.Done():
		}
		cancel()
		s.mu.Lock()
	}
	switch {
	case e.link.ended(time.Now()):
		return &Status{Link: e.link, State: Ended, Sample: 1}
	case e.status == nil || time.Since(e.answeredAt) > staleFor:
		return &Status{Link: e.link, State: Waiting, Sample: 1, Problem: "the node that runs the broadcast does not answer"}
	}
	status := *e.status
	status.Link = e.link
	return &status
}

// refreshLocked asks the home in the background, unless that was done lately or can bring no news.
func (s *Service) refreshLocked(e *entry) {
	if e.fetching != nil || time.Since(e.fetchedAt) < freshFor || e.status != nil && e.status.State == Ended {
		return
	}
	done, reports := make(chan struct{}), e.reports
	if s.goLocked(func() {
		_, _ = s.ask(s.ctx, e, question{Reports: reports}) // The cluster counts failures.
		s.mu.Lock()
		e.fetching, e.fetchedAt = nil, time.Now()
		close(done)
		s.mu.Unlock()
		if wait.For(s.ctx, freshFor) { // Reports that come until then may be the last requests here.
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(e.reports) > 0 {
				s.refreshLocked(e)
			}
		}
	}) {
		e.fetching, e.reports = done, nil
	}
}

// ask asks the home of a link, and keeps the status.
func (s *Service) ask(ctx context.Context, e *entry, q question) (*answer, error) {
	s.mu.Lock()
	if q.Link = e.link; e.status != nil {
		q.Egress, q.Recording = e.status.Egress, e.status.Recording
	}
	s.mu.Unlock()
	home := s.homeOf(q.Link)
	if home == "" {
		return nil, errors.New("no node can enter the room")
	}
	a, err := s.asks.Call(ctx, home, &q)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e.link, e.status, e.answeredAt = later(e.link, a.Status.Link), &a.Status, time.Now()
	return a, nil
}
