package report

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// The number of sessions on a page.
const (
	DefaultLimit = 50
	MaxLimit     = 200
)

const (
	// spareLegs are read beyond the limit of a page, so that one round fills it although some sessions have moved.
	spareLegs = 50
	// maxRounds ends a page early where sessions have very many legs, or few pass the filter.
	maxRounds = 4
)

// List returns up to q.Limit sessions that have a leg which q finds and pass the filter, each with all its legs. The limit is 1 to MaxLimit.
//
// A session has the place of its earliest leg in the period. That place stays when the session moves, so it is on exactly one page. A page
// that has a next one may be short, or empty.
func (r *Reader) List(ctx context.Context, project mesh.Project, q session.Query, filter Filter) (*List, error) {
	in := reading{r, project}
	list := &List{Sessions: []Summary{}}
	perRound := q.Limit + spareLegs
	if filter != (Filter{}) {
		perRound = session.MaxLegs
	}
	for range maxRounds {
		legs, more, err := in.find(ctx, q, perRound)
		if err != nil {
			return nil, err
		}
		whole, err := in.timelinesOf(ctx, legs)
		if err != nil {
			return nil, err
		}
		for i := range legs {
			if len(list.Sessions) == q.Limit {
				return list, nil
			}
			leg := &legs[i]
			earlier := func(s session.Stay) bool { return s.Began.Before(leg.Began) && q.Overlaps(s.Began, s.Until) }
			if t, found := whole[leg.Session]; found && !slices.ContainsFunc(t.Stays, earlier) {
				if s := summarize(t); filter.Keeps(&s) {
					list.Sessions = append(list.Sessions, s)
				}
			}
			q.After, list.Next = positionOf(leg), fmt.Sprintf("%d.%s", leg.Began.UnixMilli(), leg.Session)
		}
		if !more {
			list.Next = ""
			break
		}
	}
	return list, nil
}

// timelinesOf returns the whole sessions to which some legs belong.
func (r reading) timelinesOf(ctx context.Context, legs []session.Part) (map[mesh.ParticipantID]session.Timeline, error) {
	ids := make([]mesh.ParticipantID, len(legs))
	for i := range legs {
		ids[i] = legs[i].Session
	}
	all, err := r.legsOf(ctx, ids)
	whole := map[mesh.ParticipantID]session.Timeline{}
	for _, t := range session.Read(all) {
		whole[t.Session] = t
	}
	return whole, err
}

var cursorForm = regexp.MustCompile(`^(\d{1,13})\.([[:graph:]]{1,64})$`)

// ParseCursor returns the position that List.Next stands for.
func ParseCursor(text string) (*session.Position, error) {
	m := cursorForm.FindStringSubmatch(text)
	if m == nil {
		return nil, errors.New("not the cursor of a page")
	}
	ms, err := strconv.ParseInt(m[1], 10, 64)
	return &session.Position{Began: time.UnixMilli(ms).UTC(), Session: mesh.ParticipantID(m[2])}, err
}
