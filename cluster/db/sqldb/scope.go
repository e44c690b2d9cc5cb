package sqldb

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps projects apart. A statement finds its rows by an ID that it has qualified, or by the column project.

// ErrDeleteDefault refuses the deletion of the default project.
var ErrDeleteDefault = errors.New("the default project cannot be deleted")

// Forever is the latest time that the ID of a call can hold.
var Forever = time.UnixMilli(1<<48 - 1)

// Scope is the database as one project sees it.
type Scope struct {
	Engine  Engine
	Project mesh.Project
}

// Do is Engine.Do with a session of the project.
func (sc Scope) Do(ctx context.Context, k Kind, user string, work func(*Session) error) error {
	if user != "" {
		user = sc.Project.Qualify(user)
	}
	return sc.Engine.Do(ctx, k, user, func(s *Session) error {
		s.Project = sc.Project
		return work(s)
	})
}

// ProjectColumn returns what the column project has in the session's rows.
func (s *Session) ProjectColumn() string { return string(s.Project) }

// Stored returns an ID as it is stored.
func (s *Session) Stored(id string) string { return s.Project.Qualify(id) }

// AllStored returns some IDs as they are stored.
func (s *Session) AllStored(ids []string) []any {
	out := make([]any, len(ids))
	for i, id := range ids {
		out[i] = s.Stored(id)
	}
	return out
}

// Plain is the inverse of Stored.
//
// An earlier release stored an ID as it was even if it looked like a qualified one. No project finds a user with such an ID, because the column
// project contradicts it, and the user expires in the default project.
func (s *Session) Plain(stored string) string {
	if project, id := mesh.Unqualify(stored); project == s.Project {
		return id
	}
	return stored
}

// IDs is Texts for a column of stored IDs, which it makes plain.
func (s *Session) IDs(all *[]string, query string, args ...any) {
	var one string
	s.Each(query, args, []any{&one}, func() error {
		*all = append(*all, s.Plain(one))
		return nil
	})
}
