package store

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	timeline "github.com/meridian-sfu/meridian/internal/session"
)

// This file sums up legs in slices of time. SQLite can write between two slices, and other queries for timelines get a turn between two rounds.

const (
	minSlice       = 10 * time.Minute
	maxSlices      = 1000
	slicesPerRound = 50
	// Clients choose the names of groups. The legs of further groups are summed up in one without names.
	maxGroups = 10_000
)

// groupSum is a Group whose names are still as they are stored.
type groupSum struct {
	key          string
	legs         int64
	withoutMedia int64
	totals       timeline.Totals
}

func (sc scope) sumLegs(ctx context.Context, p timeline.Period) ([]timeline.Group, error) {
	var first, last int64
	if err := sc.do(ctx, kindReadTimelines, "", func(s *session) error {
		s.beginnings(p, &first, &last)
		return nil
	}); err != nil {
		return nil, err
	}
	var groups []timeline.Group
	index := map[string]int{}
	for width := max(minSlice.Milliseconds(), (last-first)/maxSlices); first <= last; first += width * slicesPerRound {
		var sums []groupSum
		if err := sc.do(ctx, kindReadTimelines, "", func(s *session) error {
			sums = nil // an earlier attempt may have left results
			for from := first; from <= min(last, first+width*slicesPerRound-1); from += width {
				s.sumSlice(&sums, from, min(from+width-1, last))
			}
			return nil
		}); err != nil {
			return nil, err
		}
		for _, sum := range sums {
			if _, known := index[sum.key]; !known && len(groups) >= maxGroups {
				sum.key = encode(groupTexts(new(timeline.Leg)))
			}
			if _, known := index[sum.key]; !known {
				var l timeline.Leg
				decodeTexts(sum.key, groupTexts(&l))
				index[sum.key] = len(groups)
				groups = append(groups, timeline.Group{Region: l.Region, Network: l.Client.Network, SDK: l.Client.SDK, Version: l.Client.Version})
			}
			g := &groups[index[sum.key]]
			g.Legs += sum.legs
			g.WithoutMedia += sum.withoutMedia
			g.Totals.Add(sum.totals)
		}
	}
	slices.SortFunc(groups, func(a, b timeline.Group) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Network, b.Network), cmp.Compare(a.SDK, b.SDK), cmp.Compare(a.Version, b.Version))
	})
	return groups, nil
}

// beginnings finds when the first and the last leg of a period began. Without any, last is less than first.
func (s *session) beginnings(p timeline.Period, first, last *int64) {
	to := int64(math.MaxInt64)
	if !p.To.IsZero() {
		to = millisUp(p.To)
	}
	const during = `(began) FROM session_legs WHERE project = ? AND began >= ? AND began < ?)`
	s.each(`SELECT coalesce((SELECT min`+during+`, 0), coalesce((SELECT max`+during+`, -1)`,
		[]any{s.projectColumn(), millisUp(p.From), to, s.projectColumn(), millisUp(p.From), to}, []any{first, last}, func() error { return nil })
}

// sumSlice appends the sums of the legs that began from first to last. A refused one has no length, and unlike one that has only just
// begun, it has a second event.
func (s *session) sumSlice(sums *[]groupSum, first, last int64) {
	var g groupSum
	t := &g.totals
	s.each(`SELECT group_key, COUNT(*), CAST(SUM(measured_ms) AS BIGINT), CAST(SUM(bad_ms) AS BIGINT), CAST(SUM(outage_ms) AS BIGINT), SUM(score),
		COUNT(CASE WHEN measured_ms = 0 AND (outage_ms > 0 OR until = began AND revision > 2) THEN 1 END)
		FROM session_legs WHERE project = ? AND began >= ? AND began <= ? GROUP BY group_key`,
		[]any{s.projectColumn(), first, last}, []any{&g.key, &g.legs, &t.MeasuredMs, &t.BadMs, &t.OutageMs, &t.Score, &g.withoutMedia}, func() error {
			*sums = append(*sums, g)
			return nil
		})
}
