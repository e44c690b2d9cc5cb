package sqldb

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// This file writes and deletes the timelines of sessions. Each transaction is short, because in SQLite every other writer waits for it.

// The limits of writes and deletions.
const (
	TimelineRows  = 2 * RowsPerTransaction // A transaction changes about so many legs and blocks.
	LegsPerDelete = TimelineRows / 4
	// A leg that lasts longer than LongLeg is in an index by its end. So a query for a period need not read the legs that began long before.
	LongLeg = 2 * time.Hour
	// maxKeyBytes keeps an entry of an index below the limit of PostgreSQL. No valid name is that long.
	maxKeyBytes = 1024
)

// Timelines executes a request for the timelines of sessions.
func (sc Scope) Timelines(ctx context.Context, r *session.Request) (*session.Response, error) {
	before := r.Expire
	if r.Delete {
		if sc.Project == mesh.DefaultProject {
			return nil, ErrDeleteDefault
		}
		before = Forever
	}
	out := new(session.Response)
	err := sc.writeParts(ctx, r.Write)
	if err == nil && r.Find != nil {
		err = sc.findParts(ctx, r.Find, out)
	}
	if err == nil && r.Sum != nil {
		err = sc.sumLegs(ctx, *r.Sum, r.StaleBefore, out)
	}
	if err == nil && !before.IsZero() {
		var more bool
		if more, err = sc.ExpireTimelines(ctx, before); more {
			out.More = true
		}
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// writeParts sorts the parts, so that two transactions lock their rows in the same order. The copies of a leg go into separate transactions,
// because PostgreSQL lets a statement change a row only once.
func (sc Scope) writeParts(ctx context.Context, parts []session.Part) error {
	byKey := func(a, b session.Part) int {
		return cmp.Or(bytes.Compare(key(a.Session), key(b.Session)), cmp.Compare(Millis(a.Began), Millis(b.Began)))
	}
	for parts = slices.SortedFunc(slices.Values(parts), byKey); len(parts) > 0; {
		var legs, blocks [][]any
		for i := 0; i < len(parts) && len(legs)+len(blocks) < TimelineRows && (i == 0 || byKey(parts[i-1], parts[i]) != 0); i++ {
			legs, blocks = append(legs, LegRow(&parts[i].Leg)), append(blocks, blockRows(&parts[i])...)
		}
		if err := sc.Do(ctx, KindWriteTimelines, "", func(s *Session) error {
			s.Insert(`INSERT INTO session_legs (`+LegColumns+`, long_until, project) VALUES %s ON CONFLICT (session, began) DO UPDATE SET
				details = excluded.details, revision = excluded.revision, until = excluded.until, long_until = excluded.long_until,
				measured_ms = excluded.measured_ms, bad_ms = excluded.bad_ms, outage_ms = excluded.outage_ms, score = excluded.score
				WHERE excluded.revision > session_legs.revision`, legs)
			s.Insert(`INSERT INTO session_blocks (session, began, from_ms, data) VALUES %s ON CONFLICT (session, began, from_ms) DO UPDATE SET
				data = excluded.data WHERE length(excluded.data) > length(session_blocks.data)`, blocks)
			return nil
		}); err != nil {
			return err
		}
		parts = parts[len(legs):]
	}
	return nil
}

// LegColumns has the order of LegRow and of Session.legs.
const LegColumns = `session, began, room, identity, user_id, call_id, group_key, details, revision, until, measured_ms, bad_ms, outage_ms, score`

// groupTexts and detailTexts return the fields of a leg that share a column.
func groupTexts(l *session.Leg) []any {
	return []any{&l.Region, &l.Client.Network, &l.Client.SDK, &l.Client.Version}
}

// detailTexts ends with the two that detailsTail reads. A row of an earlier release lacks the last.
func detailTexts(l *session.Leg) []any {
	return []any{&l.Name, &l.Kind, &l.Client.OS, &l.Client.Browser, &l.Node, &l.Reason, &l.Limited}
}

// LegRow returns values that both engines accept, whatever the leg has.
func LegRow(l *session.Leg) []any {
	var user, call, longUntil any
	project := l.Room.Project()
	if l.User != "" {
		user = key(project.Qualify(l.User))
	}
	if l.Call != "" {
		call = key(project.Qualify(l.Call))
	}
	if l.Until.Sub(l.Began) > LongLeg {
		longUntil = Millis(l.Until.Truncate(time.Hour).Add(time.Hour))
	}
	t := l.Totals
	if math.IsNaN(t.Score) || math.IsInf(t.Score, 0) {
		t.Score = 0
	}
	return []any{
		key(l.Session), Millis(l.Began), key(l.Room), key(project.Qualify(string(l.Identity))), user, call, Encode(groupTexts(l)),
		Encode(detailTexts(l)), l.Revision, Millis(l.Until), t.MeasuredMs, t.BadMs, t.OutageMs, t.Score, longUntil, string(project),
	}
}

// blockRows returns the longest copy of each block that is not empty.
func blockRows(p *session.Part) (rows [][]any) {
	blocks := slices.SortedFunc(slices.Values(p.Blocks), func(a, b session.Block) int {
		return cmp.Or(cmp.Compare(Millis(a.From), Millis(b.From)), cmp.Compare(len(b.Data), len(a.Data)))
	})
	for _, b := range slices.CompactFunc(blocks, func(a, b session.Block) bool { return Millis(a.From) == Millis(b.From) }) {
		if len(b.Data) > 0 {
			rows = append(rows, []any{key(p.Session), Millis(p.Began), Millis(b.From), b.Data})
		}
	}
	return rows
}

// key returns a name as it is stored.
func key[T ~string](name T) []byte { return []byte(name[:min(len(name), maxKeyBytes)]) }

// ExpireTimelines is one transaction of Session.expireTimelines.
func (sc Scope) ExpireTimelines(ctx context.Context, before time.Time) (bool, error) {
	var more bool
	if err := sc.Do(ctx, KindWriteTimelines, "", func(s *Session) (err error) {
		more, err = s.expireTimelines(before)
		return err
	}); err != nil {
		return false, err
	}
	return more, nil
}

// expireTimelines takes the first legs that ended before a time, and those that began before them and have lasted longer. It deletes some of their
// blocks that ended before that time, and the former legs when no such block is left.
func (s *Session) expireTimelines(before time.Time) (more bool, err error) {
	var legs []session.Part
	began := Millis(before) - 1
	s.legs(&legs, Where{}.And(`project = ? AND began <= ? AND until < ?`, s.ProjectColumn(), began, Millis(before)), `began`, LegsPerDelete)
	if err := s.Send(); err != nil {
		return false, err
	}
	if more = len(legs) == LegsPerDelete; more {
		began = Millis(legs[len(legs)-1].Began)
	}
	var blocks int
	s.Count(&blocks, `DELETE FROM session_blocks WHERE (session, began, from_ms) IN (SELECT b.session, b.began, b.from_ms
		FROM session_legs CROSS JOIN session_blocks b WHERE project = ? AND session_legs.began <= ?
		AND b.session = session_legs.session AND b.began = session_legs.began AND b.from_ms < ? LIMIT ?)`,
		s.ProjectColumn(), began, Millis(before.Add(-session.BlockSpan)), TimelineRows)
	if err := s.Send(); err != nil || blocks == TimelineRows {
		return true, err
	}
	s.deleteLegs(legs, nil, nil)
	return more, nil
}

// EraseLegs queues the query for some legs of a person, so that it shares the caller's next round trip. After that, erase deletes them, adds to two
// counts, and reports whether there were any.
func (s *Session) EraseLegs(person string) (erase func(legCount, blockCount *int) bool) {
	var legs []session.Part
	s.askForLegs(&legs, &session.Query{Person: person, Limit: LegsPerDelete})
	return func(legCount, blockCount *int) bool {
		legs = inOrder(legs)
		s.deleteLegs(legs[:legsWithin(legs, session.Period{}, TimelineRows)], legCount, blockCount)
		return len(legs) > 0
	}
}

func (s *Session) deleteLegs(legs []session.Part, legCount, blockCount *int) {
	for i := range legs {
		id := []any{key(legs[i].Session), Millis(legs[i].Began)}
		s.Count(legCount, `DELETE FROM session_legs WHERE session = ? AND began = ?`, id...)
		s.Count(blockCount, `DELETE FROM session_blocks WHERE session = ? AND began = ?`, id...)
	}
}
