package revocation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Max is the largest number of records in the list.
const Max = 1_000_000

// ErrFull is returned by Revoke if there are Max revocations, or the project has its share of them.
var ErrFull = fmt.Errorf("revocation: %d participants have revoked tokens, and this is the limit: "+
	"withdraw the API key that has signed the token", Max)

// ErrNotCommitted is wrapped by the error of Revoke if the table has not taken a revocation. The nodes that were reached enforce it, and commit
// it later.
var ErrNotCommitted = errors.New("revocation: not committed")

// shareError is the ErrFull of a project that has its share.
type shareError struct{}

func (shareError) Error() string {
	return "revocation: the project has revoked the tokens of as many participants as the mesh keeps for it: withdraw the API key that has signed them"
}

func (shareError) Unwrap() error { return ErrFull }

// Config configures a Store.
type Config struct {
	// File stores the revocations. Required. It need not exist.
	File string
	// Interval is how often revocations are saved again that the table or the file lacks. Default 10 s.
	Interval time.Duration
	// Timeout limits the wait for the other nodes. Default 3 s.
	Timeout time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Interval: 10 * time.Second, Timeout: 3 * time.Second} }

// Deps holds the functions of the node that a Store uses. They are called concurrently.
type Deps struct {
	Cluster *cluster.Cluster
	// Table makes revocations last.
	Table   Table
	Changed func() // called after revocations were added: participants who have joined with such a token have to leave
}

// UnconfirmedError names the nodes that have not confirmed a revocation in time. They get it when they can be reached again.
type UnconfirmedError struct{ Nodes []mesh.NodeID }

// Error implements error.
func (e *UnconfirmedError) Error() string {
	names := make([]string, len(e.Nodes))
	for i, n := range e.Nodes {
		names[i] = string(n)
	}
	return "revocation: not confirmed by " + strings.Join(names, ", ")
}

// Store contains the revoked tokens of the mesh, as known to this node. It is safe for concurrent use.
type Store struct {
	cfg  Config
	deps Deps
	log  *slog.Logger

	cluster  *cluster.Cluster
	store    *cluster.Method[pb.Question, pb.Answer]
	exchange *cluster.StreamMethod[pb.Question, pb.Answer]
	caughtUp chan struct{} // closed when the list has all that was revoked before the start

	mu          sync.RWMutex
	before      map[key]int64  // guarded by mu
	digests     [groups]uint64 // guarded by mu
	tagged      map[tag]int    // guarded by mu; the number of keys with each tag
	uncommitted map[key]int64  // guarded by mu; revocations that were not seen in the table yet

	storing sync.Mutex // held while the list changes, and until the file has the change; taken before mu
	file    file       // guarded by storing
	unsaved bool       // guarded by storing: the file lacks revocations, because the disk refused them
}

// New reads the file and registers the service. It fails if the file cannot be read.
func New(cfg Config, deps Deps, log *slog.Logger) (*Store, error) {
	s := &Store{cfg: cfg, deps: deps, log: log, before: map[key]int64{}, tagged: map[tag]int{}, file: file{name: cfg.File}}
	s.caughtUp, s.uncommitted = make(chan struct{}), map[key]int64{}
	list, err := s.file.read()
	if err != nil {
		return nil, fmt.Errorf("revocation: %w", err)
	}
	_, _ = s.take(list) // the file has at most Max
	s.cluster = deps.Cluster
	s.register()
	return s, nil
}

// CaughtUp is closed when this node knows all revocations from before its start. Until then Revoked can miss some.
func (s *Store) CaughtUp() <-chan struct{} { return s.caughtUp }

// Revoked reports whether Revoke has covered a token whose validity began at that time. A token without such a time counts as older
// than every revocation. For a participant's token use Refuses, which knows all kinds of record.
func (s *Store) Revoked(room mesh.RoomName, who mesh.Identity, notBefore time.Time) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.before) == 0 {
		return false
	}
	before, ok := s.before[keyOf(room, who)]
	return ok && (notBefore.IsZero() || notBefore.Unix() < before)
}

// Revoke revokes the tokens of a participant whose validity began before the given time. It returns nil when that is committed and all members
// enforce it, and an *UnconfirmedError if some are silent or did not confirm it within Config.Timeout. Other errors: ErrFull, ErrNotCommitted.
func (s *Store) Revoke(ctx context.Context, room mesh.RoomName, who mesh.Identity, before time.Time) error {
	return s.publish(ctx, record{keyOf(room, who), before.Unix()})
}

// publish adds records of one project to the lists of all nodes. Errors: as Revoke.
func (s *Store) publish(ctx context.Context, news ...record) error {
	if s.checkRoom(news) != nil {
		floors := s.floorsFor(news[0].key.project(), time.Now())
		_ = s.add(floors) // A floor always fits.
		if err := s.checkRoom(news); err != nil {
			return err
		}
		news = append(floors, news...)
	}
	if err := s.add(news); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	committed := make(chan error, 1)
	go func() { committed <- s.commitAll(ctx, news) }()
	others := slices.DeleteFunc(s.cluster.MemberIDs(), func(id mesh.NodeID) bool { return id == s.cluster.Self() })
	var missing []mesh.NodeID
	for _, r := range s.tell(ctx, others, news) {
		s.log.Warn("revocation not confirmed", "node", string(r.Node), "err", r.Err)
		missing = append(missing, r.Node)
	}
	if err := <-committed; err != nil {
		return fmt.Errorf("%w: %w", ErrNotCommitted, err)
	}
	if len(missing) > 0 {
		return &UnconfirmedError{missing}
	}
	return nil
}

// checkRoom returns an ErrFull unless there are places for records of one project. A project besides the default one
// gets no place once it has as many as are left, so it leaves half to the others.
func (s *Store) checkRoom(list []record) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	needed := 0
	for _, r := range list {
		if _, known := s.before[r.key]; !known {
			needed++
		}
	}
	switch free := Max - len(s.before); {
	case needed == 0:
		return nil
	case needed > free:
		return ErrFull
	case s.tagged[list[0].key.project()] >= free:
		return shareError{}
	}
	return nil
}

// count notes that a key is added (1) or removed (-1). The caller holds mu.
func (s *Store) count(k key, change int) {
	if t, ok := k.tag(); ok {
		if s.tagged[t] += change; s.tagged[t] == 0 {
			delete(s.tagged, t)
		}
	}
}

// add adds revocations, and writes them to the file. Its only error is ErrFull.
func (s *Store) add(list []record) error {
	s.storing.Lock()
	news, err := s.take(list)
	if len(news) > 0 || s.unsaved {
		failedBefore := s.unsaved
		if unsaved := s.save(news); unsaved != nil && !failedBefore {
			s.log.Warn("revocations not saved to their file, so backups of this node lack them", "err", unsaved)
		}
	}
	s.storing.Unlock()
	if len(news) > 0 && s.deps.Changed != nil {
		s.deps.Changed()
	}
	return err
}

// save adds new revocations to the file. If the file lacks others too, or half of it is outdated, it writes all. The caller holds storing.
func (s *Store) save(news []record) (err error) {
	s.mu.RLock()
	all := len(s.before)
	s.mu.RUnlock()
	if s.unsaved || s.file.records > 2*all+100 {
		err = s.file.replace(s.list(nil))
	} else {
		err = s.file.add(news)
	}
	s.unsaved = err != nil
	return err
}

// take adds revocations to the list in memory, and returns those that are new.
func (s *Store) take(list []record) (news []record, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if news, _ = s.takeLocked(list, true); len(news) > 0 { // first, because they make room
		s.dropCoveredLocked()
	}
	others, err := s.takeLocked(list, false)
	return append(news, others...), err
}

// takeLocked takes either the floors of a list, or the other records.
func (s *Store) takeLocked(list []record, floors bool) (news []record, err error) {
	for _, r := range list {
		if r.key.isFloor() != floors {
			continue
		}
		before, known := s.before[r.key]
		switch {
		case known && before >= r.before || s.coveredLocked(r):
			continue
		case known:
			s.digests[r.key[0]] -= record{r.key, before}.digest()
		case len(s.before) >= Max && !floors:
			err = ErrFull
			continue
		default:
			s.count(r.key, 1)
		}
		s.before[r.key] = r.before
		s.digests[r.key[0]] += r.digest()
		news = append(news, r)
		s.uncommitted[r.key] = r.before
	}
	return news, err
}

// list returns the revocations in the groups for which wanted returns true, or all if it is nil.
func (s *Store) list(wanted func(group int, digest uint64) bool) (out []record) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var in [groups]bool
	for i, d := range s.digests {
		in[i] = wanted == nil || wanted(i, d)
	}
	for k, before := range s.before {
		if in[k[0]] {
			out = append(out, record{k, before})
		}
	}
	return out
}

// Run keeps the list, the table and the file alike until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	hasTable := make(chan struct{})
	running.Go(func() { s.follow(ctx, sync.OnceFunc(func() { close(hasTable) })) })
	select {
	case <-hasTable:
	case <-ctx.Done():
		return nil
	}
	s.fetchFromPartner(ctx) // It may have some that the table still lacks, as after a restore.
	close(s.caughtUp)
	for {
		_ = s.add(nil) // writes what the disk has refused; logged when it happened
		if s.commitRest(ctx); !wait.For(ctx, s.cfg.Interval) {
			return nil
		}
	}
}
