package sqldb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// The limits of a connection to PostgreSQL.
const (
	MaxGroup     = 100
	GroupTimeout = 8 * time.Second  // for a group, which goes on when its callers give up, since a cancellation would cost the connection
	PingAfter    = 10 * time.Second // without a job, for a connection that is kept ready
	closeAfter   = 5 * time.Minute  // without a job, for the others
	CloseTimeout = time.Second
)

// ErrSilent means that a group of jobs has exceeded GroupTimeout.
var ErrSilent = fmt.Errorf("PostgreSQL has not answered within %s", GroupTimeout)

// job is the work of one caller.
type job struct {
	ctx    context.Context //nolint:containedctx // of the caller
	writes bool
	user   string // the one that it changes; may be empty
	work   func(*Session) error
	done   chan error // has room for the result
}

// connection executes the jobs of a queue on one connection to PostgreSQL, which it opens when it needs it. It belongs to the goroutine of run.
type connection struct {
	engine *postgresEngine
	queue  <-chan *job
	ready  bool // it is kept open, because opening takes up to six round trips
	groups bool // it executes all waiting jobs together, so that distance does not limit their rate

	conn     *pgx.Conn       // nil while it is closed
	outdated <-chan struct{} // of conn
}

func (c *connection) run() {
	defer c.close()
	for c.engine.ctx.Err() == nil {
		idle := closeAfter
		if c.ready {
			idle = PingAfter
			if c.conn == nil {
				c.ping()
			}
		}
		select {
		case j := <-c.queue:
			c.serve(j)
		case <-c.outdated:
			c.close()
		case <-time.After(idle):
			if !c.ready {
				c.close()
			} else if c.conn != nil && !c.engine.pinging.Swap(true) {
				c.ping()
				c.engine.pinging.Store(false)
			}
		case <-c.engine.ctx.Done():
		}
	}
}

// ping opens the connection, or replaces a dead one, before a job needs it.
func (c *connection) ping() {
	_ = c.execute([]*job{{work: (*Session).Ping}}) // the next job reports the problem
}

// serve executes a job, with the others that wait. The jobs of a group change different users, and lock them in the same order on all nodes.
func (c *connection) serve(first *job) {
	jobs := []*job{first}
	for more := c.groups; more && len(jobs) < MaxGroup; {
		select {
		case j := <-c.queue:
			jobs = append(jobs, j)
		default:
			more = false
		}
	}
	slices.SortStableFunc(jobs, func(a, b *job) int { return strings.Compare(a.user, b.user) })
	for len(jobs) > 0 {
		var group, later []*job
		for _, j := range jobs {
			switch {
			case j.ctx.Err() != nil:
				j.done <- j.ctx.Err()
			case j.user != "" && len(group) > 0 && group[len(group)-1].user == j.user:
				later = append(later, j)
			default:
				group = append(group, j)
			}
		}
		if jobs = later; len(group) > 0 {
			c.finish(group)
		}
	}
}

// finish executes a group and gives its jobs their results. If a statement fails, it halves the group, so that only the job at fault fails.
func (c *connection) finish(group []*job) {
	err := c.execute(group)
	if err != nil && c.conn != nil && len(group) > 1 {
		c.finish(group[:len(group)/2])
		c.finish(group[len(group)/2:])
		return
	}
	for _, j := range group {
		j.done <- err
	}
}

// execute executes a group. It does so a second time if the cause of a failure was a deadlock, or a connection that had been open before.
func (c *connection) execute(group []*job) error {
	var ctx context.Context
	var cancel func()
	if c.groups {
		ctx, cancel = context.WithTimeoutCause(c.engine.ctx, GroupTimeout, ErrSilent)
	} else {
		ctx, cancel = context.WithCancel(group[0].ctx)
		defer context.AfterFunc(c.engine.ctx, cancel)()
	}
	defer cancel()
	select {
	case <-c.outdated:
		c.close()
	default:
	}
	wasOpen := c.conn != nil
	err := c.attempt(ctx, group)
	if ctx.Err() == nil && (wasOpen && c.conn == nil || sqlState(err) == deadlockDetected) {
		err = c.attempt(ctx, group)
	}
	if err != nil && errors.Is(context.Cause(ctx), ErrSilent) {
		if wasOpen { // its server may be gone without a word, and then so is that of the other connections
			c.engine.reconnectAll()
		}
		return fmt.Errorf("%w: %w", ErrSilent, err)
	}
	return err
}

// attempt executes a group once. It leaves the connection fit for the next one, or closed.
func (c *connection) attempt(ctx context.Context, group []*job) (err error) {
	if c.conn == nil {
		outdated := c.engine.whenOutdated()
		if c.conn, err = pgx.ConnectConfig(ctx, c.engine.cfg); err != nil {
			return err
		}
		if c.outdated = outdated; c.conn.PgConn().ParameterStatus("in_hot_standby") == "on" {
			c.engine.metStandby.Store(true)
		}
	}
	switch err = pipeline(ctx, c.conn, group); {
	case sqlState(err) == readOnlyTransaction: // the server is a standby, and the address may lead to the primary by now
		c.engine.metStandby.Store(true)
		c.close()
	case c.conn.IsClosed():
		c.close()
	case c.conn.PgConn().TxStatus() != 'I':
		if _, failed := c.conn.Exec(ctx, "ROLLBACK"); failed != nil {
			c.close()
		}
	case err == nil && group[0].writes && c.engine.metStandby.Swap(false): // this is the primary, but other connections may still read at the standby
		c.engine.reconnectAll()
		c.outdated = c.engine.whenOutdated()
	}
	return err
}

func (c *connection) close() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.engine.ctx), CloseTimeout)
		defer cancel()
		_ = c.conn.Close(ctx) // the socket is closed in any case
	}
	c.conn, c.outdated = nil, nil
}
