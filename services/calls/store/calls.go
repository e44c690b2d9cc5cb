package store

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// Journal has what nodes write when the database is ready for it. No call or quality may be in it twice.
type Journal struct {
	Calls     []*call.Record `json:"calls,omitempty"`     // a record with an answer replaces one without; otherwise the later revision stays
	Qualities []call.Quality `json:"qualities,omitempty"` // as they are before WithOutages; see saveQualities
	Visits    []Visit        `json:"visits,omitempty"`
}

// Visit says that a device was connected. It has no effect on a user or device that does not exist.
type Visit struct {
	User      string    `json:"user"`
	Device    string    `json:"device"`
	Seen      time.Time `json:"seen"`
	ReadUntil time.Time `json:"read_until,omitzero"`
}

// Query selects one call, or the calls of a user, newest first.
type Query struct {
	ID        string `json:"id,omitempty"`
	User      string `json:"user,omitempty"`
	Before    string `json:"before,omitempty"`    // ID of a call
	UnreadBy  string `json:"unread_by,omitempty"` // a device: only those of the Limit calls that changed after its ReadUntil
	Key       string `json:"key,omitempty"`       // of a call.RequestID: only those of the Limit calls that have it somewhere in their record
	Limit     int    `json:"limit,omitempty"`
	Qualities bool   `json:"qualities,omitempty"`

	Since time.Time `json:"since,omitzero"` // only the calls that started then or later
}

func (s *session) save(j *Journal) {
	var calls, users [][]any
	var record []byte
	for _, r := range j.Calls {
		answered, talked := int64(0), int64(0)
		if !r.AnsweredAt.IsZero() {
			answered, talked = 1, max(0, sqldb.Millis(r.EndedAt)-sqldb.Millis(r.AnsweredAt))
		}
		record = (&call.Record{Call: *r.WithoutKeys(), Node: r.Node, Epoch: r.Epoch}).AppendRecord(record[:0])
		calls = append(calls, []any{
			s.ProjectColumn(), s.Stored(r.ID), r.Revision(), sqldb.Millis(r.ChangedAt), string(r.Outcome), string(r.Cause), answered, talked, string(record),
		})
		for _, i := range r.Invitations {
			if i.User != "" && !i.Guest {
				users = append(users, []any{s.ProjectColumn(), s.Stored(i.User), s.Stored(r.ID)})
			}
		}
	}
	for _, table := range []struct {
		rows      [][]any
		statement string
	}{
		{calls, `INSERT INTO calls (project, id, revision, changed_at, outcome, cause, answered, talked_ms, record) VALUES %s ON CONFLICT (id) DO UPDATE SET
			revision = excluded.revision, changed_at = excluded.changed_at, outcome = excluded.outcome, cause = excluded.cause, answered = excluded.answered,
			talked_ms = excluded.talked_ms, record = excluded.record
			WHERE (excluded.answered, excluded.revision) > (calls.answered, calls.revision)`},
		{users, `INSERT INTO call_users (project, user_id, call_id) VALUES %s ON CONFLICT DO NOTHING`},
	} {
		s.Insert(table.statement, table.rows)
	}
	s.saveQualities(j.Qualities)
	for _, r := range j.Calls {
		s.forgetReplaced(r)
	}
	for _, v := range j.Visits {
		seen, read := sqldb.Millis(v.Seen), sqldb.Millis(v.ReadUntil)
		s.Exec(`UPDATE users SET seen_at = ?, used_at = ? WHERE id = ? AND seen_at < ?`, seen, seen, s.Stored(v.User), seen)
		s.Exec(`UPDATE devices SET used_at = ?, read_until = CASE WHEN read_until < ? THEN ? ELSE read_until END WHERE user_id = ? AND id = ?`,
			seen, read, read, s.Stored(v.User), v.Device)
	}
}

// calls appends the calls that a query selects, and their qualities if it asks for them.
func (s *session) calls(q *Query, out *Response) {
	query, args := `SELECT record FROM calls WHERE id = ?`, []any{s.Stored(q.ID)}
	ids, idArgs := `?`, []any{s.Stored(q.ID)}
	if q.ID == "" {
		owner, before := s.Stored(q.User), s.Stored(cmp.Or(q.Before, afterAllCalls))
		from := ` FROM (SELECT call_id FROM call_users WHERE user_id = ? AND call_id < ? AND call_id > ? ORDER BY call_id DESC LIMIT ?) u
			JOIN calls c ON c.id = u.call_id WHERE c.project = ?
			AND c.changed_at > COALESCE((SELECT read_until FROM devices WHERE user_id = ? AND id = ?), 0)`
		if args = []any{owner, before, s.Stored(firstID(q.Since)), q.Limit, s.ProjectColumn(), owner, q.UnreadBy}; q.Key != "" {
			from, args = from+` AND c.record LIKE ?`, append(args, `%"`+q.Key+`.%`)
		}
		query = `SELECT c.record` + from + ` ORDER BY c.id DESC`
		ids, idArgs = `SELECT c.id`+from, args
	}
	var record string
	out.Calls = []call.Record{}
	s.Each(query, args, []any{&record}, func() error {
		out.Calls = append(out.Calls, call.Record{})
		return json.Unmarshal([]byte(record), &out.Calls[len(out.Calls)-1])
	})
	if q.Qualities {
		s.qualities(ids, idArgs, out)
	}
}

// firstID returns a text that sorts before the IDs of all calls that started at t or later (RFC 9562 §5.7).
func firstID(t time.Time) string {
	ms := fmt.Sprintf("%012x", max(0, sqldb.Millis(t)))
	return ms[:8] + "-" + ms[8:]
}
