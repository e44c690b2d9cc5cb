package project

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Set has the projects that a node knows at one moment.
type Set struct {
	byID    map[mesh.Project]*Project
	all     []*Project
	deleted func(mesh.Project) *Project // may be nil
}

// NewSet returns a set of projects, which nobody may change afterwards. It adds the default project if that is missing.
func NewSet(projects ...*Project) *Set {
	s := &Set{byID: map[mesh.Project]*Project{mesh.DefaultProject: {State: Active}}}
	for _, p := range projects {
		s.byID[p.ID] = p
	}
	for _, p := range s.byID {
		s.all = append(s.all, p)
	}
	slices.SortFunc(s.all, func(a, b *Project) int { return cmp.Compare(a.ID, b.ID) })
	return s
}

// WithDeleted completes a new set by a function that finds the deleted projects, of which there can be very many.
func (s *Set) WithDeleted(get func(mesh.Project) *Project) *Set {
	s.deleted = get
	return s
}

// Get returns a project in any state, or nil if it is unknown.
func (s *Set) Get(id mesh.Project) *Project {
	if p := s.byID[id]; p != nil || s.deleted == nil {
		return p
	}
	return s.deleted(id)
}

// Of is Get for callers that only read limits and settings: an unknown project has none.
func (s *Set) Of(id mesh.Project) *Project {
	if p := s.Get(id); p != nil {
		return p
	}
	return &Project{ID: id}
}

// All returns the projects, the default one first and the others by ID. A deleted one is there only in the set that
// ends it. The caller must not change the list.
func (s *Set) All() []*Project { return s.all }

// Admit returns a *Refusal unless a project is active.
func (s *Set) Admit(id mesh.Project) error {
	switch s.Of(id).State {
	case Active:
		return nil
	case Suspended:
		return &Refusal{http.StatusForbidden, "suspended", fmt.Sprintf("project %s is suspended", id), "ask the operator of this mesh to resume it"}
	default:
		return &Refusal{http.StatusNotFound, "no_project", fmt.Sprintf("there is no project %s", id), "ask the operator of this mesh for the project's ID"}
	}
}

// Refusal says why a request of a project is not served. Its Code is "suspended", "no_project" or "limit". It is a type of its own because
// signalling and the server API have no field for the hint, and other codes.
type Refusal httpapi.Error

// As lets errors.As find the refusal as an *httpapi.Error.
func (r *Refusal) As(target any) bool {
	e, ok := target.(**httpapi.Error)
	if ok {
		*e = (*httpapi.Error)(r)
	}
	return ok
}

// Error implements error.
func (r *Refusal) Error() string { return r.Text + ": " + r.Hint }

// Table has the current Set of a node. It is safe for concurrent use. A nil Table has only the default project.
type Table struct {
	current atomic.Pointer[Set]

	mu       sync.Mutex   // held while watchers are called, so they get the sets in order
	watchers []func(*Set) // guarded by mu
}

var onlyDefault = NewSet()

// NewTable returns a table with some projects.
func NewTable(projects ...*Project) *Table {
	t := new(Table)
	t.current.Store(NewSet(projects...))
	return t
}

// Current returns the projects. It does not block.
func (t *Table) Current() *Set {
	if t == nil {
		return onlyDefault
	}
	return t.current.Load()
}

// Watch calls f with the current set, and with each later one. f must not block, nor call Watch or Store.
func (t *Table) Watch(f func(*Set)) {
	if t == nil {
		f(onlyDefault)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers = append(t.watchers, f)
	f(t.current.Load())
}

// Store replaces the set, and tells the watchers in the order in which they came.
func (t *Table) Store(s *Set) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current.Store(s)
	for _, f := range t.watchers {
		f(s)
	}
}
