package sqldb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// This file finds the timelines of sessions. Each statement reads a short range of one index, because in SQLite the writer waits for it.

// The limits of an answer.
const (
	// An answer ends before the leg that passes one of these. Its first leg may have up to MaxLegBytes, which last for about two months.
	answerBlocks = 5000
	AnswerBytes  = 4 << 20
	MaxLegBytes  = 16 << 20

	blockFrameBytes = 50 // of JSON around the data of a block
)

// ErrLegTooLarge means that a leg exceeds MaxLegBytes.
var ErrLegTooLarge = errors.New("a session has more samples in that period than one answer can carry: ask for a shorter period")

func (sc Scope) findParts(ctx context.Context, q *session.Query, out *session.Response) error {
	if q.Limit < 1 || q.Limit > session.MaxLegs || len(q.Sessions) > session.MaxLegs {
		return fmt.Errorf("a query for timelines takes a limit of 1 to %d, and at most as many sessions", session.MaxLegs)
	}
	if q.Room != "" && q.Room.Project() != sc.Project {
		return nil
	}
	return sc.Do(ctx, KindReadTimelines, "", func(s *Session) (err error) {
		var legs []session.Part
		s.askForLegs(&legs, q)
		if err := s.Send(); err != nil {
			return err
		}
		legs = inOrder(legs)
		n := min(len(legs), q.Limit)
		if q.Blocks {
			n, err = s.addBlocks(legs[:legsWithin(legs[:n], q.Period, answerBlocks)], q.Period)
		}
		out.Parts, out.More = legs[:n], n < len(legs)
		return err
	})
}

// inOrder sorts the results of askForLegs, and drops the legs that a second statement has found again.
func inOrder(legs []session.Part) []session.Part {
	order := func(a, b session.Part) int {
		return cmp.Or(b.Began.Compare(a.Began), cmp.Compare(b.Session, a.Session))
	}
	slices.SortFunc(legs, order)
	return slices.CompactFunc(legs, func(a, b session.Part) bool { return order(a, b) == 0 })
}

// askForLegs adds the statements of a query. The filter that is likely to match the fewest legs chooses the index. The other filters have an
// expression in place of their column, which keeps both engines from choosing another.
func (s *Session) askForLegs(legs *[]session.Part, q *session.Query) {
	const bySession, byCall, byPerson, byRoom = 0, 1, 2, 3
	first := slices.Index([]bool{len(q.Sessions) > 0, q.Call != "", q.Person != "", q.Room != ""}, true)
	column := func(name string, indexed bool) string {
		if indexed {
			return name
		}
		return `coalesce(` + name + `, NULL)`
	}
	began := column(`began`, first != bySession)
	w := during(q, began)
	if first <= bySession { // The other filters are qualified names.
		w = w.And(column(`project`, first != bySession)+` = ?`, s.ProjectColumn())
	}
	if len(q.Sessions) > 0 {
		ids := make([]any, len(q.Sessions))
		for i, id := range q.Sessions {
			ids[i] = []byte(id)
		}
		w = w.And(`session IN `+List(len(ids)), ids...)
	}
	if q.Call != "" {
		w = w.And(column(`call_id`, first == byCall)+` = ?`, []byte(s.Stored(q.Call)))
	}
	inRoom := func(w Where, indexed bool) Where {
		if q.Room == "" {
			return w
		}
		return w.And(column(`room`, indexed)+` = ?`, []byte(q.Room))
	}
	ask := func(w Where, began string) { s.legs(legs, w, began+` DESC, session DESC`, q.Limit+1) }
	switch {
	case q.Person != "":
		w = inRoom(w, false)
		identity, device := column(`identity`, first == byPerson), s.Stored(mesh.DevicePrefix(q.Person))
		ask(w.And(column(`user_id`, first == byPerson)+` = ?`, []byte(s.Stored(q.Person))), began)
		ask(w.And(identity+` = ?`, []byte(s.Stored(q.Person))), began)
		// In the room of a call, such an identity belongs to the user even if its token names none. No UTF-8 has the byte 0xff.
		w = w.And(identity+` >= ? AND `+identity+` < ?`, []byte(device), []byte(device+"\xff"))
		ask(w.And(`coalesce(user_id, NULL) IS NULL AND coalesce(call_id, NULL) IS NOT NULL`), column(`began`, false))
	case first == bySession || first == byCall || q.From.IsZero():
		ask(inRoom(w, first == byRoom), began)
	default: // A room may have most legs of the mesh.
		earliest := Millis(q.From.Add(-LongLeg))
		ask(inRoom(w, true).And(`began >= ?`, earliest), began)
		began = column(`began`, false)
		ask(inRoom(during(q, began), false).And(`project = ? AND long_until >= ? AND `+began+` < ?`, s.ProjectColumn(), Millis(q.From), earliest), began)
	}
}

// during returns the condition for the period and the position of a query.
func during(q *session.Query, began string) (w Where) {
	before := int64(math.MaxInt64)
	if !q.To.IsZero() {
		before = millisUp(q.To)
	}
	if q.After != nil {
		before = min(before, Millis(q.After.Began)+1)
		w = w.And(`(coalesce(began, NULL) < ? OR coalesce(session, NULL) < ?)`, Millis(q.After.Began), []byte(q.After.Session))
	}
	if !q.From.IsZero() {
		w = w.And(`until >= ?`, millisUp(q.From))
	}
	if before < math.MaxInt64 {
		w = w.And(began+` < ?`, before)
	}
	return w
}

// millisUp returns the first whole millisecond that is not before a time.
func millisUp(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }

// legs adds a query whose legs are appended to a list.
func (s *Session) legs(all *[]session.Part, w Where, order string, limit int) {
	var (
		l                              session.Leg
		id, room, identity, user, call []byte
		group, details                 string
		began, until                   int64
	)
	t := &l.Totals
	into := []any{&id, &began, &room, &identity, &user, &call, &group, &details, &l.Revision, &until, &t.MeasuredMs, &t.BadMs, &t.OutageMs, &t.Score}
	query := `SELECT ` + LegColumns + ` FROM session_legs WHERE ` + w.Text() + ` ORDER BY ` + order + ` LIMIT ?`
	s.Each(query, w.With(limit), into, func() error {
		p := session.Part{Leg: l}
		p.Session, p.Room, p.Identity = mesh.ParticipantID(id), mesh.RoomName(room), mesh.Identity(s.Plain(string(identity)))
		p.User, p.Call = s.Plain(string(user)), s.Plain(string(call))
		p.Began, p.Until = TimeOf(began), TimeOf(until)
		decodeTexts(group, groupTexts(&p.Leg))
		decodeTexts(details, detailTexts(&p.Leg))
		*all = append(*all, p)
		return nil
	})
}

// decodeTexts reads a list of JSON. It leaves out what somebody has damaged, so that such a row can still be found, erased and expired.
func decodeTexts(text string, into []any) { _ = json.Unmarshal([]byte(text), &into) }

// legsWithin returns how many of the first legs cannot have more than so many blocks in a period. That is at least one, if there are any.
func legsWithin(legs []session.Part, p session.Period, blocks int) int {
	for i := range legs {
		from, to := legs[i].Began, legs[i].Until
		if from.Before(p.From) {
			from = p.From
		}
		if !p.To.IsZero() && p.To.Before(to) {
			to = p.To
		}
		if blocks -= int(to.Sub(from)/session.BlockSpan) + 2; blocks < 0 {
			return max(i, 1)
		}
	}
	return len(legs)
}

// addBlocks gives legs their blocks in a period, and returns how many of the legs fit into one answer.
func (s *Session) addBlocks(legs []session.Part, p session.Period) (fit int, _ error) {
	from, to := int64(math.MinInt64), int64(math.MaxInt64)
	if !p.From.IsZero() {
		from = Millis(p.From.Add(-session.BlockSpan))
	}
	if !p.To.IsZero() {
		to = millisUp(p.To)
	}
	var at int64
	var data []byte
	fit, size := len(legs), 0
	for i := range legs {
		s.Each(`SELECT from_ms, data FROM session_blocks WHERE session = ? AND began = ? AND from_ms > ? AND from_ms < ? ORDER BY from_ms`,
			[]any{key(legs[i].Session), Millis(legs[i].Began), from, to}, []any{&at, &data}, func() error {
				switch size += len(data) + blockFrameBytes; {
				case i == 0 && size > MaxLegBytes:
					return ErrLegTooLarge
				case i > 0 && size > AnswerBytes:
					fit = min(fit, i)
				default:
					legs[i].Blocks = append(legs[i].Blocks, session.Block{From: TimeOf(at), Data: slices.Clone(data)})
				}
				return nil
			})
	}
	err := s.Send()
	return fit, err
}
