package store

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
	timeline "github.com/meridian-sfu/meridian/internal/session"
)

// This file finds the timelines of sessions. Each statement reads a short range of one index, because in SQLite the writer waits for it.

const (
	// An answer ends before the leg that passes one of these. Its first leg may have up to maxLegBytes, which last for about two months.
	answerBlocks = 5000
	answerBytes  = 4 << 20
	maxLegBytes  = 16 << 20

	blockFrameBytes = 50 // of JSON around the data of a block
)

var errLegTooLarge = errors.New("a session has more samples in that period than one answer can carry: ask for a shorter period")

func (sc scope) findParts(ctx context.Context, q *timeline.Query, out *timeline.Response) error {
	if q.Limit < 1 || q.Limit > timeline.MaxLegs || len(q.Sessions) > timeline.MaxLegs {
		return fmt.Errorf("a query for timelines takes a limit of 1 to %d, and at most as many sessions", timeline.MaxLegs)
	}
	if q.Room != "" && q.Room.Project() != sc.project {
		return nil
	}
	return sc.do(ctx, kindReadTimelines, "", func(s *session) (err error) {
		var legs []timeline.Part
		s.askForLegs(&legs, q)
		if err := s.send(); err != nil {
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
func inOrder(legs []timeline.Part) []timeline.Part {
	order := func(a, b timeline.Part) int {
		return cmp.Or(b.Began.Compare(a.Began), cmp.Compare(b.Session, a.Session))
	}
	slices.SortFunc(legs, order)
	return slices.CompactFunc(legs, func(a, b timeline.Part) bool { return order(a, b) == 0 })
}

// askForLegs adds the statements of a query. The filter that is likely to match the fewest legs chooses the index. The other filters have an
// expression in place of their column, which keeps both engines from choosing another.
func (s *session) askForLegs(legs *[]timeline.Part, q *timeline.Query) {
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
		w = w.and(column(`project`, first != bySession)+` = ?`, s.projectColumn())
	}
	if len(q.Sessions) > 0 {
		ids := make([]any, len(q.Sessions))
		for i, id := range q.Sessions {
			ids[i] = []byte(id)
		}
		w = w.and(`session IN `+list(len(ids)), ids...)
	}
	if q.Call != "" {
		w = w.and(column(`call_id`, first == byCall)+` = ?`, []byte(s.stored(q.Call)))
	}
	inRoom := func(w where, indexed bool) where {
		if q.Room == "" {
			return w
		}
		return w.and(column(`room`, indexed)+` = ?`, []byte(q.Room))
	}
	ask := func(w where, began string) { s.legs(legs, w, began+` DESC, session DESC`, q.Limit+1) }
	switch {
	case q.Person != "":
		w = inRoom(w, false)
		identity, device := column(`identity`, first == byPerson), s.stored(mesh.DevicePrefix(q.Person))
		ask(w.and(column(`user_id`, first == byPerson)+` = ?`, []byte(s.stored(q.Person))), began)
		ask(w.and(identity+` = ?`, []byte(s.stored(q.Person))), began)
		// In the room of a call, such an identity belongs to the user even if its token names none. No UTF-8 has the byte 0xff.
		w = w.and(identity+` >= ? AND `+identity+` < ?`, []byte(device), []byte(device+"\xff"))
		ask(w.and(`coalesce(user_id, NULL) IS NULL AND coalesce(call_id, NULL) IS NOT NULL`), column(`began`, false))
	case first == bySession || first == byCall || q.From.IsZero():
		ask(inRoom(w, first == byRoom), began)
	default: // A room may have most legs of the mesh.
		earliest := millis(q.From.Add(-longLeg))
		ask(inRoom(w, true).and(`began >= ?`, earliest), began)
		began = column(`began`, false)
		ask(inRoom(during(q, began), false).and(`project = ? AND long_until >= ? AND `+began+` < ?`, s.projectColumn(), millis(q.From), earliest), began)
	}
}

// during returns the condition for the period and the position of a query.
func during(q *timeline.Query, began string) (w where) {
	before := int64(math.MaxInt64)
	if !q.To.IsZero() {
		before = millisUp(q.To)
	}
	if q.After != nil {
		before = min(before, millis(q.After.Began)+1)
		w = w.and(`(coalesce(began, NULL) < ? OR coalesce(session, NULL) < ?)`, millis(q.After.Began), []byte(q.After.Session))
	}
	if !q.From.IsZero() {
		w = w.and(`until >= ?`, millisUp(q.From))
	}
	if before < math.MaxInt64 {
		w = w.and(began+` < ?`, before)
	}
	return w
}

// millisUp returns the first whole millisecond that is not before a time.
func millisUp(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }

// legs adds a query whose legs are appended to a list.
func (s *session) legs(all *[]timeline.Part, w where, order string, limit int) {
	var (
		l                              timeline.Leg
		id, room, identity, user, call []byte
		group, details                 string
		began, until                   int64
	)
	t := &l.Totals
	into := []any{&id, &began, &room, &identity, &user, &call, &group, &details, &l.Revision, &until, &t.MeasuredMs, &t.BadMs, &t.OutageMs, &t.Score}
	query := `SELECT ` + legColumns + ` FROM session_legs WHERE ` + w.text() + ` ORDER BY ` + order + ` LIMIT ?`
	s.each(query, w.with(limit), into, func() error {
		p := timeline.Part{Leg: l}
		p.Session, p.Room, p.Identity = mesh.ParticipantID(id), mesh.RoomName(room), mesh.Identity(s.plain(string(identity)))
		p.User, p.Call = s.plain(string(user)), s.plain(string(call))
		p.Began, p.Until = timeOf(began), timeOf(until)
		decodeTexts(group, groupTexts(&p.Leg))
		decodeTexts(details, detailTexts(&p.Leg))
		*all = append(*all, p)
		return nil
	})
}

// decodeTexts reads a list of JSON. It leaves out what somebody has damaged, so that such a row can still be found, erased and expired.
func decodeTexts(text string, into []any) { _ = json.Unmarshal([]byte(text), &into) }

// legsWithin returns how many of the first legs cannot have more than so many blocks in a period. That is at least one, if there are any.
func legsWithin(legs []timeline.Part, p timeline.Period, blocks int) int {
	for i := range legs {
		from, to := legs[i].Began, legs[i].Until
		if from.Before(p.From) {
			from = p.From
		}
		if !p.To.IsZero() && p.To.Before(to) {
			to = p.To
		}
		if blocks -= int(to.Sub(from)/timeline.BlockSpan) + 2; blocks < 0 {
			return max(i, 1)
		}
	}
	return len(legs)
}

// addBlocks gives legs their blocks in a period, and returns how many of the legs fit into one answer.
func (s *session) addBlocks(legs []timeline.Part, p timeline.Period) (fit int, _ error) {
	from, to := int64(math.MinInt64), int64(math.MaxInt64)
	if !p.From.IsZero() {
		from = millis(p.From.Add(-timeline.BlockSpan))
	}
	if !p.To.IsZero() {
		to = millisUp(p.To)
	}
	var at int64
	var data []byte
	fit, size := len(legs), 0
	for i := range legs {
		s.each(`SELECT from_ms, data FROM session_blocks WHERE session = ? AND began = ? AND from_ms > ? AND from_ms < ? ORDER BY from_ms`,
			[]any{key(legs[i].Session), millis(legs[i].Began), from, to}, []any{&at, &data}, func() error {
				switch size += len(data) + blockFrameBytes; {
				case i == 0 && size > maxLegBytes:
					return errLegTooLarge
				case i > 0 && size > answerBytes:
					fit = min(fit, i)
				default:
					legs[i].Blocks = append(legs[i].Blocks, timeline.Block{From: timeOf(at), Data: slices.Clone(data)})
				}
				return nil
			})
	}
	err := s.send()
	return fit, err
}
