package sqldb

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/stdlib"
)

// A dump is text, with one value of JSON on each line. It is the same for both engines:
//
//	{"format":1,"additions":2}
//	{"table":"call_users","columns":["user_id","call_id"]}     every table of that version, sorted by name
//	["alice","0198…"]                                          its rows, sorted by the bytes of their keys

// Summary describes a dump.
type Summary struct {
	Format    int              `json:"format"`
	Additions int              `json:"additions"`
	Rows      map[string]int64 `json:"rows"` // by table
}

// Check returns an error unless this release can load the dump.
func (s Summary) Check() error { return version{s.Format, s.Additions}.check() }

// Total returns the number of rows in all tables.
func (s Summary) Total() (n int64) {
	for _, rows := range s.Rows {
		n += rows
	}
	return n
}

// Dump writes all rows of a database that this process has not opened, and changes nothing in it. With live, an SQLite file is first copied
// within its folder, so that a node which writes to it waits only for that. Errors: ErrMissing, ErrNewer, and those of the file or the connection.
func Dump(ctx context.Context, cfg Config, live bool, w io.Writer) (Summary, error) {
	db, err := connect(cfg, "mode=rw&_pragma=query_only(ON)") // Only a connection that may write can undo what a crash has left half done.
	if err != nil {
		return Summary{}, err
	}
	defer func() { _ = db.Close() }()
	if live && cfg.Postgres == "" {
		e := newSQLiteEngine(cfg.File)
		e.writer = db
		return e.dumpCopy(ctx, -1, w) // Another process writes, and each change would begin the copy anew.
	}
	return dump(ctx, db, cfg.Postgres != "", w)
}

// connect opens a database without migrating it. options are for SQLite.
func connect(cfg Config, options string) (*sql.DB, error) {
	if cfg.Postgres != "" {
		c, err := connectionConfig(cfg)
		if err != nil {
			return nil, err
		}
		return stdlib.OpenDB(*c), nil
	}
	if _, err := os.Stat(cfg.File); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: there is no file %s", ErrMissing, cfg.File)
	} else if err != nil {
		return nil, err
	}
	return sql.Open("sqlite", fileURL(cfg.File)+"?"+options+"&_pragma=busy_timeout(10000)&_pragma=temp_store(MEMORY)")
}

func fileURL(file string) string {
	if abs, err := filepath.Abs(file); err == nil {
		file = abs
	}
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(file), OmitHost: true}).String()
}

func (e *postgresEngine) Dump(ctx context.Context, w io.Writer) (Summary, error) {
	db := stdlib.OpenDB(*e.cfg)
	defer func() { _ = db.Close() }()
	return dump(ctx, db, true, w)
}

func dump(ctx context.Context, db *sql.DB, postgres bool, w io.Writer) (Summary, error) {
	var options sql.TxOptions
	if postgres {
		options = sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}
	}
	tx, err := db.BeginTx(ctx, &options)
	if err != nil {
		return Summary{}, err
	}
	defer func() { _ = tx.Rollback() }()
	c := connected{tx, postgres}
	v, err := c.version(ctx)
	if err != nil {
		return Summary{}, err
	}
	tables, err := v.tables(ctx)
	if err == nil {
		err = errors.Join(c.prepareForAllRows(ctx), c.checkKnown(ctx, tables))
	}
	if err != nil {
		return Summary{}, err
	}
	out := bufio.NewWriterSize(w, 64<<10)
	line := func(text []byte) error {
		_, _ = out.Write(text) // The next write returns the same error.
		return out.WriteByte('\n')
	}
	summary := Summary{v.Format, v.Additions, map[string]int64{}}
	err = line([]byte(Encode(v)))
	for i := 0; i < len(tables) && err == nil; i++ {
		if err = line([]byte(Encode(tables[i]))); err == nil {
			summary.Rows[tables[i].Name], err = c.readRows(ctx, &tables[i], line)
		}
	}
	if err != nil {
		return Summary{}, err
	}
	return summary, out.Flush()
}

// prepareForAllRows undoes settings of a server that would end a long transaction, or round numbers.
func (c connected) prepareForAllRows(ctx context.Context) (err error) {
	if c.postgres {
		_, err = c.ExecContext(ctx, `SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = '10min'; SET LOCAL extra_float_digits = 3`)
	}
	return err
}

// readRows passes the line of each row to a function, and returns their number.
func (c connected) readRows(ctx context.Context, t *table, each func(line []byte) error) (n int64, _ error) {
	var order []string
	for _, i := range t.key {
		if order = append(order, quoted(t.Columns[i])); c.postgres && t.types[i] == typeText {
			order[len(order)-1] += ` COLLATE "C"`
		}
	}
	rows, err := c.QueryContext(ctx, `SELECT `+quoted(t.Columns...)+` FROM `+quoted(t.Name)+` ORDER BY `+strings.Join(order, ", "))
	if err != nil {
		return 0, err
	}
	defer func() { _ = rows.Close() }()
	row, into := make([]any, len(t.Columns)), make([]any, len(t.Columns))
	for i := range row {
		into[i] = &row[i]
	}
	for ; rows.Next(); n++ {
		if err := rows.Scan(into...); err != nil {
			return n, err
		}
		line, err := t.encodeRow(row)
		if err == nil {
			err = each(line)
		}
		if err != nil {
			return n, err
		}
	}
	return n, rows.Err()
}
