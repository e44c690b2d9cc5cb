package report

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

const (
	// maxAtOnce bounds the memory and the processor time that reports take from media.
	maxAtOnce = 2
	maxWait   = 3 * time.Second
	// projectsAtOnce hides the RTT to the database when a question is about all projects.
	projectsAtOnce = 8
	// These bound one search.
	maxPages = 10
	maxLegs  = maxPages * session.MaxLegs
)

// The errors of a Reader, besides those of the database.
var (
	ErrBusy      = errors.New("this node is making too many reports")
	ErrNoSession = errors.New("no such session")
)

// Reader reads timelines from a database. Each of its methods sees only the projects that it is given.
type Reader struct {
	ask   func(context.Context, *session.Request) (*session.Response, error)
	judge func([]session.Timeline) []verdict.Verdict
	busy  chan struct{} // one element per report in progress

	// turns has a channel for each project other than the default one, with an element while that makes a report or waits for busy. So no such
	// project keeps the others waiting.
	turns sync.Map
}

// reading reads the timelines of one project.
type reading struct {
	*Reader
	project mesh.Project
}

// New returns a reader that passes its requests to ask. Its methods return the errors of ask as they are.
func New(ask func(context.Context, *session.Request) (*session.Response, error)) *Reader {
	return &Reader{ask: ask, judge: verdict.Judge, busy: make(chan struct{}, maxAtOnce)}
}

// enter waits until a further report may be made. Unless it fails, the caller calls leave.
func (r reading) enter(ctx context.Context) (leave func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	turn := make(chan struct{}, 1)
	if r.project != mesh.DefaultProject {
		shared, _ := r.turns.LoadOrStore(r.project, turn)
		turn = shared.(chan struct{})
	}
	select {
	case turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ErrBusy
	}
	select {
	case r.busy <- struct{}{}:
		return func() { <-r.busy; <-turn }, nil
	case <-ctx.Done():
		<-turn
		return nil, ErrBusy
	}
}

// askEach sends a request for each project, and returns the answers in their order.
func (r *Reader) askEach(ctx context.Context, projects []mesh.Project, request session.Request) ([]*session.Response, error) {
	answers := make([]*session.Response, len(projects))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(projectsAtOnce)
	for i, project := range projects {
		own := request
		own.Project = project
		g.Go(func() (err error) {
			answers[i], err = r.ask(ctx, &own)
			return err
		})
	}
	return answers, g.Wait()
}

// Locate returns the first of some projects that has a session. The error may be ErrNoSession.
func (r *Reader) Locate(ctx context.Context, projects []mesh.Project, id mesh.ParticipantID) (mesh.Project, error) {
	for some := range slices.Chunk(projects, projectsAtOnce) {
		answers, err := r.askEach(ctx, some, session.Request{Find: &session.Query{Sessions: []mesh.ParticipantID{id}, Limit: 1}})
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(answers, func(a *session.Response) bool { return len(a.Parts) > 0 }); i >= 0 {
			return some[i], nil
		}
	}
	return "", ErrNoSession
}

// find returns the first legs of a query, and whether it has more.
func (r reading) find(ctx context.Context, q session.Query, most int) (legs []session.Part, more bool, _ error) {
	for {
		q.Limit = min(most-len(legs), session.MaxLegs)
		found, err := r.ask(ctx, &session.Request{Project: r.project, Find: new(q)})
		if err != nil {
			return nil, false, err
		}
		legs = append(legs, found.Parts...)
		if !found.More || len(found.Parts) == 0 || len(legs) >= most {
			return legs, found.More, nil
		}
		q.After = positionOf(&legs[len(legs)-1])
	}
}

// legsOf returns the legs that some sessions have at any time, without blocks.
func (r reading) legsOf(ctx context.Context, ids []mesh.ParticipantID) ([]session.Part, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	legs, _, err := r.find(ctx, session.Query{Sessions: ids}, maxLegs)
	return legs, err
}

func positionOf(leg *session.Part) *session.Position {
	return &session.Position{Began: leg.Began, Session: leg.Session}
}

func summarize(t session.Timeline) Summary {
	t.Samples, t.Events = nil, nil
	return Summary{Timeline: t, MOS: t.Totals.MOS(), BadShare: t.Totals.BadShare(), Bad: isBad(&t)}
}
