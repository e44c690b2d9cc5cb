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
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
)

// Max is the largest number of records in the list.
const Max = 1_000_000

// ErrFull is returned by Revoke if there are Max revocations, or the project has its share of them.
var ErrFull = fmt.Errorf("revocation: %d participants have revoked tokens, and this is the limit: "+
	"withdraw the API key that has signed the token", Max)

// ErrNotCommitted is wrapped by the error of Revoke if Raft has not taken a revocation. The nodes that were reached
// enforce it, and commit it later.
var ErrNotCommitted = errors.New("revocation: not committed")

// shareError is the ErrFull of a project that has its share.
type shareError struct{}

func (shareError) Error() string {
	return "revocation: the project has revoked the tokens of as many participants as the mesh keeps for it: withdraw the API key that has signed them"
}

func (shareError) Unwrap() error { return ErrFull }

// Config configures a Store.
type Config struct {
	// Timeout limits the wait for the other nodes. Default 3 s.
	Timeout time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Timeout: 3 * time.Second} }

// Deps holds the functions of the node that a Store uses. They are called concurrently.
type Deps struct {
	Cluster *cluster.Cluster
	Store   *kv.Store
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

	watcher    *kv.Watcher
	makingRoom sync.Mutex

	mu     sync.Mutex
	total  int         // guarded by mu; the number of records
	tagged map[tag]int // guarded by mu; the same for each tag
}

// New registers the service.
func New(cfg Config, deps Deps, log *slog.Logger) *Store {
	s := &Store{
		cfg: cfg, deps: deps, log: log, cluster: deps.Cluster, caughtUp: make(chan struct{}),
		watcher: deps.Store.Watch(keyPrefix), tagged: map[tag]int{},
	}
	s.register()
	return s
}

// before returns the value of a key's record, or 0.
func (s *Store) before(k key) int64 {
	return int64(s.deps.Store.Get(k.stored()).Version) // #nosec G115 -- the same bits
}

// CaughtUp is closed when this node knows all revocations from before its start. Until then Revoked can miss some.
func (s *Store) CaughtUp() <-chan struct{} { return s.caughtUp }

// Revoked reports whether Revoke has covered a token whose validity began at that time. A token without such a time counts as older
// than every revocation. For a participant's token use Refuses, which knows all kinds of record.
func (s *Store) Revoked(room mesh.RoomName, who mesh.Identity, notBefore time.Time) bool {
	before := s.before(keyOf(room, who))
	return before != 0 && (notBefore.IsZero() || notBefore.Unix() < before)
}

// Revoke revokes the tokens of a participant whose validity began before the given time. It returns nil when that is committed and all members
// enforce it, and an *UnconfirmedError if some are silent or did not confirm it within Config.Timeout. Other errors: ErrFull, ErrNotCommitted.
func (s *Store) Revoke(ctx context.Context, room mesh.RoomName, who mesh.Identity, before time.Time) error {
	return s.publish(ctx, record{keyOf(room, who), before.Unix()})
}

// publish adds records of one project to the lists of all nodes. Errors: as Revoke.
func (s *Store) publish(ctx context.Context, news ...record) error {
	if s.checkRoom(news) != nil {
		floors, err := s.makeRoom(ctx, news)
		if err != nil {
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
	go func() { committed <- s.commit(ctx, news) }()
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
	s.refresh()
	s.mu.Lock()
	defer s.mu.Unlock()
	needed := 0
	for _, r := range list {
		if s.before(r.key) == 0 {
			needed++
		}
	}
	switch free := Max - s.total; {
	case needed == 0:
		return nil
	case needed > free:
		return ErrFull
	case s.tagged[list[0].key.project()] >= free:
		return shareError{}
	}
	return nil
}

// commit returns nil when Raft has the records, or later ones.
func (s *Store) commit(ctx context.Context, list []record) error {
	if err := s.deps.Store.Put(ctx, storedRecords(list)...); !errors.Is(err, kv.ErrStale) {
		return err
	}
	return nil
}

// add enforces revocations on this node, which commits them later unless another one does. Its only error is ErrFull.
// It takes more than Max, because nodes that are asked at once can all grant the last place.
func (s *Store) add(list []record) error {
	s.mu.Lock()
	full := s.total >= 2*Max
	s.mu.Unlock()
	if full {
		return ErrFull
	}
	s.deps.Store.Offer(storedRecords(slices.DeleteFunc(slices.Clone(list), s.covered))...)
	s.refresh()
	return nil
}
