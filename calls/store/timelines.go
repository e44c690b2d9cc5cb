package store

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
)

// This file writes and deletes the timelines of sessions. Each transaction is short, because in SQLite every other writer waits for it.

const (
	timelineRows  = 2 * rowsPerTransaction // A transaction changes about so many legs and blocks.
	legsPerDelete = timelineRows / 4
	// A leg that lasts longer than longLeg is in an index by its end. So a query for a period need not read the legs that began long before.
	longLeg = 2 * time.Hour
	// maxKeyBytes keeps an entry of an index below the limit of PostgreSQL. No valid name is that long.
	maxKeyBytes = 1024
)

// timelines executes a request for the timelines of sessions.
func (sc scope) timelines(ctx context.Context, r *timeline.Request) (*timeline.Response, error) {
	before := r.Expire
	if r.Delete {
		if sc.project == mesh.DefaultProject {
			return nil, errDeleteDefault
		}
		before = forever
	}
	out := new(timeline.Response)
	err := sc.writeParts(ctx, r.Write)
	if err == nil && r.Find != nil {
		err = sc.findParts(ctx, r.Find, out)
	}
	if err == nil && r.Sum != nil {
		err = sc.sumLegs(ctx, *r.Sum, r.StaleBefore, out)
	}
	if err == nil && !before.IsZero() {
		var more bool
		if more, err = sc.expireTimelines(ctx, before); more {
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
func (sc scope) writeParts(ctx context.Context, parts []timeline.Part) error {
	byKey := func(a, b timeline.Part) int {
		return cmp.Or(bytes.Compare(key(a.Session), key(b.Session)), cmp.Compare(millis(a.Began), millis(b.Began)))
	}
	for parts = slices.SortedFunc(slices.Values(parts), byKey); len(parts) > 0; {
		var legs, blocks [][]any
		for i := 0; i < len(parts) && len(legs)+len(blocks) < timelineRows && (i == 0 || byKey(parts[i-1], parts[i]) != 0); i++ {
			legs, blocks = append(legs, legRow(&parts[i].Leg)), append(blocks, blockRows(&parts[i])...)
		}
		if err := sc.do(ctx, kindWriteTimelines, "", func(s *session) error {
			s.insert(`INSERT INTO session_legs (`+legColumns+`, long_until, project) VALUES %s ON CONFLICT (session, began) DO UPDATE SET
				details = excluded.details, revision = excluded.revision, until = excluded.until, long_until = excluded.long_until,
				measured_ms = excluded.measured_ms, bad_ms = excluded.bad_ms, outage_ms = excluded.outage_ms, score = excluded.score
				WHERE excluded.revision > session_legs.revision`, legs)
			s.insert(`INSERT INTO session_blocks (session, began, from_ms, data) VALUES %s ON CONFLICT (session, began, from_ms) DO UPDATE SET
				data = excluded.data WHERE length(excluded.data) > length(session_blocks.data)`, blocks)
			return nil
		}); err != nil {
			return err
		}
		parts = parts[len(legs):]
	}
	return nil
}

// legColumns has the order of legRow and of session.legs.
const legColumns = `session, began, room, identity, user_id, call_id, group_key, details, revision, until, measured_ms, bad_ms, outage_ms, score`

// groupTexts and detailTexts return the fields of a leg that share a column.
func groupTexts(l *timeline.Leg) []any {
	return []any{&l.Region, &l.Client.Network, &l.Client.SDK, &l.Client.Version}
}

// detailTexts ends with the two that detailsTail reads. A row of an earlier release lacks the last.
func detailTexts(l *timeline.Leg) []any {
	return []any{&l.Name, &l.Kind, &l.Client.OS, &l.Client.Browser, &l.Node, &l.Reason, &l.Limited}
}

// legRow returns values that both engines accept, whatever the leg has.
func legRow(l *timeline.Leg) []any {
	var user, call, longUntil any
	project := l.Room.Project()
	if l.User != "" {
		user = key(project.Qualify(l.User))
	}
	if l.Call != "" {
		call = key(project.Qualify(l.Call))
	}
	if l.Until.Sub(l.Began) > longLeg {
		longUntil = millis(l.Until.Truncate(time.Hour).Add(time.Hour))
	}
	t := l.Totals
	if math.IsNaN(t.Score) || math.IsInf(t.Score, 0) {
		t.Score = 0
	}
	return []any{
		key(l.Session), millis(l.Began), key(l.Room), key(project.Qualify(string(l.Identity))), user, call, encode(groupTexts(l)),
		encode(detailTexts(l)), l.Revision, millis(l.Until), t.MeasuredMs, t.BadMs, t.OutageMs, t.Score, longUntil, string(project),
	}
}

// blockRows returns the longest copy of each block that is not empty.
func blockRows(p *timeline.Part) (rows [][]any) {
	blocks := slices.SortedFunc(slices.Values(p.Blocks), func(a, b timeline.Block) int {
		return cmp.Or(cmp.Compare(millis(a.From), millis(b.From)), cmp.Compare(len(b.Data), len(a.Data)))
	})
	for _, b := range slices.CompactFunc(blocks, func(a, b timeline.Block) bool { return millis(a.From) == millis(b.From) }) {
		if len(b.Data) > 0 {
			rows = append(rows, []any{key(p.Session), millis(p.Began), millis(b.From), b.Data})
		}
	}
	return rows
}

// key returns a name as it is stored.
func key[T ~string](name T) []byte { return []byte(name[:min(len(name), maxKeyBytes)]) }

// expireTimelines is one transaction of session.expireTimelines.
func (sc scope) expireTimelines(ctx context.Context, before time.Time) (bool, error) {
	var more bool
	if err := sc.do(ctx, kindWriteTimelines, "", func(s *session) (err error) {
		more, err = s.expireTimelines(before)
		return err
	}); err != nil {
		return false, err
	}
	return more, nil
}

// expireTimelines takes the first legs that ended before a time, and those that began before them and have lasted longer. It deletes some of their
// blocks that ended before that time, and the former legs when no such block is left.
func (s *session) expireTimelines(before time.Time) (more bool, err error) {
	var legs []timeline.Part
	began := millis(before) - 1
	s.legs(&legs, where{}.and(`project = ? AND began <= ? AND until < ?`, s.projectColumn(), began, millis(before)), `began`, legsPerDelete)
	if err := s.send(); err != nil {
		return false, err
	}
	if more = len(legs) == legsPerDelete; more {
		began = millis(legs[len(legs)-1].Began)
	}
	var blocks int
	s.count(&blocks, `DELETE FROM session_blocks WHERE (session, began, from_ms) IN (SELECT b.session, b.began, b.from_ms
		FROM session_legs CROSS JOIN session_blocks b WHERE project = ? AND session_legs.began <= ?
		AND b.session = session_legs.session AND b.began = session_legs.began AND b.from_ms < ? LIMIT ?)`,
		s.projectColumn(), began, millis(before.Add(-timeline.BlockSpan)), timelineRows)
	if err := s.send(); err != nil || blocks == timelineRows {
		return true, err
	}
	s.deleteLegs(legs, new(Erased))
	return more, nil
}

func (s *session) deleteLegs(legs []timeline.Part, count *Erased) {
	for i := range legs {
		id := []any{key(legs[i].Session), millis(legs[i].Began)}
		s.count(&count.Timelines, `DELETE FROM session_legs WHERE session = ? AND began = ?`, id...)
		s.count(&count.TimelineBlocks, `DELETE FROM session_blocks WHERE session = ? AND began = ?`, id...)
	}
}
