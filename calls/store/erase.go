package store

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
)

// Erased counts what an erasure removed.
type Erased struct {
	Users     int `json:"users"`
	Devices   int `json:"devices"`
	Consents  int `json:"consents"`
	Calls     int `json:"calls"` // no longer name the user
	Qualities int `json:"qualities"`
	Links     int `json:"links"`

	Timelines      int `json:"timelines"` // one for each node on which a session was
	TimelineBlocks int `json:"timeline_blocks"`
}

// Retention says what is too old. A zero time keeps everything.
type Retention struct {
	CallsBefore time.Time `json:"calls_before,omitzero"` // by their start
	UsersBefore time.Time `json:"users_before,omitzero"` // users and devices, by their last use
	LinksBefore time.Time `json:"links_before,omitzero"` // by their expiry
}

// rowsPerTransaction keeps transactions short, so that others need not wait for long.
const rowsPerTransaction = 200

func (sc scope) erase(ctx context.Context, id string, out *Response) error {
	var count Erased
	for more := true; more; {
		before := count
		err := sc.do(ctx, kindSweep, "", func(s *session) (err error) {
			count = before // an earlier attempt may have counted
			var legs []timeline.Part
			s.askForLegs(&legs, &timeline.Query{Person: id, Limit: legsPerDelete}) // It shares the round trip that reads the calls.
			if more, err = s.eraseFromCalls(id, &count); err != nil {
				return err
			}
			legs = inOrder(legs)
			s.deleteLegs(legs[:legsWithin(legs, timeline.Period{}, timelineRows)], &count)
			if more = more || len(legs) > 0; !more {
				s.eraseUsers([]string{s.stored(id)}, &count)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	out.Erased = &count
	return nil
}

func (s *session) eraseFromCalls(id string, count *Erased) (more bool, err error) {
	var found Response
	s.calls(&Query{User: id, Limit: rowsPerTransaction}, &found)
	if err := s.send(); err != nil {
		return false, err
	}
	for i := range found.Calls {
		r := &found.Calls[i]
		r.Erase(id)
		// A call that goes on may have been written since it was read. Its node has erased the user before.
		s.exec(`UPDATE calls SET revision = ?, record = ? WHERE id = ? AND revision < ?`, r.Revision(), encode(r), s.stored(r.ID), r.Revision())
		s.count(&count.Qualities, `DELETE FROM qualities WHERE call_id = ? AND user_id = ?`, s.stored(r.ID), id)
		s.count(&count.Calls, `DELETE FROM call_users WHERE user_id = ? AND call_id = ?`, s.stored(id), s.stored(r.ID))
	}
	return len(found.Calls) == rowsPerTransaction, nil
}

// eraseUsers takes the IDs as they are stored.
func (s *session) eraseUsers(ids []string, count *Erased) {
	s.count(&count.Users, `DELETE FROM users WHERE id IN `+list(len(ids)), arguments(ids)...)
	s.count(&count.Devices, `DELETE FROM devices WHERE user_id IN `+list(len(ids)), arguments(ids)...)
	s.exec(`DELETE FROM link_hosts WHERE user_id IN `+list(len(ids)), arguments(ids)...)
	s.exec(`DELETE FROM link_hosts WHERE link_id IN (SELECT id FROM links WHERE user_id IN `+list(len(ids))+`)`, arguments(ids)...)
	s.count(&count.Links, `DELETE FROM links WHERE user_id IN `+list(len(ids)), arguments(ids)...)
	s.count(&count.Consents, `DELETE FROM consents WHERE user_id IN `+list(len(ids)), arguments(ids)...)
}

// expire deletes some of what is too old, and writes some of the words of names that are missing.
func (s *session) expire(r *Retention, out *Response) error {
	const callsAtOnce = 10 * rowsPerTransaction
	var calls, users []string
	var unindexed []Named
	if s.project == mesh.DefaultProject {
		s.withoutWords(&unindexed)
	}
	if !r.CallsBefore.IsZero() {
		w := s.ownCalls(`id`, "", firstID(r.CallsBefore))
		s.ids(&calls, `SELECT id FROM calls WHERE `+w.text()+` ORDER BY id LIMIT ?`, w.with(callsAtOnce)...)
	}
	unused := s.ownRows().and(`used_at < ?`, millis(r.UsersBefore))
	if !r.UsersBefore.IsZero() {
		s.texts(&users, `SELECT id FROM users WHERE `+unused.text()+` LIMIT ?`, unused.with(rowsPerTransaction)...)
	}
	if err := s.send(); err != nil {
		return err
	}
	out.More = len(calls) == callsAtOnce || len(users) > 0
	if !r.LinksBefore.IsZero() {
		s.expireLinks(r.LinksBefore)
	}
	if !r.CallsBefore.IsZero() {
		last := firstID(r.CallsBefore)
		if len(calls) == callsAtOnce {
			last = calls[len(calls)-1]
		}
		for _, from := range []struct{ table, column string }{{"calls", "id"}, {"call_users", "call_id"}, {"qualities", "call_id"}} {
			w := s.ownCalls(from.column, "", last)
			s.exec(`DELETE FROM `+from.table+` WHERE `+w.text(), w.args...)
		}
	}
	if len(users) > 0 {
		s.eraseUsers(users, new(Erased))
	}
	if !r.UsersBefore.IsZero() && !out.More {
		s.exec(`DELETE FROM devices WHERE `+unused.text(), unused.args...)
	}
	for _, n := range unindexed {
		s.setWords(n)
	}
	out.More = out.More || len(unindexed) == rowsPerTransaction
	return nil
}
