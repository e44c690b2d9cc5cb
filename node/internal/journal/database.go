package journal

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	firstExpiry    = time.Minute
	expireInterval = time.Hour
	expirePause    = 100 * time.Millisecond // leaves the database to other writers between two requests
)

var errCutOff = errors.New("this node has no quorum, and so cannot tell who was erased")

// database is the destination that stores blocks. They wait while this node may lack erasures, by which Deps.Database
// filters them.
func database(deps Deps) destination {
	cutOff := false // owned by the queue's goroutine
	return destination{
		name: toDatabase, inside: deps.Inside, batchWeight: 1 << 20,
		weight: func(it *item) int { return len(it.block.Data) },
		write: func(ctx context.Context, items []item) error {
			if deps.Quorum != nil && !deps.Quorum() {
				cutOff = true
				return errCutOff
			}
			if cutOff {
				if err := deps.Sync(ctx); err != nil {
					return err
				}
				cutOff = false
			}
			r := &session.Request{Write: partsOf(items)}
			for _, it := range items {
				if it.pin != "" && !slices.Contains(r.Pins, it.pin) {
					r.Pins = append(r.Pins, it.pin)
				}
			}
			_, err := deps.Database(ctx, r)
			return err
		},
	}
}

// partsOf returns one part for each leg.
func partsOf(items []item) (parts []session.Part) {
	index := map[*leg]int{}
	for _, it := range items {
		if _, known := index[it.of]; !known {
			index[it.of], parts = len(parts), append(parts, session.Part{})
		}
		p := &parts[index[it.of]]
		if p.Blocks = append(p.Blocks, it.block); it.leg.Revision > p.Revision {
			p.Leg = it.leg
		}
	}
	return parts
}

// keep returns how long the database keeps the timelines of a project.
func (j *Journal) keep(project mesh.Project) time.Duration {
	return j.deps.Projects.Current().Of(project).Settings.Keep.Sessions.Or(j.cfg.Keep)
}

// expire deletes what is older than its project keeps, until ctx ends. What it cannot delete waits for the next hour.
func (j *Journal) expire(ctx context.Context) {
	for pause := firstExpiry; j.cfg.Keep > 0 && wait.For(ctx, pause); pause = expireInterval {
		for _, p := range j.deps.Projects.Current().All() {
			// A clock that is ahead must not delete anything early.
			before := time.Now().Add(min(0, j.deps.ClockBehind()) - j.keep(p.ID))
			if j.untilDone(ctx, &session.Request{Project: p.ID, Expire: before}, j.deps.Expires) != nil {
				break
			}
		}
	}
}

// untilDone repeats a request that deletes, while it is wanted and the database has more.
func (j *Journal) untilDone(ctx context.Context, r *session.Request, wanted func() bool) error {
	for wanted() {
		if done, err := j.deps.Database(ctx, r); err != nil || !done.More {
			return err
		}
		if err := wait.Sleep(ctx, expirePause); err != nil {
			return err
		}
	}
	return nil
}
