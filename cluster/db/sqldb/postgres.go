package sqldb

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
)

const (
	connectTimeout = 5 * time.Second // for each host, unless the URL has connect_timeout
	migrationTries = 20              // another node can be first at each file, and at each table of versions
)

var errClosed = errors.New("the database is closed")

// postgresEngine has a queue for each kind of work. Each connection takes jobs from one queue.
type postgresEngine struct {
	cfg    *pgx.ConnConfig
	queues map[Kind]chan *job // without buffers: the callers wait in them, for as long as their contexts allow

	ctx  context.Context //nolint:containedctx // of the connections; ends with close
	stop func()
	wg   sync.WaitGroup

	pinging    atomic.Bool // one of the ready connections is busy with a ping, so the other has to stay free
	metStandby atomic.Bool // a connection has led to a standby since the latest write

	mu       sync.Mutex
	outdated chan struct{} // guarded by mu; closed and replaced when the open connections may lead to the wrong server
}

var _ Engine = (*postgresEngine)(nil)

// CheckPostgres returns an error unless source is a valid Config.Postgres. The error does not quote it, since it may contain a password.
func CheckPostgres(source string) error {
	u, err := url.Parse(source)
	if err == nil && (u.Scheme == "postgres" || u.Scheme == "postgresql") {
		if _, err = pgx.ParseConfig(source); err == nil {
			return nil
		}
	}
	return errors.New("is not a URL of PostgreSQL: write it as postgres://user:password@host:5432/database, or leave it out for SQLite")
}

func connectionConfig(cfg Config) (*pgx.ConnConfig, error) {
	c, err := pgx.ParseConfig(cfg.Postgres)
	if err != nil {
		return nil, fmt.Errorf("the database %w", CheckPostgres(cfg.Postgres))
	}
	// A statement without a name travels with its parameters. That saves the round trip that prepares it, and leaves nothing in the server's
	// session, which PgBouncer gives to another client after each transaction.
	if !strings.Contains(cfg.Postgres, "default_query_exec_mode=") {
		c.DefaultQueryExecMode = pgx.QueryExecModeExec
	}
	if c.ConnectTimeout == 0 {
		c.ConnectTimeout = connectTimeout
	}
	severalHosts := slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != c.Host || f.Port != c.Port })
	if severalHosts && !strings.Contains(cfg.Postgres, "target_session_attrs=") && c.ValidateConnect == nil {
		c.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
	if cfg.Dial != nil {
		c.DialFunc = cfg.Dial
	}
	return c, nil
}

func openPostgres(ctx context.Context, cfg Config) (Engine, error) {
	c, err := connectionConfig(cfg)
	if err != nil {
		return nil, err
	}
	e := &postgresEngine{cfg: c, queues: map[Kind]chan *job{}, outdated: make(chan struct{})}
	e.ctx, e.stop = context.WithCancel(context.WithoutCancel(ctx))
	for _, k := range []Kind{KindLookUp, KindRead, KindUpdate, KindJournal, KindScan, KindReadTimelines, KindWriteTimelines} {
		e.queues[k] = make(chan *job)
	}
	e.queues[KindSweep] = e.queues[KindScan]
	for _, k := range []Kind{KindLookUp, KindLookUp, KindRead, KindUpdate, KindUpdate, KindJournal, KindScan, KindReadTimelines, KindWriteTimelines} {
		c := &connection{engine: e, queue: e.queues[k], ready: k == KindLookUp, groups: k == KindLookUp || k == KindRead || k == KindUpdate}
		e.wg.Go(c.run)
	}
	if err := migratePostgres(ctx, c, cfg.Create); err != nil {
		_ = e.Close()
		return nil, err
	}
	return e, nil
}

// migratePostgres tries again if another node migrates at the same time. It takes no advisory lock, because that would belong to a session.
func migratePostgres(ctx context.Context, c *pgx.ConnConfig, create bool) (err error) {
	db := stdlib.OpenDB(*c)
	defer func() { _ = db.Close() }()
	for range migrationTries {
		err = migrate(ctx, goose.DialectPostgres, db, create)
		if !slices.Contains([]string{uniqueViolation, duplicateColumn, duplicateTable, duplicateObject, deadlockDetected}, sqlState(err)) {
			break
		}
	}
	return err
}

// The codes of errors, from appendix A of PostgreSQL's manual.
const (
	uniqueViolation     = "23505"
	readOnlyTransaction = "25006"
	deadlockDetected    = "40P01"
	duplicateColumn     = "42701"
	duplicateObject     = "42710"
	duplicateTable      = "42P07"
)

// sqlState returns the code of an error that the server has sent, or else "".
func sqlState(err error) string {
	if sent, ok := errors.AsType[*pgconn.PgError](err); ok {
		return sent.Code
	}
	return ""
}

func (e *postgresEngine) Do(ctx context.Context, k Kind, user string, work func(*Session) error) error {
	j := &job{ctx: ctx, writes: k.Writes(), user: user, work: work, done: make(chan error, 1)}
	select {
	case e.queues[k] <- j:
	case <-ctx.Done():
		return ctx.Err()
	case <-e.ctx.Done():
		return errClosed
	}
	select {
	case err := <-j.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// whenOutdated returns a channel that the next call of reconnectAll closes.
func (e *postgresEngine) whenOutdated() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.outdated
}

// reconnectAll makes each connection start anew before its next job.
func (e *postgresEngine) reconnectAll() {
	e.mu.Lock()
	defer e.mu.Unlock()
	close(e.outdated)
	e.outdated = make(chan struct{})
}

func (e *postgresEngine) Close() error {
	e.stop()
	e.wg.Wait()
	return nil
}
