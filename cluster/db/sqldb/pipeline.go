package sqldb

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

var errAbandoned = errors.New("the group of jobs has failed")

// pipeline executes a group of jobs in as many round trips as the longest of them needs. Jobs that write share a transaction.
//
// Each job is a coroutine that runs until it ends or waits in Session.Send. Then the statements of all jobs go to the server at once.
// BEGIN travels with the first of them, and COMMIT with the last.
func pipeline(ctx context.Context, conn *pgx.Conn, group []*job) error {
	var waiting []statement
	var failed error
	running := make([]func() (struct{}, bool), len(group))
	for i, j := range group {
		resume, stop := iter.Pull(func(yield func(struct{}) bool) {
			s := new(Session)
			s.Send = func() error {
				if waiting = append(waiting, s.Take()...); !yield(struct{}{}) {
					return errAbandoned
				}
				return nil
			}
			failed = errors.Join(failed, j.work(s))
			waiting = append(waiting, s.Take()...)
		})
		defer stop()
		running[i] = resume
	}
	writes := group[0].writes
	if writes {
		// A node that is cut off in the middle of a transaction must not keep the other nodes from its rows.
		waiting = []statement{{Text: "BEGIN"}, {Text: "SET LOCAL idle_in_transaction_session_timeout = '5s'"}}
	}
	for len(running) > 0 {
		running = slices.DeleteFunc(running, func(resume func() (struct{}, bool)) bool {
			_, waits := resume()
			return !waits
		})
		if failed != nil {
			return failed
		}
		if writes && len(running) == 0 {
			waiting = append(waiting, statement{Text: "COMMIT"})
		}
		if err := roundTrip(ctx, conn, waiting); err != nil {
			return err
		}
		waiting = nil
	}
	return nil
}

// roundTrip sends statements, and then reads their results.
func roundTrip(ctx context.Context, conn *pgx.Conn, statements []statement) error {
	if len(statements) == 0 {
		return nil
	}
	var batch pgx.Batch
	for _, st := range statements {
		batch.Queue(numbered(st.Text), st.Args...).Query(func(rows pgx.Rows) error {
			err := st.scan(rows)
			if rows.Close(); st.changed != nil {
				*st.changed += int(rows.CommandTag().RowsAffected())
			}
			return err
		})
	}
	return conn.SendBatch(ctx, &batch).Close()
}

// numbered writes the parameters of a statement as PostgreSQL wants them.
func numbered(statement string) string {
	var b strings.Builder
	for n, part := range strings.Split(statement, "?") {
		if n > 0 {
			b.WriteString("$" + strconv.Itoa(n))
		}
		b.WriteString(part)
	}
	return b.String()
}
