package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file turns work into commands of the log, without waiting for earlier commits.
//
// Work that only writes is not executed here at all. Work that reads must see the commands that are still on their way.
// So it runs in a trial: a transaction that executes those first, and that is never committed.

// bulkAtOnce limits the commands with timelines that are on their way, and so what they add to the next write's wait.
const bulkAtOnce = 2

var errSucceeded = errors.New("another leadership has begun")

// Log is the log of a replicated database, during one leadership.
type Log interface {
	// Append adds a command, which is applied only if all earlier ones are. done gets the result of File.Apply.
	Append(command []byte, done func(result any, err error)) error
	// Confirm returns nil if no other node has become the leader before the call.
	Confirm(ctx context.Context) error
}

// leader is the Engine of a File whose node leads.
type leader struct {
	file        *File
	log         Log
	slots, bulk chan struct{} // have an element for each work that writes

	pending  []*proposal // guarded by the engine's turn; appended, and not yet applied
	proposed int         // guarded by the engine's turn
}

// proposal is a command of this leader.
type proposal struct {
	command
	number int // counts from 1
	bulk   bool

	done chan struct{} // closed when the next two are set
	out  outcome
	err  error
}

// trial is a transaction that has a leader's pending commands up to a number.
type trial struct {
	tx   *sql.Tx
	of   *leader
	upTo int
	bulk bool // it also has those with timelines
}

func (e *sqliteEngine) endTrial() {
	if e.trial != nil {
		_ = e.trial.tx.Rollback() // fails if an error has ended the transaction
		e.trial = nil
	}
}

// Lead returns the engine for a leadership, with at most so many commands on their way. The file has all that was
// committed before. Its schema may be an older one: see Migrate.
func (f *File) Lead(log Log, atOnce int) Engine {
	l := &leader{file: f, log: log, slots: make(chan struct{}, atOnce), bulk: make(chan struct{}, bulkAtOnce)}
	f.leader.Store(l)
	return l
}

// Do implements Engine.
func (l *leader) Do(ctx context.Context, k Kind, user string, work func(*Session) error) error {
	if !k.Writes() {
		if err := l.log.Confirm(ctx); err != nil {
			return err
		}
		return l.file.use(func(e *sqliteEngine) error { return e.Do(ctx, k, user, work) })
	}
	if k != KindWriteTimelines {
		_, err := l.write(ctx, k, work)
		return err
	}
	if err := take(ctx, l.bulk); err != nil {
		return err
	}
	defer func() { <-l.bulk }()
	took, err := l.write(ctx, k, work)
	wait.For(ctx, min(bulkAtOnce*took, maxTimelinesPause)) // as in writeTimelines
	return err
}

func take(ctx context.Context, slots chan<- struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// write returns how long the file has taken to store the work.
func (l *leader) write(ctx context.Context, k Kind, work func(*Session) error) (time.Duration, error) {
	if err := take(ctx, l.slots); err != nil {
		return 0, err
	}
	var d draft
	var own, last *proposal
	err := l.file.use(func(e *sqliteEngine) error {
		return e.inTrialTurn(ctx, func() (err error) {
			if d, err = l.try(e, k, work); err == nil && len(d.writes) > 0 {
				own, err = l.propose(e, k, d)
			}
			if len(l.pending) > 0 {
				last = l.pending[len(l.pending)-1]
			}
			if err != nil || last == nil {
				e.endTrial()
			}
			return err
		})
	})
	if own == nil {
		<-l.slots
	}
	if err == nil && last != nil { // Also work that writes nothing may have seen what is not committed yet.
		err = last.await(ctx)
	}
	if err == nil && own == nil {
		err = l.log.Confirm(ctx)
	}
	switch {
	case err != nil:
		return 0, err
	case own == nil:
		return 0, d.refusal
	case own.out.refusal != nil:
		return own.out.took, own.out.refusal
	}
	for i, count := range d.counts {
		if count != nil {
			*count += own.out.changed[i]
		}
	}
	return own.out.took, nil
}

func (p *proposal) await(ctx context.Context) error {
	select {
	case <-p.done:
		return p.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// draft is what work has asked for.
type draft struct {
	writes  []sqlWrite
	counts  []*int // by write, unless a trial has executed them
	tried   bool
	refusal error // of the work, or of a statement; then there are no writes
}

// try calls work. It executes its statements only if one of them reads.
func (l *leader) try(e *sqliteEngine, k Kind, work func(*Session) error) (d draft, err error) {
	if l.file.leader.Load() != l {
		return d, errSucceeded
	}
	s := new(Session)
	s.Send = func() error { return l.send(e, k, &d, s.Take()) }
	if d.refusal = work(s); d.refusal == nil && (d.tried || slices.ContainsFunc(s.Waiting, statement.reads)) {
		d.refusal = s.Send()
	}
	for _, st := range s.Take() {
		if d.refusal == nil {
			d.counts, d.refusal = append(d.counts, st.changed), d.add(st)
		}
	}
	if d.refusal != nil {
		d.writes = nil
		e.endTrial()
	}
	if ofMachine(d.refusal) {
		return d, d.refusal
	}
	return d, nil
}

func (st statement) reads() bool { return st.row != nil }

func (d *draft) add(st statement) error {
	w, err := writeOf(st)
	d.writes = append(d.writes, w)
	return err
}

// send executes statements in the trial, and notes those that write.
func (l *leader) send(e *sqliteEngine, k Kind, d *draft, statements []statement) error {
	if !d.tried {
		if err := l.catchUp(e, k == KindWriteTimelines || k == KindSweep); err != nil {
			return err
		}
		d.tried = true
	}
	for _, st := range statements {
		if err := execute(context.Background(), e.trial.tx, st); err != nil {
			return err
		}
		if !st.reads() {
			if err := d.add(st); err != nil {
				return err
			}
		}
	}
	return nil
}

// catchUp gives the engine a trial with the pending commands. Only bulk work and sweeps read what bulk work writes.
func (l *leader) catchUp(e *sqliteEngine, bulk bool) error {
	if t := e.trial; t == nil || t.of != l || t.bulk != bulk {
		e.endTrial()
		tx, err := e.begin()
		if err != nil {
			return err
		}
		e.trial = &trial{tx: tx, of: l, bulk: bulk}
	}
	for _, p := range l.pending {
		if p.number > e.trial.upTo && (bulk || !p.bulk) {
			if _, err := p.execute(e.trial.tx); err != nil {
				return err
			}
		}
	}
	e.trial.upTo = l.proposed
	return nil
}

// propose appends a command. Its end frees the caller's slot.
func (l *leader) propose(e *sqliteEngine, k Kind, d draft) (*proposal, error) {
	p := &proposal{
		command: command{rand.Uint64(), d.writes}, // #nosec G404 -- it is no secret
		number:  l.proposed + 1, bulk: k == KindWriteTimelines, done: make(chan struct{}),
	}
	b, err := p.encode()
	if err == nil {
		err = l.log.Append(b, func(result any, err error) {
			p.out, _ = result.(outcome)
			p.err = err
			close(p.done)
			<-l.slots
		})
	}
	if err != nil {
		return nil, err
	}
	l.pending, l.proposed = append(l.pending, p), p.number
	if d.tried {
		e.trial.upTo = p.number
	}
	return p, nil
}

// Dump implements Engine.
func (l *leader) Dump(ctx context.Context, w io.Writer) (summary Summary, err error) {
	if err := l.log.Confirm(ctx); err != nil {
		return summary, err
	}
	err = l.file.use(func(e *sqliteEngine) (err error) {
		summary, err = e.Dump(ctx, w)
		return err
	})
	return summary, err
}

// Close implements Engine. The file stays open.
func (*leader) Close() error { return nil }

// Migrate brings a replicated database up to this release. The statements go through the log, so a copy gets them
// whatever its node's release, and also if that is away now.
func Migrate(ctx context.Context, e Engine) error {
	var has version
	if err := e.Do(ctx, KindRead, "", func(s *Session) error {
		s.Each(`SELECT (SELECT max(version_id) FROM `+formatTable+`), (SELECT max(version_id) FROM `+additionsTable+`)`,
			nil, []any{&has.Format, &has.Additions}, func() error { return nil })
		return nil
	}); err != nil {
		return err
	}
	if knows := latestVersion().Format; has.Format > knows {
		return fmt.Errorf("%w: it has format %d, this release knows %d: upgrade this node", ErrNewer, has.Format, knows)
	}
	err := migrateIn(ctx, e, formatTable, schemaFiles("migrations"), has.Format)
	if err == nil {
		err = migrateIn(ctx, e, additionsTable, schemaFiles("additions"), has.Additions)
	}
	return err
}

func migrateIn(ctx context.Context, e Engine, counter string, files []string, applied int) error {
	for i := applied; i < len(files); i++ {
		text, _ := migrations.ReadFile(files[i]) // It is embedded.
		if err := e.Do(ctx, KindSweep, "", func(s *Session) error {
			s.Exec(string(text))
			s.Exec(`INSERT INTO `+counter+` (version_id, is_applied) VALUES (?, ?)`, i+1, true)
			return nil
		}); err != nil {
			return fmt.Errorf("%s: %w", files[i], err)
		}
	}
	return nil
}
