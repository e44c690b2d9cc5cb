package report

import (
	"context"
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
)

// roomLegs is the result of a search for the legs of a room.
type roomLegs struct {
	timelines []session.Timeline // without entries; may lack legs
	used      session.Period     // from the first join to the last leave of those that were asked for
	lacks     string             // the hint, if the search has stopped at a limit
}

// search finds the legs for Reader.Room.
func (r reading) search(ctx context.Context, q session.Query, at time.Time) (roomLegs, error) {
	switch {
	case !q.From.IsZero() || !q.To.IsZero():
		return r.legsAround(ctx, q)
	case at.IsZero():
		return r.latestMeeting(ctx, q)
	}
	return r.meetingAt(ctx, q, at)
}

// legsAround finds the legs in the period of q and in its margin.
func (r reading) legsAround(ctx context.Context, q session.Query) (roomLegs, error) {
	q.Period = withMargin(q.Period)
	legs, more, err := r.find(ctx, q, maxLegs)
	found := roomLegs{timelines: session.Read(legs)}
	if found.used = stretch(found.timelines, math.MaxInt64, time.Time{}); more {
		found.lacks = hintLarge
	}
	return found, err
}

// latestMeeting finds the legs of the latest meeting and of its margin. Legs come in the order of their beginning, so each further page asks only for
// those that reach into the meeting as far as it is known. They may show that it began earlier.
func (r reading) latestMeeting(ctx context.Context, q session.Query) (found roomLegs, _ error) {
	var all []session.Part
	for range maxPages {
		legs, more, err := r.find(ctx, q, session.MaxLegs)
		if err != nil {
			return found, err
		}
		all = append(all, legs...)
		found.timelines = session.Read(all)
		found.used = stretch(found.timelines, meetingGap, time.Time{})
		from := withMargin(found.used).From
		if len(legs) == 0 || !more && !from.Before(q.From) {
			return found, nil
		}
		q.After, q.From = positionOf(&legs[len(legs)-1]), from
	}
	found.lacks = hintLarge
	return found, nil
}

// meetingAt finds the legs of the meeting that goes on at a moment, or else of the last one before it. It finds the meeting's beginning among those who
// had joined by then, and follows it to its end.
func (r reading) meetingAt(ctx context.Context, q session.Query, at time.Time) (roomLegs, error) {
	q.To = at.Add(time.Millisecond)
	found, err := r.latestMeeting(ctx, q)
	if err != nil || len(found.timelines) == 0 {
		return found, err
	}
	// The window keeps the end of a long meeting, and has to include the moment.
	latest := at.Add(maxSpan / 2)
	if end := found.used.From.Add(maxSpan); end.After(latest) {
		latest = end
	}
	for range maxPages {
		if q.Period = found.used; q.To.After(latest) {
			q.To = latest
		}
		around, err := r.legsAround(ctx, q)
		if err != nil {
			return found, err
		}
		found.timelines, found.used.To = around.timelines, q.To
		end := stretch(around.timelines, meetingGap, at).To
		switch {
		case around.lacks != "":
			found.lacks = around.lacks
			return found, nil
		case !end.After(q.To):
			return found, nil
		case q.To.Equal(latest):
			found.lacks = hintLong
			return found, nil
		}
		found.used.To = end
	}
	found.used.To, found.lacks = q.To, hintLarge
	return found, nil
}
