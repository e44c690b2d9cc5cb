package sqldb

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/disk"
)

const (
	maxLineBytes = 64 << 20
	// A statement inserts at most so many rows, and ends with the row that passes so many bytes. SQLite's driver is slower with more parameters.
	loadRowsPostgres = 1000
	loadRowsSQLite   = 20
	loadBytes        = 1 << 20
)

var (
	// ErrNotEmpty means that a database has rows, and others than those of a dump.
	ErrNotEmpty = errors.New("the database is not empty")
	// ErrDiffers means that the rows which were read back from a database are not those of the dump.
	ErrDiffers = errors.New("the rows differ")

	errBadDump = errors.New("the dump of the calls database is damaged")
)

// Source writes a dump. It is called at most twice, one call after the other.
type Source func(w io.Writer) error

// Load puts a dump into a database that is missing or has no rows. It then reads all rows back, and compares each with a second reading of the
// source. All that is one transaction. Load succeeds without a change if the database has exactly these rows already.
// An SQLite file that it fills is offered: see Label.
// Errors: ErrNotEmpty, ErrDiffers, ErrNewer, and those of the source, the file or the connection.
func Load(ctx context.Context, cfg Config, source Source) (Summary, error) {
	if _, err := os.Stat(cfg.File); cfg.Postgres != "" || !errors.Is(err, fs.ErrNotExist) {
		return load(ctx, cfg, source)
	}
	draft := cfg.File + disk.DraftExt
	remove := func() { _, _ = os.Remove(draft), os.Remove(draft+"-journal") }
	remove()
	defer remove()
	if err := createPrivate(draft); err != nil {
		return Summary{}, err
	}
	summary, err := load(ctx, Config{File: draft}, source)
	if err != nil {
		return Summary{}, err
	}
	_ = os.Remove(cfg.File + "-journal") // SQLite would apply the journal of a former file to this one.
	return summary, os.Rename(draft, cfg.File)
}

func load(ctx context.Context, cfg Config, source Source) (summary Summary, _ error) {
	db, err := connect(cfg, "mode=rw&_txlock=immediate")
	if err != nil {
		return summary, err
	}
	defer func() { _ = db.Close() }()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return summary, err
	}
	defer func() { _ = tx.Rollback() }()
	c := connected{tx, cfg.Postgres != ""}
	if err := c.prepareForAllRows(ctx); err != nil {
		return summary, err
	}
	has, err := c.version(ctx)
	if err != nil {
		return summary, err
	}
	used, err := c.firstWithRows(ctx, has)
	if err == nil && used == "" {
		err = readDump(ctx, source, func(d *dumpReader) error { return c.fill(ctx, has, d) })
	}
	if err == nil {
		err = readDump(ctx, source, func(d *dumpReader) (err error) {
			summary, err = c.compare(ctx, d)
			return err
		})
	}
	switch {
	case used != "" && errors.Is(err, ErrDiffers):
		return summary, fmt.Errorf("%w: its table %s has rows", ErrNotEmpty, used)
	case err != nil:
		return summary, err
	case used == "" && !c.postgres:
		if err := setLabel(ctx, tx, ""); err != nil {
			return summary, err
		}
	}
	return summary, tx.Commit()
}

// firstWithRows returns the name of a table that has rows. If there is none, the tables stay locked against other writers.
func (c connected) firstWithRows(ctx context.Context, has version) (string, error) {
	if has.Format == 0 {
		return "", nil
	}
	tables, err := has.tables(ctx)
	if err != nil {
		return "", err
	}
	for _, lock := range []bool{false, c.postgres} { // A database that is in use is not locked.
		for _, t := range tables {
			if lock {
				if _, err := c.ExecContext(ctx, `LOCK TABLE `+quoted(t.Name)+` IN EXCLUSIVE MODE`); err != nil {
					return "", err
				}
			}
			if found, err := c.texts(ctx, `SELECT 'row' FROM `+quoted(t.Name)+` LIMIT 1`); err != nil {
				return "", err
			} else if len(found) > 0 {
				return t.Name, nil
			}
		}
	}
	return "", nil
}

// fill gives the database the version of the dump, and its rows. A node migrates it further when it opens it.
func (c connected) fill(ctx context.Context, has version, d *dumpReader) error {
	if has.Format > d.version.Format {
		return fmt.Errorf("the database has the tables of format %d, and the rows are of format %d: use a database without tables", has.Format, d.version.Format)
	}
	if err := c.upgrade(ctx, has, d.version); err != nil {
		return err
	}
	return d.eachTable(func(t *table) error {
		for {
			rows, err := c.nextRows(d, t)
			if err != nil || len(rows) == 0 {
				return err
			}
			statement := `INSERT INTO ` + quoted(t.Name) + ` (` + quoted(t.Columns...) + `) VALUES ` + strings.Repeat(","+List(len(t.Columns)), len(rows))[1:]
			if c.postgres {
				statement = numbered(statement)
			}
			if _, err := c.ExecContext(ctx, statement, slices.Concat(rows...)...); err != nil {
				return fmt.Errorf("write the table %s: %w", t.Name, err)
			}
		}
	})
}

// nextRows returns the rows for one statement.
func (c connected) nextRows(d *dumpReader, t *table) (rows [][]any, _ error) {
	limit := loadRowsSQLite
	if c.postgres {
		limit = loadRowsPostgres
	}
	for size := 0; len(rows) < limit && size < loadBytes && d.atRow(); d.advance() {
		row, err := t.decodeRow(d.line)
		if err == nil && c.postgres {
			err = t.checkForPostgres(row)
		}
		if err != nil {
			return nil, err
		}
		rows, size = append(rows, row), size+len(d.line)
	}
	return rows, nil
}

// compare returns ErrDiffers unless the database has the rows of the dump, and no others in its tables.
func (c connected) compare(ctx context.Context, d *dumpReader) (Summary, error) {
	summary := Summary{d.version.Format, d.version.Additions, map[string]int64{}}
	if has, err := c.version(ctx); err != nil {
		return summary, err
	} else if has.Format != d.version.Format || has.Additions < d.version.Additions {
		return summary, fmt.Errorf("%w in their format", ErrDiffers)
	}
	return summary, d.eachTable(func(t *table) (err error) {
		summary.Rows[t.Name], err = c.readRows(ctx, t, func(stored []byte) error {
			if !d.atRow() {
				return fmt.Errorf("%w: the source has fewer in %s", ErrDiffers, t.Name)
			}
			defer d.advance()
			if bytes.Equal(stored, d.line) {
				return nil
			}
			row, err := t.decodeRow(d.line) // Another release may write the same values in another way.
			if err != nil {
				return err
			}
			if line, err := t.encodeRow(row); err != nil || bytes.Equal(stored, line) {
				return err
			}
			return fmt.Errorf("%w at %s", ErrDiffers, t.nameRow(row))
		})
		if err == nil && d.atRow() {
			return fmt.Errorf("%w: the source has more in %s", ErrDiffers, t.Name)
		}
		return err
	})
}

// dumpReader reads a dump line by line.
type dumpReader struct {
	version version
	tables  []table
	lines   *bufio.Scanner
	line    []byte // the present one; nil at the end, and after an error
}

// readDump runs a source in a goroutine, and lets a function read it. An error of the source comes first, since it cuts the dump short.
func readDump(ctx context.Context, source Source, read func(*dumpReader) error) (err error) {
	out, in := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = in.CloseWithError(source(in))
	}()
	d := &dumpReader{lines: bufio.NewScanner(out)}
	d.lines.Buffer(make([]byte, 64<<10), maxLineBytes)
	if d.advance(); json.Unmarshal(d.line, &d.version) != nil {
		err = fmt.Errorf("%w: it does not begin with its format", errBadDump)
	} else if d.tables, err = d.version.tables(ctx); err == nil {
		d.advance()
		err = read(d)
	}
	_ = out.Close()
	<-done
	return cmp.Or(d.lines.Err(), err)
}

func (d *dumpReader) advance() {
	if d.line = nil; d.lines.Scan() {
		d.line = d.lines.Bytes()
	}
}

func (d *dumpReader) atRow() bool { return len(d.line) > 0 && d.line[0] == '[' }

// eachTable calls a function at the first row of each table, which has to read all its rows.
func (d *dumpReader) eachTable(f func(*table) error) error {
	for i := range d.tables {
		var found table
		if t := &d.tables[i]; json.Unmarshal(d.line, &found) != nil || found.Name != t.Name || !slices.Equal(found.Columns, t.Columns) {
			return fmt.Errorf("%w: it lacks the table %s, or has other columns", errBadDump, t.Name)
		}
		d.advance()
		if err := f(&d.tables[i]); err != nil {
			return err
		}
	}
	if d.line != nil {
		return fmt.Errorf("%w: it goes on after its last table", errBadDump)
	}
	return nil
}
