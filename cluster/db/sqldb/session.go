package sqldb

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Session gathers the statements of one piece of work. Their parameters are written as "?".
//
// The statements are executed in their order, but only at the next Send, or when the work has ended. Each Send costs a round trip to PostgreSQL,
// so work calls it only when its next statements depend on a result.
type Session struct {
	Project mesh.Project // the only one that the statements read and change
	Waiting []statement
	Send    func() error
}

// statement is a statement, and where its results go.
type statement struct {
	Text    string
	Args    []any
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

// Take returns the waiting statements, and forgets them.
func (s *Session) Take() (waiting []statement) {
	waiting, s.Waiting = s.Waiting, nil
	return waiting
}

// Exec adds a statement that returns no rows.
func (s *Session) Exec(text string, args ...any) { s.Count(nil, text, args...) }

// Count is Exec for a statement whose changed rows are added to a number.
func (s *Session) Count(changed *int, text string, args ...any) {
	s.Waiting = append(s.Waiting, statement{Text: text, Args: args, changed: changed})
}

// Each adds a query. Every row is scanned into the same variables, and then f is called.
func (s *Session) Each(query string, args, into []any, f func() error) {
	s.Waiting = append(s.Waiting, statement{Text: query, Args: args, into: into, row: f})
}

// Texts adds a query with one column, whose values are appended to a list.
func (s *Session) Texts(all *[]string, query string, args ...any) {
	var one string
	s.Each(query, args, []any{&one}, func() error {
		*all = append(*all, one)
		return nil
	})
}

// Ping is the work that tests a connection.
func (s *Session) Ping() error {
	s.Texts(new([]string), `SELECT 'pong'`)
	return nil
}

// rowsAtOnce bounds the length of a statement.
const rowsAtOnce = 50

// Insert adds a statement for many rows, whose values stand for its %s.
func (s *Session) Insert(statement string, rows [][]any) {
	for some := range slices.Chunk(rows, rowsAtOnce) {
		values := strings.Repeat(","+List(len(some[0])), len(some))[1:]
		s.Exec(fmt.Sprintf(statement, values), slices.Concat(some...)...)
	}
}

// Where is the condition of a query.
type Where struct {
	terms []string
	Args  []any
}

// And returns a condition with one more term.
func (w Where) And(term string, args ...any) Where {
	return Where{append(slices.Clip(w.terms), term), append(slices.Clip(w.Args), args...)}
}

// Text returns the terms, of which there is at least one.
func (w Where) Text() string { return strings.Join(w.terms, ` AND `) }

// With returns the arguments of the condition, and those that follow it in the statement.
func (w Where) With(args ...any) []any { return slices.Concat(w.Args, args) }

// List returns "(?,?,…)" with n parameters.
func List(n int) string { return "(" + strings.Repeat(",?", n)[1:] + ")" }

// Encode returns the JSON of a column.
func Encode(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic("store: " + err.Error()) // the types of this module can be encoded
	}
	return string(b)
}

// Millis returns a time as it is stored: Unix milliseconds, or 0 for the zero time.
func Millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// TimeOf is the inverse of Millis.
func TimeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// RowsPerTransaction keeps transactions short, so that others need not wait for long.
const RowsPerTransaction = 200
