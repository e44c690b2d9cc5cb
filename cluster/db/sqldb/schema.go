package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/pressly/goose/v3/database"
)

// This file finds out which tables and columns a database has, by applying the migrations to an empty one. So no list can miss a new one.

// The tables in which goose counts the files that it has applied.
const (
	formatTable    = "calls_format"
	additionsTable = "calls_additions"
)

// version says how many files of migrations and of additions a database has.
type version struct {
	Format    int `json:"format"`
	Additions int `json:"additions"`
}

type table struct {
	Name    string   `json:"table"`
	Columns []string `json:"columns"`

	types []columnType // by column
	key   []int        // the columns of the primary key
}

// connected is a transaction in either engine.
type connected struct {
	*sql.Tx
	postgres bool
}

// schemaFiles returns the files of a folder in their order. They are numbered from 1, without gaps.
func schemaFiles(folder string) []string {
	names, _ := fs.Glob(migrations, folder+"/*.sql") // The pattern is valid.
	return names
}

func latestVersion() version {
	return version{len(schemaFiles("migrations")), len(schemaFiles("additions"))}
}

// check returns ErrNewer if this release does not know all tables of the version.
func (v version) check() error {
	if knows := latestVersion(); v.Format > knows.Format || v.Additions > knows.Additions {
		return fmt.Errorf("%w: it has format %d with %d additions, this release knows format %d with %d: use the newer release",
			ErrNewer, v.Format, v.Additions, knows.Format, knows.Additions)
	}
	if v.Format < 1 || v.Additions < 0 {
		return ErrMissing
	}
	return nil
}

// tables returns the tables of a version, sorted by name.
func (v version) tables(ctx context.Context) ([]table, error) {
	if err := v.check(); err != nil {
		return nil, err
	}
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = tx.Rollback() }()
	model := connected{Tx: tx}
	if err := model.upgrade(ctx, version{}, v); err != nil {
		return nil, err
	}
	return model.describe(ctx)
}

// describe returns the tables of an SQLite database. It fails for what a dump could not carry.
func (c connected) describe(ctx context.Context) (all []table, _ error) {
	names, err := c.sqliteTables(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		t := table{Name: name}
		if t.Columns, err = c.texts(ctx, `SELECT name FROM pragma_table_info(?) ORDER BY cid`, name); err != nil {
			return nil, err
		}
		declared, err1 := c.texts(ctx, `SELECT upper(type) FROM pragma_table_info(?) ORDER BY cid`, name)
		key, err2 := c.texts(ctx, `SELECT name FROM pragma_table_info(?) WHERE pk > 0 ORDER BY pk`, name)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		for i, text := range declared {
			if t.types = append(t.types, columnType(text)); !slices.Contains(columnTypes, t.types[i]) {
				return nil, fmt.Errorf("a dump cannot carry %s.%s, which has the type %q", name, t.Columns[i], text)
			}
		}
		for _, column := range key {
			t.key = append(t.key, slices.Index(t.Columns, column))
		}
		if len(key) == 0 {
			return nil, fmt.Errorf("a dump cannot order the table %s, which has no primary key", name)
		}
		all = append(all, t)
	}
	return all, nil
}

func (c connected) sqliteTables(ctx context.Context) ([]string, error) {
	return c.texts(ctx, `SELECT name FROM sqlite_schema WHERE type = 'table' AND substr(name, 1, 7) <> 'sqlite_'
		AND name NOT IN (?, ?, ?) ORDER BY name`, formatTable, additionsTable, replicaTable)
}

// checkKnown fails if the database has something that a dump of the tables would miss. Further tables in PostgreSQL belong to other programs.
func (c connected) checkKnown(ctx context.Context, tables []table) error {
	for _, t := range tables {
		rows, err := c.QueryContext(ctx, `SELECT * FROM `+quoted(t.Name)+` LIMIT 0`)
		if err != nil {
			return err
		}
		columns, err := rows.Columns()
		if err = errors.Join(err, rows.Close()); err != nil {
			return err
		}
		for _, column := range columns {
			if !slices.Contains(t.Columns, column) {
				return fmt.Errorf("the column %s.%s is not Meridian's, and would be lost: drop it", t.Name, column)
			}
		}
	}
	if c.postgres {
		return nil
	}
	names, err := c.sqliteTables(ctx)
	for _, name := range names {
		if !slices.ContainsFunc(tables, func(t table) bool { return t.Name == name }) {
			return fmt.Errorf("the table %s is not Meridian's, and would be lost: drop it", name)
		}
	}
	return err
}

func (c connected) hasTable(ctx context.Context, name string) (bool, error) {
	query := `SELECT name FROM sqlite_schema WHERE name = $1`
	if c.postgres {
		query = `SELECT 'found' WHERE to_regclass($1) IS NOT NULL`
	}
	found, err := c.texts(ctx, query, name)
	return len(found) > 0, err
}

// version returns zeros for a database without tables.
func (c connected) version(ctx context.Context) (v version, _ error) {
	for name, into := range map[string]*int{formatTable: &v.Format, additionsTable: &v.Additions} {
		has, err := c.hasTable(ctx, name)
		if has {
			err = c.QueryRowContext(ctx, `SELECT coalesce(max(version_id), 0) FROM `+name).Scan(into)
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

// upgrade does what goose does, but inside the transaction, so that the tables appear only together with their rows.
func (c connected) upgrade(ctx context.Context, from, to version) error {
	if err := c.apply(ctx, formatTable, schemaFiles("migrations")[:to.Format], from.Format); err != nil {
		return err
	}
	return c.apply(ctx, additionsTable, schemaFiles("additions")[:to.Additions], from.Additions)
}

func (c connected) apply(ctx context.Context, counter string, files []string, applied int) error {
	dialect := database.DialectSQLite3
	if c.postgres {
		dialect = database.DialectPostgres
	}
	versions, err := database.NewStore(dialect, counter)
	if err != nil {
		return err
	}
	has, err := c.hasTable(ctx, counter)
	if err == nil && !has {
		if err = versions.CreateVersionTable(ctx, c); err == nil {
			err = versions.Insert(ctx, c, database.InsertRequest{})
		}
	}
	for i := applied; i < len(files) && err == nil; i++ {
		text, _ := migrations.ReadFile(files[i]) // It is embedded.
		if _, err = c.ExecContext(ctx, string(text)); err == nil {
			err = versions.Insert(ctx, c, database.InsertRequest{Version: int64(i + 1)})
		}
	}
	return err
}

// texts returns the result of a query with one column.
func (c connected) texts(ctx context.Context, query string, args ...any) (all []string, _ error) {
	rows, err := c.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		all = append(all, "")
		if err := rows.Scan(&all[len(all)-1]); err != nil {
			return nil, err
		}
	}
	return all, rows.Err()
}

func quoted(names ...string) string { return `"` + strings.Join(names, `", "`) + `"` }

// Columns returns the columns of each table that the migrations make.
func Columns(ctx context.Context) (map[string][]string, error) {
	tables, err := latestVersion().tables(ctx)
	columns := map[string][]string{}
	for _, t := range tables {
		columns[t.Name] = t.Columns
	}
	return columns, err
}
