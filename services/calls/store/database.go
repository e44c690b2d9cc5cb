package store

import (
	"context"
	"io"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
)

// This file is the public face of the whole database, for programs outside this module.

// Config says which database to open.
type Config = sqldb.Config

// Summary describes a dump.
type Summary = sqldb.Summary

// Source writes a dump. It is called at most twice, one call after the other.
type Source = sqldb.Source

// UsageRequest asks for everything that is set in it, in the order of its fields.
type UsageRequest = sqldb.UsageRequest

// UsageQuery selects days, with the first and the last.
type UsageQuery = sqldb.UsageQuery

// UsageResponse has the result of a UsageRequest.
type UsageResponse = sqldb.UsageResponse

// UsageRow is what a project has used in a region on a day.
type UsageRow = sqldb.UsageRow

// UsageKey identifies a row.
type UsageKey = sqldb.UsageKey

// Used has the figures of a bill.
type Used = sqldb.Used

var (
	// ErrNewer means that a later release has migrated the database.
	ErrNewer = sqldb.ErrNewer
	// ErrMissing means that there is no SQLite file, or that the database has no tables.
	ErrMissing = sqldb.ErrMissing
	// ErrNotEmpty means that a database has rows, and others than those of a dump.
	ErrNotEmpty = sqldb.ErrNotEmpty
	// ErrDiffers means that the rows which were read back from a database are not those of the dump.
	ErrDiffers = sqldb.ErrDiffers
)

// CheckPostgres returns an error unless source is a valid Config.Postgres. The error does not quote it, since it may contain a password.
func CheckPostgres(source string) error { return sqldb.CheckPostgres(source) }

// Dump writes all rows of a database that this process has not opened, and changes nothing in it. With live, an SQLite file is first copied
// within its folder, so that a node which writes to it waits only for that. Errors: ErrMissing, ErrNewer, and those of the file or the connection.
func Dump(ctx context.Context, cfg Config, live bool, w io.Writer) (Summary, error) {
	return sqldb.Dump(ctx, cfg, live, w)
}

// Load puts a dump into a database that is missing or has no rows. It then reads all rows back, and compares each with a second reading of the
// source. All that is one transaction. Load succeeds without a change if the database has exactly these rows already.
// Errors: ErrNotEmpty, ErrDiffers, ErrNewer, and those of the source, the file or the connection.
func Load(ctx context.Context, cfg Config, source Source) (Summary, error) {
	return sqldb.Load(ctx, cfg, source)
}
