package store

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// Erased counts what an erasure removed.
type Erased struct {
	Users     int `json:"users"`
	Devices   int `json:"devices"`
	Consents  int `json:"consents"`
	Calls     int `json:"calls"` // no longer name the user
	Qualities int `json:"qualities"`
	Links     int `json:"links"`

	Accounts int `json:"accounts,omitempty"`
	Photos   int `json:"photos,omitempty"`
	Lists    int `json:"lists,omitempty"` // other users whose contacts or blocks no longer name the user

	Timelines      int `json:"timelines"` // one for each node on which a session was
	TimelineBlocks int `json:"timeline_blocks"`
}

// Retention says what is too old. A zero time keeps everything.
type Retention struct {
	CallsBefore time.Time `json:"calls_before,omitzero"` // by their start
	UsersBefore time.Time `json:"users_before,omitzero"` // users and devices, by their last use
	LinksBefore time.Time `json:"links_before,omitzero"` // by their expiry
}

func (sc scope) erase(ctx context.Context, id string, now time.Time, out *Response) error {
	var count Erased
	for more := true; more; {
		before := count
		err := sc.do(ctx, sqldb.KindSweep, "", func(s *session) (err error) {
			count = before // an earlier attempt may have counted
			eraseLegs := s.EraseLegs(id)
			// Only timelines have such an identity. It may have a NUL, which PostgreSQL refuses in a text.
			if !user.IsID(id) {
				err = s.Send()
				more = err == nil && eraseLegs(&count.Timelines, &count.TimelineBlocks)
				return err
			}
			var traces []string
			s.Texts(&traces, `SELECT id FROM users WHERE id = ?
			UNION ALL SELECT user_id FROM call_users WHERE user_id = ? LIMIT 1`,
				s.Stored(id), s.Stored(id))
			if more, err = s.eraseFromCalls(id, &count); err != nil {
				return err
			}
			if more = eraseLegs(&count.Timelines, &count.TimelineBlocks) || more; more {
				return nil
			}
			if s.eraseUsers([]string{s.Stored(id)}, &count); len(traces) > 0 || before != (Erased{}) {
				s.retire(s.Stored(id))
				s.noteErasure(id, now)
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

func (s *session) noteErasure(id string, now time.Time) {
	s.Exec(`DELETE FROM erasures WHERE project = ? AND erased_at < ?`,
		s.ProjectColumn(), sqldb.Millis(now.AddDate(-1, 0, 0)))
	s.Exec(`INSERT INTO erasures (user_key, project, erased_at) VALUES (?, ?, ?)
		ON CONFLICT (user_key) DO UPDATE SET erased_at = excluded.erased_at`,
		int64(denylist.KeyOf(s.Project, id)), s.ProjectColumn(), sqldb.Millis(now)) // #nosec G115 -- the same bits
}

// Erasures returns when users were erased, in Unix milliseconds. It has at least the last year of all projects.
func (s *Store) Erasures(ctx context.Context) (map[denylist.Key]int64, error) {
	all := map[denylist.Key]int64{}
	return all, s.engine.Do(ctx, sqldb.KindScan, "", func(s *sqldb.Session) error {
		var key, at int64
		s.Each(`SELECT user_key, erased_at FROM erasures`, nil, []any{&key, &at}, func() error {
			all[denylist.Key(key)] = at // #nosec G115 -- the same bits
			return nil
		})
		return nil
	})
}

func (s *session) eraseFromCalls(id string, count *Erased) (more bool, err error) {
	var found Response
	// The rows are locked before they are read, or the erasure of another of their users would write this one back.
	s.Exec(`UPDATE calls SET revision = revision WHERE id IN
		(SELECT call_id FROM call_users WHERE user_id = ? ORDER BY call_id DESC LIMIT ?)`,
		s.Stored(id), sqldb.RowsPerTransaction)
	s.calls(&Query{User: id, Limit: sqldb.RowsPerTransaction}, &found)
	if err := s.Send(); err != nil {
		return false, err
	}
	for i := range found.Calls {
		r := &found.Calls[i]
		r.Erase(id)
		// A call that goes on may have been written since it was read. Its node has erased the user before.
		s.Exec(`UPDATE calls SET revision = ?, record = ? WHERE id = ? AND revision < ?`, r.Revision(), sqldb.Encode(r), s.Stored(r.ID), r.Revision())
		s.Count(&count.Qualities, `DELETE FROM qualities WHERE call_id = ? AND user_id = ?`, s.Stored(r.ID), id)
		s.Count(&count.Calls, `DELETE FROM call_users WHERE user_id = ? AND call_id = ?`, s.Stored(id), s.Stored(r.ID))
	}
	return len(found.Calls) == sqldb.RowsPerTransaction, nil
}

// eraseUsers takes the IDs as they are stored.
func (s *session) eraseUsers(ids []string, count *Erased) {
	s.Count(&count.Users, `DELETE FROM users WHERE id IN `+sqldb.List(len(ids)), arguments(ids)...)
	s.Count(&count.Devices, `DELETE FROM devices WHERE user_id IN `+sqldb.List(len(ids)), arguments(ids)...)
	s.Exec(`DELETE FROM link_hosts WHERE user_id IN `+sqldb.List(len(ids)), arguments(ids)...)
	s.Exec(`DELETE FROM link_hosts WHERE link_id IN (SELECT id FROM links WHERE user_id IN `+sqldb.List(len(ids))+`)`, arguments(ids)...)
	s.Count(&count.Links, `DELETE FROM links WHERE user_id IN `+sqldb.List(len(ids)), arguments(ids)...)
	s.Count(&count.Accounts, `DELETE FROM accounts WHERE people = 'users' AND user_id IN `+sqldb.List(len(ids)), arguments(ids)...)
	s.Count(&count.Photos, `DELETE FROM photos WHERE user_id IN `+sqldb.List(len(ids)), arguments(ids)...)
	makers := make([]any, len(ids))
	for i, id := range ids {
		makers[i] = sqldb.MakerID(id)
	}
	s.WithdrawBroadcasts(sqldb.Where{}.And(`maker_id IN `+sqldb.List(len(ids)), makers...))
	s.Count(&count.Consents, `DELETE FROM consents WHERE user_id IN `+sqldb.List(len(ids)), arguments(ids)...)
}

// expire deletes some of what is too old, and writes some of the words of names that are missing.
func (s *session) expire(r *Retention, out *Response) error {
	const callsAtOnce = 10 * sqldb.RowsPerTransaction
	var calls, users []string
	var unindexed []Named
	if s.Project == mesh.DefaultProject {
		s.withoutWords(&unindexed)
	}
	if !r.CallsBefore.IsZero() {
		w := s.ownCalls(`id`, "", firstID(r.CallsBefore))
		s.IDs(&calls, `SELECT id FROM calls WHERE `+w.Text()+` ORDER BY id LIMIT ?`, w.With(callsAtOnce)...)
	}
	unused := s.ownRows().And(`used_at < ?`, sqldb.Millis(r.UsersBefore))
	if !r.UsersBefore.IsZero() {
		s.Texts(&users, `SELECT id FROM users WHERE `+unused.Text()+` LIMIT ?`, unused.With(sqldb.RowsPerTransaction)...)
	}
	if err := s.Send(); err != nil {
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
			s.Exec(`DELETE FROM `+from.table+` WHERE `+w.Text(), w.Args...)
		}
	}
	if len(users) > 0 {
		s.eraseUsers(users, new(Erased))
		s.retire(users...)
	}
	if !r.UsersBefore.IsZero() && !out.More {
		s.Exec(`DELETE FROM devices WHERE `+unused.Text(), unused.Args...)
	}
	for _, n := range unindexed {
		s.setWords(n)
	}
	out.More = out.More || len(unindexed) == sqldb.RowsPerTransaction
	return nil
}

func arguments(texts []string) []any {
	out := make([]any, len(texts))
	for i, t := range texts {
		out[i] = t
	}
	return out
}
