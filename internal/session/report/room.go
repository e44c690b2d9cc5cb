package report

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

// Room reports on the room or the call that q names, in its period. Without a period it reports on a meeting: the one that goes on at the moment
// at, or else the last before it, or the latest if at is zero. If there is no session, the report is empty, and an open period ends now. The error may
// be ErrBusy.
func (r *Reader) Room(ctx context.Context, project mesh.Project, q session.Query, at, now time.Time) (*Room, error) {
	in := reading{r, project}
	leave, err := in.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	found, err := in.search(ctx, q, at)
	if err != nil {
		return nil, err
	}
	room := &Room{Room: q.Room.Local(), Sessions: []Participant{}}
	if len(found.timelines) == 0 {
		found.used = session.Period{From: now, To: now}
	} else {
		room.Room = found.timelines[0].Room
	}
	room.Window = fit(q.Period, found.used)
	room.lack(found.lacks)
	timelines, err := in.read(ctx, choose(found.timelines, &room.Window), room.Window)
	if err != nil {
		return nil, err
	}
	room.Verdicts = in.verdicts(timelines, room.Window)
	timelines = slices.DeleteFunc(timelines, func(t session.Timeline) bool { return !room.overlaps(t.Began, t.Until) })
	room.Sessions = participants(timelines, &room.Window)
	return room, nil
}

// Session reports on one session in a period, which may be open. The error may be ErrNoSession or ErrBusy.
func (r *Reader) Session(ctx context.Context, project mesh.Project, id mesh.ParticipantID, period session.Period) (*Detail, error) {
	in := reading{r, project}
	leave, err := in.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	legs, err := in.legsOf(ctx, []mesh.ParticipantID{id})
	if err != nil {
		return nil, err
	}
	if len(legs) == 0 {
		return nil, ErrNoSession
	}
	own := session.Read(legs)[0]
	d := &Detail{Window: fit(period, session.Period{From: own.Began, To: own.Until})}
	found, err := in.legsAround(ctx, session.Query{Room: own.Who.Room, Period: session.Period{From: d.From, To: d.To}})
	if err != nil {
		return nil, err
	}
	d.lack(found.lacks)
	// An outage may last from one session of a person to the next.
	rejoins := those(found.timelines, func(t *session.Timeline) bool { return t.Identity == own.Identity })
	timelines, err := in.read(ctx, choose(found.timelines, &d.Window, append([]session.Timeline{own}, rejoins...)...), d.Window)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(timelines, func(t session.Timeline) bool { return t.Session == id })
	if i < 0 { // It has just expired, or was erased.
		return nil, ErrNoSession
	}
	d.Verdicts = slices.DeleteFunc(in.verdicts(timelines, d.Window), func(v verdict.Verdict) bool { return v.Session != id && !slices.Contains(v.Affected, id) })
	d.Session = Measured{
		Participant: participants(timelines[i:i+1], &d.Window)[0],
		Samples:     those(timelines[i].Samples, func(s *session.Sample) bool { return d.overlaps(s.From(), s.At) }),
	}
	return d, nil
}

// read returns sessions with all their legs, and with the entries of a window and its margin.
func (r reading) read(ctx context.Context, ids []mesh.ParticipantID, w Window) ([]session.Timeline, error) {
	legs, err := r.legsOf(ctx, ids)
	if err != nil || len(legs) == 0 {
		return nil, err
	}
	period := withMargin(session.Period{From: w.From, To: w.To})
	filled, _, err := r.find(ctx, session.Query{Sessions: ids, Period: period, Blocks: true}, maxLegs)
	if err != nil {
		return nil, err
	}
	type key struct {
		session mesh.ParticipantID
		began   int64
	}
	has := map[key]bool{}
	for i := range filled {
		has[key{filled[i].Session, filled[i].Began.UnixMilli()}] = true
	}
	legs = slices.DeleteFunc(legs, func(p session.Part) bool { return has[key{p.Session, p.Began.UnixMilli()}] })
	return session.Read(append(legs, filled...)), nil
}

// verdicts returns the verdicts that overlap a window.
func (r reading) verdicts(timelines []session.Timeline, w Window) []verdict.Verdict {
	return those(r.judge(timelines), func(v *verdict.Verdict) bool { return w.overlaps(v.From, v.To) })
}

// participants returns sessions with their events in a window. Beyond maxEvents, those with the most keep only their
// first ones, which it notes in the window.
func participants(timelines []session.Timeline, w *Window) []Participant {
	all, byEvents := make([]Participant, len(timelines)), make([]*Participant, len(timelines))
	for i, t := range timelines {
		events := those(t.Events, func(e *session.Event) bool { return w.overlaps(e.At, e.End()) })
		all[i], byEvents[i] = Participant{Summary: summarize(t), Events: events}, &all[i]
	}
	slices.SortStableFunc(byEvents, func(a, b *Participant) int { return len(a.Events) - len(b.Events) })
	left := maxEvents
	for i, p := range byEvents {
		if share := left / (len(byEvents) - i); len(p.Events) > share {
			p.Events = p.Events[:share]
			w.lack(hintLoud)
		}
		left -= len(p.Events)
	}
	return all
}

// those returns the elements to keep in a new list, which is never nil.
func those[T any](all []T, keep func(*T) bool) []T {
	kept := []T{}
	for i := range all {
		if keep(&all[i]) {
			kept = append(kept, all[i])
		}
	}
	return kept
}
