package calls

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
)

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
	found, err := s.db.Timelines(ctx, &timeline.Request{Project: s.project, Find: q})
	if err != nil {
		return nil, errNoDatabase
	}
	return found, nil
}
