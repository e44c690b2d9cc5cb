package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	sqlitedriver "modernc.org/sqlite"
	sqlitelib "modernc.org/sqlite/lib"
)

// command is a transaction in the log, in MessagePack. Fields may be added, but not changed.
type command struct {
	ID     uint64     `codec:"id"` // by which the leader knows its own
	Writes []sqlWrite `codec:"writes"`
}

// sqlWrite is a statement that changes rows. It must do the same on every copy: it reads no clock and no random number.
type sqlWrite struct {
	Text string `codec:"text"`
	Args []any  `codec:"args"`
}

// outcome is the result of a command.
type outcome struct {
	changed []int         // rows, by statement
	refusal error         // the command has changed nothing, on every copy
	took    time.Duration // to store it
}

// commandCodec keeps text and bytes apart.
var commandCodec = &codec.MsgpackHandle{WriteExt: true, SignedInteger: true}

func writeOf(st statement) (sqlWrite, error) {
	w := sqlWrite{st.Text, make([]any, len(st.Args))}
	for i, arg := range st.Args {
		var err error
		if w.Args[i], err = driver.DefaultParameterConverter.ConvertValue(arg); err != nil {
			return w, err
		}
		if _, ok := w.Args[i].(time.Time); ok {
			return w, errors.New("a time must be stored as a number")
		}
	}
	return w, nil
}

func (c *command) encode() (b []byte, err error) {
	err = codec.NewEncoderBytes(&b, commandCodec).Encode(c)
	return b, err
}

func decodeCommand(b []byte) (c *command, err error) {
	c = new(command)
	if err = codec.NewDecoderBytes(b, commandCodec).Decode(c); err != nil {
		return nil, fmt.Errorf("a command of the log cannot be read: %w", err)
	}
	return c, nil
}

// execute executes all statements, or none. An error is this machine's, and the transaction is of no further use.
func (c *command) execute(tx *sql.Tx) (out outcome, err error) {
	out.refusal, err = atomically(tx, func() error {
		for _, w := range c.Writes {
			res, err := tx.ExecContext(context.Background(), w.Text, w.Args...)
			if err != nil {
				return err
			}
			n, _ := res.RowsAffected() // The driver never fails.
			out.changed = append(out.changed, int(n))
		}
		return nil
	})
	return out, err
}

// atomically undoes what work has done in a transaction if it is refused.
func atomically(tx *sql.Tx, work func() error) (refusal, err error) {
	ctx := context.Background()
	if _, err := tx.ExecContext(ctx, `SAVEPOINT work`); err != nil {
		return nil, err
	}
	end := `RELEASE work`
	if refusal = work(); ofMachine(refusal) {
		return nil, refusal
	} else if refusal != nil {
		end = `ROLLBACK TO work; ` + end
	}
	_, err = tx.ExecContext(ctx, end)
	return refusal, err
}

// primaryCode returns SQLite's result code without its extension, or SQLITE_OK for an error that is not SQLite's.
func primaryCode(err error) int {
	if e, ok := errors.AsType[*sqlitedriver.Error](err); ok {
		return e.Code() & 0xff
	}
	return sqlitelib.SQLITE_OK
}

// ofMachine reports whether another copy might not get an error (sqlite.org/rescode.html).
func ofMachine(err error) bool {
	switch primaryCode(err) {
	case sqlitelib.SQLITE_OK:
		return errors.Is(err, driver.ErrBadConn) || errors.Is(err, sql.ErrTxDone) || errors.Is(err, sql.ErrConnDone)
	case sqlitelib.SQLITE_ERROR, sqlitelib.SQLITE_CONSTRAINT, sqlitelib.SQLITE_MISMATCH, sqlitelib.SQLITE_TOOBIG,
		sqlitelib.SQLITE_RANGE:
		return false
	}
	return true
}

// IsDamaged reports whether an error says that an SQLite file is damaged.
func IsDamaged(err error) bool {
	return primaryCode(err) == sqlitelib.SQLITE_CORRUPT || primaryCode(err) == sqlitelib.SQLITE_NOTADB
}
