package store

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// session gathers the statements of one piece of work. Their parameters are written as "?".
//
// The statements are executed in their order, but only at the next send, or when the work has ended. Each send costs a round trip to PostgreSQL,
// so work calls it only when its next statements depend on a result.
type session struct {
	project mesh.Project // The statements read and change no other.
	waiting []statement
	send    func() error
}

// statement is a statement, and where its results go.
type statement struct {
	text    string
	args    []any
	changed *int         // grows by the number of changed rows; may be nil
	into    []any        // gets each row
	row     func() error // is called after each row; nil if the statement returns none
}

// rows is the result of a query.
type rows interface {
	Next() bool
	Scan(into ...any) error
}

func (st statement) scan(r rows) error {
	for st.row != nil && r.Next() {
		if err := r.Scan(st.into...); err != nil {
			return err
		}
		if err := st.row(); err != nil {
			return err
		}
	}
	return nil
}

// take returns the waiting statements, and forgets them.
func (s *session) take() (waiting []statement) {
	waiting, s.waiting = s.waiting, nil
	return waiting
}

// exec adds a statement that returns no rows.
func (s *session) exec(text string, args ...any) { s.count(nil, text, args...) }

// count is exec for a statement whose changed rows are added to a number.
func (s *session) count(changed *int, text string, args ...any) {
	s.waiting = append(s.waiting, statement{text: text, args: args, changed: changed})
}

// each adds a query. Every row is scanned into the same variables, and then f is called.
func (s *session) each(query string, args, into []any, f func() error) {
	s.waiting = append(s.waiting, statement{text: query, args: args, into: into, row: f})
}

// texts adds a query with one column, whose values are appended to a list.
func (s *session) texts(all *[]string, query string, args ...any) {
	var one string
	s.each(query, args, []any{&one}, func() error {
		*all = append(*all, one)
		return nil
	})
}

// ping is the work that tests a connection.
func (s *session) ping() error {
	s.texts(new([]string), `SELECT 'pong'`)
	return nil
}

// rowsAtOnce bounds the length of a statement.
const rowsAtOnce = 50

// insert adds a statement for many rows, whose values stand for its %s.
func (s *session) insert(statement string, rows [][]any) {
	for some := range slices.Chunk(rows, rowsAtOnce) {
		values := strings.Repeat(","+list(len(some[0])), len(some))[1:]
		s.exec(fmt.Sprintf(statement, values), slices.Concat(some...)...)
	}
}

// where is the condition of a query.
type where struct {
	terms []string
	args  []any
}

// and returns a condition with one more term.
func (w where) and(term string, args ...any) where {
	return where{append(slices.Clip(w.terms), term), append(slices.Clip(w.args), args...)}
}

// text returns the terms, of which there is at least one.
func (w where) text() string { return strings.Join(w.terms, ` AND `) }

// with returns the arguments of the condition, and those that follow it in the statement.
func (w where) with(args ...any) []any { return slices.Concat(w.args, args) }

// list returns "(?,?,…)" with n parameters.
func list(n int) string { return "(" + strings.Repeat(",?", n)[1:] + ")" }

func arguments(texts []string) []any {
	out := make([]any, len(texts))
	for i, t := range texts {
		out[i] = t
	}
	return out
}

func encode(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic("store: " + err.Error()) // the types of this module can be encoded
	}
	return string(b)
}

func millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// firstID returns a text that sorts before the IDs of all calls that started at t or later (RFC 9562 §5.7).
func firstID(t time.Time) string {
	ms := fmt.Sprintf("%012x", max(0, millis(t)))
	return ms[:8] + "-" + ms[8:]
}
