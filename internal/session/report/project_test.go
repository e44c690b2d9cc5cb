package report

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

const shop mesh.Project = "shop"

func TestAnswersAreThoseOfTheDefaultProject(t *testing.T) {
	answers := func(project mesh.Project) string {
		var d database
		d.add("A", 0, 10).Room = project.Room("r")
		d.add("B", 5, 10).Room = project.Room("r")
		r := New(func(ctx context.Context, asked *session.Request) (*session.Response, error) {
			require.Equal(t, project, asked.Project)
			if asked.Sum != nil {
				return new(session.Response), nil
			}
			return d.ask(ctx, asked)
		})
		var all []any
		add := func(answer any, err error) {
			require.NoError(t, err)
			all = append(all, answer)
		}
		add(r.List(t.Context(), project, session.Query{Limit: 9}, Filter{}))
		add(r.Room(t.Context(), project, session.Query{Room: project.Room("r")}, time.Time{}, t0))
		add(r.Room(t.Context(), project, session.Query{Room: project.Room("empty")}, time.Time{}, t0))
		add(r.Session(t.Context(), project, "A", session.Period{}))
		add(r.OverviewOf(t.Context(), []mesh.Project{project}, time.Hour, t0))
		text, err := json.Marshal(all)
		require.NoError(t, err)
		return string(text)
	}
	require.Contains(t, answers(shop), `"room":"r"`)
	require.Equal(t, answers(mesh.DefaultProject), answers(shop))
}

func TestProjectLeavesATurnToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		defer close(answer)
		r := New(func(_ context.Context, asked *session.Request) (*session.Response, error) {
			if asked.Project == shop {
				<-answer
			}
			return new(session.Response), nil
		})
		for range maxAtOnce {
			go func() { _, _ = r.OverviewOf(t.Context(), []mesh.Project{shop}, time.Hour, t0) }()
		}
		synctest.Wait()
		_, err := r.OverviewOf(t.Context(), []mesh.Project{"other"}, time.Hour, t0)
		require.NoError(t, err)
	})
}
