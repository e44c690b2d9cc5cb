package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
)

// sumTimeout is for a request that may read millions of legs.
const sumTimeout = 30 * time.Second

// SessionsNode returns the node that gets the next request of Sessions. It is empty with PostgreSQL.
func (s *Service) SessionsNode() mesh.NodeID {
	if s.cfg.Database != "" {
		return ""
	}
	if node := s.db.keeperNode(); node != "" {
		return node
	}
	if node := s.db.presentInterim(); node != "" {
		return node
	}
	return s.firstMember()
}

// Sessions executes a request for the timelines of sessions, wherever the database is. It fails if the database is away.
// No ring waits for this, so its outcome is not noted as the state of the database.
func (s *Service) Sessions(ctx context.Context, r *timeline.Request) (*timeline.Response, error) {
	timeout := databaseTimeout
	if r.Sum != nil {
		timeout = sumTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	node := s.SessionsNode()
	out, err := s.sessionsOn(ctx, node, r)
	if learned := s.SessionsNode(); err != nil && learned != node {
		out, err = s.sessionsOn(ctx, learned, r)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("the database has not answered in time: %w", err)
	}
	return out, err
}

func (s *Service) sessionsOn(ctx context.Context, node mesh.NodeID, asked *timeline.Request) (*timeline.Response, error) {
	if node != "" && slices.ContainsFunc(asked.Pins, func(pin mesh.Pin) bool { return !s.cluster.Inside(pin, node) }) {
		return nil, fmt.Errorf("node %s keeps the database, and is outside the regions of a pinned room", node)
	}
	r := &store.Request{Project: asked.Project, Sessions: asked}
	if cmp.Or(node, s.self) == s.self {
		out, err := s.db.serve(ctx, r)
		if err != nil {
			return nil, err
		}
		return out.Sessions, nil
	}
	a, err := s.db.ask(ctx, node, r)
	switch {
	case err != nil:
		return nil, fmt.Errorf("node %s keeps the database: %w", node, err)
	case a.Database == nil || a.Database.Sessions == nil:
		return nil, fmt.Errorf("on node %s: %s", node, a.Problem)
	}
	return a.Database.Sessions, nil
}

// HasSessions reports whether the database has a timeline of a user or an identity.
func (s *Service) HasSessions(ctx context.Context, person string) (bool, error) {
	found, err := s.sessionsOf(ctx, &timeline.Query{Person: person, Limit: 1})
	return err == nil && len(found.Parts) > 0, err
}

// EachSession calls f with every leg of a user or an identity and its blocks, the latest first. Its Room is the name within the project.
func (s *Service) EachSession(ctx context.Context, person string, f func(*timeline.Part) error) error {
	for q := (timeline.Query{Person: person, Limit: timeline.MaxLegs, Blocks: true}); ; {
		found, err := s.sessionsOf(ctx, &q)
		if err != nil {
			return err
		}
		for i := range found.Parts {
			p := &found.Parts[i]
			p.Room = mesh.RoomName(p.Room.Local())
			if err := f(p); err != nil {
				return err
			}
			q.After = &timeline.Position{Began: p.Began, Session: p.Session}
		}
		if !found.More {
			return nil
		}
	}
}

func (s *Service) sessionsOf(ctx context.Context, q *timeline.Query) (*timeline.Response, error) {
	found, err := s.root.Sessions(ctx, &timeline.Request{Project: s.project, Find: q})
	if err != nil {
		return nil, errNoDatabase
	}
	return found, nil
}
