package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
)

var (
	// ErrNewer means that a later release has migrated the database.
	ErrNewer = errors.New("the calls database is of a newer release")
	// ErrMissing means that there is no SQLite file, or that the database has no tables.
	ErrMissing = errors.New("the calls database is missing")
)

// Engine is SQLite or PostgreSQL.
type Engine interface {
	// Do calls work, and executes the statements that it leaves in the session. The work of a kind that writes is one transaction.
	// After a failure, work may be called again. It may also go on after Do has returned an error.
	Do(ctx context.Context, k Kind, user string, work func(*Session) error) error
	Dump(ctx context.Context, w io.Writer) (Summary, error)
	Close() error
}

// Kind sorts work by what waits for it, so that an engine can keep slow work out of the way of urgent work.
type Kind uint8

// The kinds of work.
const (
	KindLookUp  Kind = iota // reads users, or the call of an idempotency key: a ring waits for it
	KindRead                // reads other rows by an index
	KindUpdate              // changes one user
	KindJournal             // writes a batch of calls
	KindScan                // reads many rows
	KindSweep               // changes many rows

	// No other work waits behind these.
	KindReadTimelines
	KindWriteTimelines
)

// Writes reports whether work of this kind may change rows.
func (k Kind) Writes() bool {
	return k == KindUpdate || k == KindJournal || k == KindSweep || k == KindWriteTimelines
}

// Config says which database to open.
type Config struct {
	Postgres string // a URL; empty for SQLite
	File     string // of SQLite
	Create   bool   // a missing database is created
	// Dial connects to PostgreSQL. Nil: the system's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Open opens a database and migrates it. Errors: ErrMissing, ErrNewer, and those of the file or the connection.
func Open(ctx context.Context, cfg Config) (Engine, error) {
	open := openSQLite
	if cfg.Postgres != "" {
		open = openPostgres
	}
	e, err := open(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	return e, nil
}
