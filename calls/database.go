package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	databaseFile    = "calls.db"
	databaseTimeout = 10 * time.Second
	ringTimeout     = time.Second // a ring waits no longer for the database
	// visitTimeout is for the other requests that a device waits for. Far from the database, they may first have to open a connection.
	visitTimeout = 3 * time.Second
	openTimeout  = time.Minute
)

// database executes requests in PostgreSQL, in this node's SQLite file, or on the node that keeps it.
type database struct {
	s        *Service
	raft     Raft
	deny     *denyList
	placed   chan struct{} // wakes maintain when the mesh has got a database
	reopened chan struct{} // wakes denyList.maintain
	probed   atomic.Uint64 // the keeper's incarnation at the latest probe

	interimFile *interimFile
	claiming    turn // of the interim file

	written       atomic.Uint64 // counts the writes to this node's SQLite file
	checkpointing turn
	checkpointed  uint64 // guarded by checkpointing; the writes that the checkpoint in Raft covers

	saving sync.Mutex
	saved  placement // guarded by saving; the copy on disk

	mu          sync.Mutex
	known       placement     // guarded by mu
	view        *RaftView     // guarded by mu; known includes its placement
	interimSeen time.Time     // guarded by mu; when this node last knew the interim keeper to be there
	store       *store.Store  // guarded by mu; nil until it is open
	stamp       store.Stamp   // guarded by mu; of store
	opening     chan struct{} // guarded by mu; closed when the attempt in progress has ended
	openErr     error         // guarded by mu
	// The latest failure of a request that only reads, and of one that writes; nil after a success. Guarded by mu.
	readErr, writeErr error
}

func newDatabase(s *Service) *database {
	p := readPlacement(s.deps.Dir)
	d := &database{
		s: s, raft: raftOf(s), known: p, saved: p, interimSeen: time.Now(), interimFile: newInterimFile(s),
		placed: make(chan struct{}, 1), reopened: make(chan struct{}, 1), claiming: make(turn, 1), checkpointing: make(turn, 1),
	}
	d.deny = newDenyList(d)
	return d
}

// maintain keeps the placement on disk and in Raft up to date, until ctx ends.
func (d *database) maintain(ctx context.Context) {
	var logged logonce.Problems
	for running := true; running; {
		running = nextRound(ctx, d.placed)
		if err := d.savePlacement(); err != nil && logged.IsNew(keeperFile) {
			d.s.log.Warn("placement of the calls database not saved", "err", err)
		}
		if running && d.s.cluster.Quorum() { // What fails is repeated in the next round.
			_ = d.place(ctx, func(*placement) {})
			_ = d.checkpoint(ctx)
		}
	}
}

// nextRound waits for probePause or a signal, and reports false if ctx has ended.
func nextRound(ctx context.Context, wake <-chan struct{}) bool {
	select {
	case <-wake:
	case <-time.After(probePause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func writes(r *store.Request) bool {
	return r.Update != nil || r.Journal != nil || r.Erase != "" || r.Expire != nil || r.DeleteProject || r.Links.Writes()
}

// do executes a request.
func (d *database) do(ctx context.Context, r *store.Request) (*store.Response, error) {
	timeout := databaseTimeout
	if r.Erase != "" {
		timeout = openTimeout
	}
	return d.within(ctx, timeout, r)
}

// try is do for a request that something urgent waits for. While such requests fail, it fails at once; probe notices when the database is back.
func (d *database) try(ctx context.Context, r *store.Request) (*store.Response, error) {
	d.mu.Lock()
	err := d.readErr
	if err == nil && writes(r) {
		err = d.writeErr
	}
	d.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if writes(r) || r.Links != nil || r.Calls != nil && r.Calls.Key == "" {
		return d.within(ctx, visitTimeout, r)
	}
	return d.within(ctx, ringTimeout, r)
}

// probe repeats the kinds of request that have failed. It also opens the database if that is this node's task, and asks a keeper that has
// restarted, so that a problem shows before the first call.
func (d *database) probe(ctx context.Context) {
	d.reviewInterim()
	d.mu.Lock()
	read, write := d.readErr != nil, d.writeErr != nil
	d.mu.Unlock()
	if !read && d.openStore() == nil && (d.s.cfg.Database != "" || d.keeperNode() == d.s.self || d.keeperRestarted()) {
		_, _ = d.do(ctx, new(store.Request))
	}
	if read {
		_, _ = d.within(ctx, ringTimeout, &store.Request{Users: []string{""}}) // within notes the outcome
	}
	if write {
		_, _ = d.within(ctx, visitTimeout, &store.Request{Journal: &store.Journal{Visits: []store.Visit{{}}}})
	}
}

// keeperRestarted reports once for each process of the keeper that it is there.
func (d *database) keeperRestarted() bool {
	process := d.s.member(d.keeperNode()).Incarnation
	return process != 0 && d.s.cluster.Quorum() && d.probed.Swap(process) != process
}

func (d *database) within(outer context.Context, timeout time.Duration, asked *store.Request) (*store.Response, error) {
	ctx, cancel := context.WithTimeout(outer, timeout)
	defer cancel()
	r := *asked
	r.Now = d.s.Now()
	list, from := d.deny.view(), d.placement()
	out, err := d.route(ctx, &r)
	if p := d.placement(); from.Keeper.Node == "" || p.Keeper == from.Keeper { // The answer may be the first news of its file.
		from = p
	}
	for i := 0; err == nil && i < len(out.Users); i++ {
		// The database has the last word, also if a restore has set it back.
		u := &out.Users[i]
		u.Version, u.Origin = max(u.Version, list.entry(denylist.KeyOf(r.Project, u.ID)).Version), from.origin()
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && err != nil {
		err = fmt.Errorf("no answer within %s: %w", timeout, err)
		if !d.s.cluster.Quorum() {
			err = fmt.Errorf("%w; the mesh has no quorum, which the database needs after a start of its node", err)
		}
	}
	if outer.Err() == nil {
		d.note(writes(&r), err)
	}
	return out, err
}

// note keeps the outcome of a request, and logs when the database goes away and returns.
func (d *database) note(write bool, err error) {
	d.mu.Lock()
	was := errors.Join(d.readErr, d.writeErr)
	if write {
		d.writeErr = err
	}
	if !write || err == nil {
		d.readErr = err
	}
	is := errors.Join(d.readErr, d.writeErr)
	d.mu.Unlock()
	if err != nil {
		d.s.metrics.databaseErrors.Inc()
	}
	switch {
	case was == nil && is != nil:
		d.s.log.Warn("calls database not available", "err", err)
	case was != nil && is == nil:
		d.s.log.Info("calls database available again")
	}
}

func (d *database) route(ctx context.Context, r *store.Request) (*store.Response, error) {
	node := d.s.self
	if d.s.cfg.Database == "" {
		var err error
		if node, err = d.keeperOrCandidate(ctx); err != nil {
			return nil, err
		}
	}
	if node == d.s.self {
		out, err := d.serve(ctx, r)
		if k := d.keeperNode(); err != nil && k != "" && k != node { // This node was only the candidate.
			return d.route(ctx, r)
		}
		return out, err
	}
	a, err := d.ask(ctx, node, r)
	if err != nil {
		return nil, fmt.Errorf("the node that keeps it: %w", err)
	}
	if a.Database != nil {
		return a.Database, nil
	}
	if k := d.keeperNode(); k != "" && k != node { // Each such turn leads to an earlier keeper.
		return d.route(ctx, r)
	}
	return nil, fmt.Errorf("on node %s: %s", node, a.Problem)
}

// ask sends a request to another node, and learns whom that takes for the keeper.
func (d *database) ask(ctx context.Context, node mesh.NodeID, r *store.Request) (*answer, error) {
	asked := request{Database: r, Known: d.placement()}
	if deadline, ok := ctx.Deadline(); ok {
		asked.WaitMs = max(1, time.Until(deadline).Milliseconds())
	}
	a, err := d.s.ask(ctx, node, &asked)
	if err == nil {
		d.learnFrom(a.placement)
	}
	return a, err
}

// serve executes a request on this node.
func (d *database) serve(ctx context.Context, r *store.Request) (*store.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if r.Sessions != nil && len(r.Sessions.Write) > 0 && d.s.cfg.Database == "" {
		// Timelines must not take the space that Raft, recordings and calls need.
		if err := disk.CheckRoom(d.s.deps.Dir, 0); err != nil {
			return nil, err
		}
	}
	if r.Sessions != nil && d.unplaced() {
		// The mesh may get its database meanwhile.
		if out, err := d.serveInterim(ctx, r); err == nil || d.unplaced() {
			return out, err
		}
	}
	st, err := d.openHere(ctx)
	if err != nil {
		return nil, err
	}
	out, err := st.Do(ctx, r)
	if d.s.cfg.Database != "" {
		return out, err
	}
	if writes(r) || r.Usage != nil && len(r.Usage.Write) > 0 {
		d.written.Add(1)
	}
	if err == nil && needsCheckpoint(r, out) {
		out.Unconfirmed = d.checkpoint(ctx) != nil
	}
	return out, err
}

// openHere returns the store, unless another node keeps the SQLite file.
func (d *database) openHere(ctx context.Context) (st *store.Store, err error) {
	if cmp.Or(d.keeperNode(), d.s.self) == d.s.self {
		st, err = d.opened(ctx)
	}
	if node := d.keeperNode(); node != "" && node != d.s.self { // Another candidate may have been faster.
		return nil, fmt.Errorf("it does not keep the database, node %s does: calls.database_node must be the same on all nodes", node)
	}
	return st, err
}

// openStore returns the store if it is open and is the mesh's database, or else nil.
func (d *database) openStore() *store.Store {
	p := d.placement()
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.disowns(d.stamp) != "" {
		return nil
	}
	return d.store
}

// opened returns the store. Opening it continues when ctx ends, since a migration may take longer than a request waits.
func (d *database) opened(ctx context.Context) (*store.Store, error) {
	if st := d.openStore(); st != nil {
		return st, nil
	}
	d.mu.Lock()
	if d.opening == nil {
		if err := d.s.ctx.Err(); err != nil {
			d.mu.Unlock()
			return nil, err
		}
		d.opening = make(chan struct{})
		go d.open() // close waits for it
	}
	opening := d.opening
	d.mu.Unlock()
	select {
	case <-opening:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.store == nil {
		return nil, cmp.Or(d.openErr, context.Canceled)
	}
	return d.store, nil
}

func (d *database) open() {
	ctx, cancel := context.WithTimeout(d.s.ctx, openTimeout)
	defer cancel()
	var err error
	if d.openStore() == nil {
		d.setStore(nil, store.Stamp{})
		var st *store.Store
		var stamp store.Stamp
		if st, stamp, err = d.openOrBegin(ctx); err == nil {
			d.setStore(st, stamp)
			wait.Wake(d.reopened)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.opening)
	d.openErr, d.opening = err, nil
}

// setStore replaces the store, and closes the former one.
func (d *database) setStore(st *store.Store, stamp store.Stamp) {
	if stamp.Created != 0 { // The last process may have written after its last checkpoint.
		d.written.Add(1)
	}
	d.mu.Lock()
	former := d.store
	d.store, d.stamp = st, stamp
	d.mu.Unlock()
	if former != nil {
		_ = former.Close() // nothing can be done about an error
	}
}

// close is called after the service's context has ended.
func (d *database) close() {
	d.mu.Lock()
	opening := d.opening
	d.mu.Unlock()
	if opening != nil {
		<-opening
	}
	d.interimFile.close()
	d.setStore(nil, store.Stamp{})
}

// DumpDatabase writes all rows of the database as they were at one moment. With SQLite, only the node that keeps the file can do that.
func (s *Service) DumpDatabase(ctx context.Context, w io.Writer) (store.Summary, error) {
	opening, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	st, err := s.db.openHere(opening)
	if err != nil {
		return store.Summary{}, err
	}
	return st.Dump(ctx, w)
}

// DatabaseStatus describes the database as one node sees it.
type DatabaseStatus struct {
	Engine  string      `json:"engine"`            // "sqlite" or "postgres"
	Node    mesh.NodeID `json:"node,omitempty"`    // that keeps the SQLite file; empty before it is first needed
	Problem string      `json:"problem,omitempty"` // why the latest request failed
	Waiting int         `json:"waiting"`           // ended calls of the whole mesh that are not stored yet
}

// Database returns the state of the database. The service of another project than the default one counts only its own calls on this node.
func (s *Service) Database() DatabaseStatus {
	status, published := s.databaseState(), 0.0
	if s.isDefault() {
		published = s.unstoredInMesh()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	status.Waiting = max(len(s.unstored), int(published)) // This node may have calls that their nodes have not published yet.
	return status
}

// databaseState is Database without the count of the calls that wait.
func (s *Service) databaseState() DatabaseStatus {
	status := DatabaseStatus{Engine: "postgres"}
	if s.cfg.Database == "" {
		status = DatabaseStatus{Engine: "sqlite", Node: s.db.keeperNode()}
	}
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	for _, err := range []error{s.db.readErr, s.db.writeErr} {
		if err != nil {
			status.Problem = err.Error()
		}
	}
	return status
}
