package store

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps projects apart. A statement finds its rows by an ID that it has qualified, or by the column project.

var (
	errDeleteDefault = errors.New("the default project cannot be deleted")
	errIDTaken       = errors.New("a user that an earlier release has stored in the default project is in the way of this one: erase this one, and try again")
	errTwoProjects   = errors.New("a request and its timelines name different projects")
)

// forever is the latest time that the ID of a call can hold.
var forever = time.UnixMilli(1<<48 - 1)

// scope is the database as one project sees it.
type scope struct {
	engine  engine
	project mesh.Project
}

// do is engine.do with a session of the project.
func (sc scope) do(ctx context.Context, k kind, user string, work func(*session) error) error {
	if user != "" {
		user = sc.project.Qualify(user)
	}
	return sc.engine.do(ctx, k, user, func(s *session) error {
		s.project = sc.project
		return work(s)
	})
}

// delete deletes some rows of the project by letting them expire, and reports whether it has more.
func (sc scope) delete(ctx context.Context) (more bool, _ error) {
	if sc.project == mesh.DefaultProject {
		return false, errDeleteDefault
	}
	var out Response
	if err := sc.do(ctx, kindSweep, "", func(s *session) error {
		err := s.expire(&Retention{CallsBefore: forever, UsersBefore: forever}, &out)
		if !out.More {
			s.expireLinks(forever)
			s.exec(`DELETE FROM secrets WHERE project = ?`, s.projectColumn())
		}
		return err
	}); err != nil {
		return false, err
	}
	if out.More {
		return true, nil
	}
	return sc.expireTimelines(ctx, forever)
}

// projectColumn returns what the column project has in the session's rows.
func (s *session) projectColumn() string { return string(s.project) }

// stored returns an ID as it is stored.
func (s *session) stored(id string) string { return s.project.Qualify(id) }

// allStored returns some IDs as they are stored.
func (s *session) allStored(ids []string) []any {
	out := make([]any, len(ids))
	for i, id := range ids {
		out[i] = s.stored(id)
	}
	return out
}

// plain is the inverse of stored.
//
// An earlier release stored an ID as it was even if it looked like a qualified one. No project finds a user with such an ID, because the column
// project contradicts it, and the user expires in the default project.
func (s *session) plain(stored string) string {
	if project, id := mesh.Unqualify(stored); project == s.project {
		return id
	}
	return stored
}

// ids is texts for a column of stored IDs, which it makes plain.
func (s *session) ids(all *[]string, query string, args ...any) {
	var one string
	s.each(query, args, []any{&one}, func() error {
		*all = append(*all, s.plain(one))
		return nil
	})
}

// projectFilter is the term for the project's rows where another term is to choose the index.
const projectFilter = `coalesce(project, NULL) = ?`

// ownRows returns the condition for the project's rows in a table whose index of projects leaves out the default one. SQLite uses such an index
// only for a query that repeats its condition.
func (s *session) ownRows() where {
	if s.project == mesh.DefaultProject {
		return where{}.and(projectFilter, "")
	}
	return where{}.and(`project = ? AND project <> ''`, s.projectColumn())
}

// afterAllCalls sorts after the hexadecimal digits with which the IDs of calls begin.
const afterAllCalls = "g"

// ownCalls returns the condition for the project's rows whose column has the ID of a call, from first to last. It names the project too, because
// a collation of PostgreSQL may sort the IDs of another project between them.
func (s *session) ownCalls(column, first, last string) where {
	return where{}.and(column+` >= ? AND `+column+` <= ? AND project = ?`, s.stored(first), s.stored(last), s.projectColumn())
}
