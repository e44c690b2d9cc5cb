package sqldb

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
)

// This file sums up legs in slices of time. SQLite can write between two slices, and other queries for timelines get a turn between two rounds.

// The limits of a sum.
const (
	minSlice       = 10 * time.Minute
	maxSlices      = 1000
	slicesPerRound = 50
	// Clients choose the names of groups. The legs of further groups are summed up in one without names.
	MaxGroups = 10_000
	// maxStaleLegs keeps an answer near AnswerBytes.
	maxStaleLegs = 5000
)

// groupSum is a part of a Group whose legs ended alike. Its names are still as they are stored.
type groupSum struct {
	key, tail   string
	first, last int64 // range of the slice
	oldest      int64 // least until
	legs        int64
	totals      session.Totals
}

// detailsTail reads the reason and Limited from the end of the column details. The engines have no JSON functions in common.
var detailsTail = regexp.MustCompile(`,"(\w*)"(?:,(true|false))?\]$`)

// typical returns a leg with the failures that each leg of the sum had.
func (g *groupSum) typical() *session.Leg {
	l := &session.Leg{Reason: session.Left, Totals: g.totals}
	if m := detailsTail.FindStringSubmatch(g.tail); m != nil {
		l.Reason, l.Limited = session.Reason(m[1]), m[2] == "true"
	}
	return l
}

func (sc Scope) sumLegs(ctx context.Context, p session.Period, staleBefore time.Time, out *session.Response) error {
	var first, last int64
	if err := sc.Do(ctx, KindReadTimelines, "", func(s *Session) error {
		s.beginnings(p, &first, &last)
		return nil
	}); err != nil {
		return err
	}
	var groups []session.Group
	var stale [][2]int64 // slices that have stale legs
	index := map[string]int{}
	for width := max(minSlice.Milliseconds(), (last-first)/maxSlices); first <= last; first += width * slicesPerRound {
		var sums []groupSum
		if err := sc.Do(ctx, KindReadTimelines, "", func(s *Session) error {
			sums = nil // an earlier attempt may have left results
			for from := first; from <= min(last, first+width*slicesPerRound-1); from += width {
				s.sumSlice(&sums, from, min(from+width-1, last))
			}
			return nil
		}); err != nil {
			return err
		}
		for _, sum := range sums {
			if _, known := index[sum.key]; !known && len(groups) >= MaxGroups {
				sum.key = Encode(groupTexts(new(session.Leg)))
			}
			if _, known := index[sum.key]; !known {
				var l session.Leg
				decodeTexts(sum.key, groupTexts(&l))
				index[sum.key] = len(groups)
				groups = append(groups, session.Group{Region: l.Region, Network: l.Client.Network, SDK: l.Client.SDK, Version: l.Client.Version})
			}
			g := &groups[index[sum.key]]
			g.Legs += sum.legs
			g.Totals.Add(sum.totals)
			leg := sum.typical()
			g.Failures.Add(leg.Failures(), sum.legs)
			if leg.Reason == "" && sum.oldest < Millis(staleBefore) {
				stale = append(stale, [2]int64{sum.first, sum.last})
			}
		}
	}
	slices.SortFunc(groups, func(a, b session.Group) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Network, b.Network), cmp.Compare(a.SDK, b.SDK), cmp.Compare(a.Version, b.Version))
	})
	out.Groups = groups
	return sc.addStaleLegs(ctx, slices.Compact(stale), staleBefore, out)
}

// addStaleLegs appends the open legs that began in some slices, and were last updated before a time.
func (sc Scope) addStaleLegs(ctx context.Context, began [][2]int64, before time.Time, out *session.Response) error {
	for i := 0; i < len(began) && len(out.Parts) < maxStaleLegs; i++ {
		var legs []session.Part
		if err := sc.Do(ctx, KindReadTimelines, "", func(s *Session) error {
			legs = nil // an earlier attempt may have left results
			w := Where{}.And(`project = ? AND began >= ? AND began <= ? AND until < ?`, s.ProjectColumn(), began[i][0], began[i][1], Millis(before))
			w = w.And(`(details LIKE '%,""]' OR details LIKE '%,"",false]' OR details LIKE '%,"",true]')`)
			s.legs(&legs, w, `began`, maxStaleLegs-len(out.Parts))
			return nil
		}); err != nil {
			return err
		}
		out.Parts = append(out.Parts, legs...)
	}
	return nil
}

// beginnings finds when the first and the last leg of a period began. Without any, last is less than first.
func (s *Session) beginnings(p session.Period, first, last *int64) {
	to := int64(math.MaxInt64)
	if !p.To.IsZero() {
		to = millisUp(p.To)
	}
	const during = `(began) FROM session_legs WHERE project = ? AND began >= ? AND began < ?)`
	s.Each(`SELECT coalesce((SELECT min`+during+`, 0), coalesce((SELECT max`+during+`, -1)`,
		[]any{s.ProjectColumn(), millisUp(p.From), to, s.ProjectColumn(), millisUp(p.From), to}, []any{first, last}, func() error { return nil })
}

// sumSlice appends the sums of the legs that began from first to last. The tail has a part of the node's name, so it is left out for the usual end.
func (s *Session) sumSlice(sums *[]groupSum, first, last int64) {
	g := groupSum{first: first, last: last}
	t := &g.totals
	s.Each(`SELECT group_key,
		CASE WHEN details LIKE '%"left",false]' THEN '' WHEN length(details) > 25 THEN substr(details, length(details) - 24) ELSE details END,
		COUNT(*), CAST(SUM(measured_ms) AS BIGINT), CAST(SUM(bad_ms) AS BIGINT), CAST(SUM(outage_ms) AS BIGINT), SUM(score), MIN(until)
		FROM session_legs WHERE project = ? AND began >= ? AND began <= ? GROUP BY 1, 2, (measured_ms = 0 AND outage_ms > 0)`,
		[]any{s.ProjectColumn(), first, last}, []any{&g.key, &g.tail, &g.legs, &t.MeasuredMs, &t.BadMs, &t.OutageMs, &t.Score, &g.oldest}, func() error {
			*sums = append(*sums, g)
			return nil
		})
}
