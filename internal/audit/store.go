package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file takes the lines from the outbox to the database.

const (
	linesPerRequest = 1000
	sendPause       = 100 * time.Millisecond // gathers the lines of a busy node
	lastSendTimeout = time.Second            // at the node's stop, and before a read
	sendRetry       = 2 * time.Second
	expireInterval  = time.Hour
	warnAfter       = 10 * time.Minute
)

// Database has the audit log of the whole mesh. Each request may be repeated.
type Database interface {
	// Do returns ErrNoTable, wrapped, if the database is kept by a release that has no audit log there.
	Do(context.Context, *Request) (*Response, error)
}

// ErrNoTable means that the database has no lines yet.
var ErrNoTable = errors.New("the database is on a node of release 0.4, and takes the audit log after its upgrade")

// Request asks a Database for one of its fields. It is JSON between nodes.
type Request struct {
	Write  []Line        `json:"write,omitempty"` // A line whose Position is taken changes nothing.
	Erase  *Erasure      `json:"erase,omitempty"` // → Erased, Rest
	Find   *Query        `json:"find,omitempty"`  // → Page
	Expire time.Duration `json:"expire_ns,omitempty"`
}

// Erasure asks for one step of an erasure, so that none takes long however many lines there are.
type Erasure struct {
	Person // empty for all who have a tombstone

	// Where the step begins, at first zero.
	Search int    `json:"search,omitempty"`
	Before []byte `json:"before,omitempty"`
}

// Person is a user or an identity.
type Person struct {
	Project mesh.Project `json:"project"`
	ID      string       `json:"id"`
}

// Response is the result of a Request.
type Response struct {
	Page   Page `json:"page,omitzero"`
	Erased int  `json:"erased,omitempty"` // number of changed lines

	Rest *Erasure `json:"rest,omitempty"` // the next step

	Space Space `json:"space,omitempty"` // after a Write
}

// Space says how much the database's disk has left. Empty is plenty.
type Space string

// The shortages.
const (
	SpaceScarce Space = "scarce" // The lines are written.
	SpaceNone   Space = "none"   // They are not.
)

var errNoSpace = errors.New("the disk of its leader has no room to spare for them: enlarge the voters' disks")

// Store is a node's access to the audit log in the database. It is safe for concurrent use.
type Store struct {
	log     *Log
	db      Database
	keep    time.Duration
	failure atomic.Pointer[failure]
}

type failure struct {
	since time.Time
	err   error
}

// NewStore connects a log that has an outbox to the database, which keeps lines for so long; 0 is for ever.
func NewStore(l *Log, db Database, keep time.Duration) *Store {
	return &Store{log: l, db: db, keep: keep}
}

// Run sends the lines until ctx ends. It returns nil.
func (s *Store) Run(ctx context.Context) error {
	var (
		box                = s.log.outbox
		imported           bool
		importAt, expireAt time.Time
	)
	for ctx.Err() == nil {
		if !imported && !time.Now().Before(importAt) {
			inFile := box.turn.Do(ctx, func() error { return s.log.importFile(ctx) })
			if imported, importAt = inFile == nil, time.Now().Add(time.Minute); !imported && ctx.Err() == nil {
				s.log.log.Warn("the lines of audit.file are not copied to the database yet", "err", inFile)
			}
		}
		err := s.send(ctx)
		if ctx.Err() != nil {
			break
		}
		if s.note(err); err != nil {
			box.sync()
			wait.For(ctx, sendRetry)
			continue
		}
		if s.keep > 0 && !time.Now().Before(expireAt) {
			expireAt = time.Now().Add(expireInterval)
			_, _ = s.db.Do(ctx, &Request{Expire: s.keep}) // What it leaves goes the next time.
		}
		wait.For(ctx, sendPause)
		wait.ForWake(ctx, time.Minute, box.grown)
	}
	if s.failure.Load() == nil {
		s.catchUp(context.WithoutCancel(ctx))
	}
	if box.sync(); imported {
		_ = s.log.markImported(time.Now()) // Otherwise the next start sends some lines again.
	}
	return nil
}

func (s *Store) note(err error) {
	switch last := s.failure.Load(); {
	case err == nil:
		s.failure.Store(nil)
	case last == nil:
		s.failure.Store(&failure{time.Now(), err})
	default:
		s.failure.Store(&failure{last.since, err})
	}
}

// send stores the segments that the outbox has now, and the lines that it does not take.
func (s *Store) send(ctx context.Context) error {
	inMemory := s.log.outbox.turn.Do(ctx, func() error {
		return s.log.bypassOutbox(ctx, func(lines []byte) error { return s.sendLines(ctx, lines) })
	})
	return cmp.Or(inMemory, s.sendSegments(ctx))
}

func (s *Store) sendSegments(ctx context.Context) error {
	box := s.log.outbox
	newest := box.newest()
	for more := true; more; {
		if err := box.turn.Do(ctx, func() error {
			name, err := box.oldest()
			if more = name != ""; !more {
				return err
			}
			if err := s.sendSegment(ctx, name); err != nil {
				return err
			}
			more = name < newest
			return box.removeOldest()
		}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) sendSegment(ctx context.Context, name string) error {
	segment, err := os.ReadFile(name) // #nosec G304 -- in the outbox
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.sendLines(ctx, segment)
}

func (s *Store) sendLines(ctx context.Context, segment []byte) error {
	var lines []Line
	for text := range bytes.Lines(segment) {
		if line, ok := Decode(text); ok { // A power failure may have torn one.
			lines = append(lines, line)
		}
		if len(lines) == linesPerRequest {
			if err := s.write(ctx, lines); err != nil {
				return err
			}
			lines = nil
		}
	}
	return s.write(ctx, lines)
}

func (s *Store) write(ctx context.Context, lines []Line) error {
	if len(lines) == 0 {
		return nil
	}
	a, err := s.db.Do(ctx, &Request{Write: lines})
	if err != nil {
		return err
	}
	if s.log.rationed.Store(a.Space != ""); a.Space == SpaceNone {
		return errNoSpace
	}
	return nil
}

// catchUp sends what has been added to the log, if that is quick.
func (s *Store) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastSendTimeout)
	defer cancel()
	if s.log.inTurn(ctx, func() {}) == nil {
		_ = s.send(ctx) // Run repeats it.
	}
}

// Find returns the lines of all nodes that a query selects. It fails if the database is away.
func (s *Store) Find(ctx context.Context, q Query) (Page, error) {
	s.catchUp(ctx)
	a, err := s.db.Do(ctx, &Request{Find: &q})
	if err != nil {
		return Page{}, err
	}
	return a.Page, nil
}

// Erase is Log.Erase, and then EraseStored. It returns the number of changed lines.
func (s *Store) Erase(ctx context.Context, who Person) (int, error) {
	waiting, inFiles := s.log.Erase(ctx, who)
	stored, inDatabase := s.EraseStored(ctx, who)
	return waiting + stored, errors.Join(inFiles, inDatabase)
}

// EraseStored takes a person out of the lines in the database, and returns their number. With the zero Person it takes
// everybody out of the lines from before their erasure.
func (s *Store) EraseStored(ctx context.Context, who Person) (lines int, _ error) {
	for step := (&Erasure{Person: who}); step != nil; {
		a, err := s.db.Do(ctx, &Request{Erase: step})
		if errors.Is(err, ErrNoTable) {
			break
		} else if err != nil {
			return lines, err
		}
		lines, step = lines+a.Erased, a.Rest
	}
	return lines, nil
}

// Problem says why lines wait, or is empty. It is urgent if they are in memory only.
func (s *Store) Problem() (text string, urgent bool) {
	if text := s.log.Problem(); text != "" {
		return text, true
	}
	if f := s.failure.Load(); f != nil && time.Since(f.since) >= warnAfter {
		return fmt.Sprintf("lines of the audit log wait for the database, and only this node has them: %v", f.err), false
	}
	if s.log.rationed.Load() {
		return fmt.Sprintf("the database is short of space, so each actor may make only %d audited requests a day: "+
			"enlarge the voters' disks", rationDaily), false
	}
	return "", false
}
