package recording

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// watch follows a room for a job, and decides when its recording begins and ends.
type watch struct {
	*job
	since      time.Time       // when the job began
	seen       time.Time       // when what is to be recorded was last in the room; zero if never
	superseded time.Time       // when another node was named; zero if none was
	started    map[string]bool // by a rule: the participants or sources in the room that have a recording
}

// follow records until the recording stops, or the room drops the recorder although it goes on, as after a partition.
func (w *watch) follow(ctx context.Context, rec Recorder) (dropped bool, err error) {
	tick := time.NewTicker(flushInterval)
	defer tick.Stop()
	for flush := false; ctx.Err() == nil; {
		r, own := w.state()
		if !own && w.superseded.IsZero() {
			w.superseded = time.Now()
		}
		if !r.Records() || !own && (w.leg == nil || time.Since(w.superseded) > overlap) {
			break
		}
		scene := rec.Look(func(p *mesh.Participant, s *mesh.Source) bool { return r.mayTake(p) && r.Request.wants(p, s) })
		if scene.Ended && !scene.Removed && !scene.Closed {
			return true, nil
		}
		if at, over := w.over(r, &scene); over {
			w.stop(at, nil)
			break
		}
		if r.Request.Kind.rule() {
			w.applyRule(ctx, r, &scene)
		} else if err := w.write(ctx, r, &scene, flush); err != nil {
			return false, err
		}
		wait.For(ctx, lookPause)
		select {
		case <-tick.C:
			flush = true
		case <-rec.Changed():
			flush = false
		case <-w.changed:
			flush = false
		case <-ctx.Done():
		}
	}
	return false, nil
}

// over reports whether the recording has come to its end, and when. The time after the last participant has left is not part of it.
func (w *watch) over(r *Recording, scene *Scene) (at time.Time, over bool) {
	at = now()
	present := slices.ContainsFunc(scene.People, func(p mesh.Participant) bool { return r.Request.concerns(&p) })
	switch {
	case scene.Removed:
		return at, true
	case r.Duration() >= w.s.cfg.MaxDuration:
		w.update(func(r *Recording) { r.AtLimit = true })
		return at, true
	case scene.Closed, r.outlivedBy(scene.Room.ID):
		over = true
	case present:
		w.seen = at
		w.countUntil(at)
	case r.Request.Kind == OfRoom || r.Request.Kind.rule() || r.Request.awaitsAnybody():
	case w.seen.IsZero():
		over = time.Since(w.since) > rosterGrace
	default:
		over = at.Sub(w.seen) > subjectGrace
	}
	switch {
	case r.Transient(): // Its viewers have got the empty room too, and are served for a while after its end.
	case !w.seen.IsZero():
		at = w.seen
	case !r.SeenAt.IsZero():
		at = r.SeenAt
	}
	return at, over
}

// write passes the scene to the leg, which begins with the first source.
func (w *watch) write(ctx context.Context, r *Recording, scene *Scene, flush bool) (err error) {
	if w.leg == nil {
		if r.State == Starting && len(scene.Media) == 0 {
			return nil
		}
		if r = w.update(func(r *Recording) { r.begin(scene) }); r == nil || r.State != Active {
			return nil
		}
		if err = w.beginLeg(ctx, r); err != nil {
			return err
		}
		if r.lacksEarlierLegs(&w.s.cfg) {
			w.wg.Go(func() { w.fetchEarly(ctx, r) })
		}
		if r.Request.live() {
			w.composeLive(ctx)
		}
	}
	if err = w.leg.apply(r, scene); err != nil || !flush {
		return err
	}
	if err = w.leg.flush(); err != nil {
		return err
	}
	if err = w.composer.failure(); err != nil {
		return err
	}
	problem := w.leg.upload.Problem()
	w.s.problem.note(problem)
	users, details := w.leg.usersBeside(r.Users), problemText(problem)
	warning := cmp.Or(r.Warning, w.leg.warning)
	if users != nil || details != r.Details || warning != r.Warning || time.Since(r.UpdatedAt) > reportInterval {
		w.update(func(r *Recording) {
			if r.Warning = warning; users != nil {
				r.Users = users
			}
			if r.Records() {
				r.Details = details
			}
		})
	}
	return nil
}

func (r *Recording) begin(scene *Scene) {
	if r.State == Starting {
		r.State, r.StartedAt = Active, now()
	}
	if r.RoomID == "" {
		r.RoomID = scene.Room.ID
	}
}

// problemText is the same for as long as the storage is away, since each change is announced.
func problemText(err error) string {
	if err == nil {
		return ""
	}
	return "waiting for the storage, nothing is lost: " + causeOf(err)
}

// applyRule starts a recording for each participant or source that is new in the room.
func (w *watch) applyRule(ctx context.Context, r *Recording, scene *Scene) {
	present := map[string]bool{}
	start := func(key string, q Request) {
		if present[key] = true; w.started[key] {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		_, err := w.s.StartAutomatic(ctx, q)
		if errors.Is(err, ErrUnavailable) || errors.Is(err, ErrNotFound) { // the room's owner may not know it yet
			return
		}
		if w.started[key] = true; err != nil && !errors.Is(err, ErrExists) {
			w.log.Warn("recording that the room asks for not started", "err", err)
		}
	}
	for i := range scene.People {
		p, q := &scene.People[i], r.Request
		if !p.Recordable(r.Policy) || len(p.Sources) == 0 {
			present[string(p.ID)] = w.started[string(p.ID)]
			continue
		}
		if q.Kind == EachParticipant {
			q.Kind, q.Identity = OfParticipant, p.Identity
			start(string(p.ID), q)
			continue
		}
		for _, s := range p.Sources {
			q.Kind, q.Sources = OfSource, []mesh.SourceID{s.ID}
			start(string(s.ID), q)
		}
	}
	maps.DeleteFunc(w.started, func(key string, _ bool) bool { return !present[key] })
	if time.Since(r.UpdatedAt) > reportInterval {
		w.update(func(*Recording) {})
	}
}
