package recording

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Eraser does what Service.EraseIn does, for users whose names only the recordings have. One goroutine uses it.
type Eraser struct {
	service *Service
	done    map[erased]bool // so that a recording with other people is not searched for the user's files again

	adoptions uint64 // of the service before the latest Erase
}

type erased struct{ recording, user string }

// NewEraser returns an eraser of this node's recordings.
func (s *Service) NewEraser() *Eraser { return &Eraser{service: s} }

// Behind reports whether this node has adopted a recording since the latest Erase, whose former node may have missed
// an erasure.
func (e *Eraser) Behind() bool {
	e.service.mu.Lock()
	defer e.service.mu.Unlock()
	return e.adoptions != e.service.mirror.adoptions
}

// Erase removes each user from the recordings that began before the user's erasure. erasedAt is zero for a user who
// was not erased. It reports whether it has to be called again, because a recording has not ended or has failed.
func (e *Eraser) Erase(ctx context.Context, erasedAt func(mesh.Project, string) time.Time) (again bool, err error) {
	s, done := e.service, map[erased]bool{}
	s.mu.Lock()
	e.adoptions = s.mirror.adoptions
	own := slices.DeleteFunc(s.allLocked(), func(r *Recording) bool { return r.Node != s.self || r.deleted() })
	s.mu.Unlock()
	for _, r := range own {
		for _, user := range r.users() {
			switch key := (erased{r.ID, user}); {
			case !r.CreatedAt.Before(erasedAt(r.project(), user)):
			case e.done[key] || done[key]:
				done[key] = true
			case !r.Ended():
				again = true
			default:
				_, problem := s.eraseFrom(ctx, r, user)
				done[key], err = problem == nil, errors.Join(err, problem)
			}
		}
	}
	e.done = done
	return again || err != nil, err
}

// eraseFrom removes a user from a recording, and reports whether that is deleted as a whole.
func (s *Service) eraseFrom(ctx context.Context, r *Recording, user string) (deleted bool, _ error) {
	defer s.revise(ctx, r)
	isOther := func(other string) bool { return other != user }
	switch {
	case !r.Ended():
		return false, nil
	case r.Request.Kind == OfRoom || slices.ContainsFunc(r.users(), isOther):
		return false, s.purgeEverywhere(ctx, &purge{Recording: *r, User: user})
	}
	if err := s.purgeEverywhere(ctx, &purge{Recording: *r}); err != nil || r.wroteToABucket() {
		return false, err
	}
	s.bury(r)
	return true, nil
}
