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

	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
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
	claiming chan struct{} // It has an element while this node tries to become the keeper.
	claimed  atomic.Int64  // keeper.Since in Unix milliseconds, if this process has made its node the keeper
	had      atomic.Bool   // the mesh has had a database

	interimFile *interimFile

	mu      sync.Mutex
	keeper  *keeper       // guarded by mu; nil while none is known
	toldTo  mesh.NodeID   // guarded by mu; the home with which this node has last compared what it knows
	store   *store.Store  // guarded by mu; nil until it is open
	opening chan struct{} // guarded by mu; closed when the attempt in progress has ended
	openErr error         // guarded by mu
	// The latest failure of a request that only reads, and of one that writes; nil after a success. Guarded by mu.
	readErr, writeErr error

	interim     *keeper   // guarded by mu; nil while none is known
	interimSeen time.Time // guarded by mu; when this node last knew it to be there
}

func newDatabase(s *Service) *database {
	d := &database{s: s, claiming: make(chan struct{}, 1)}
	d.interim, d.interimSeen, d.interimFile = readKeeper(s.deps.Dir, interimKeeperFile), time.Now(), newInterimFile(s)
	d.had.Store(hadOnDisk(s.deps.Dir))
	if node := s.cfg.DatabaseNode; node != "" {
		d.keeper = &keeper{Node: node}
	} else {
		d.keeper = readKeeper(s.deps.Dir, keeperFile)
	}
	return d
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

// probe repeats the kinds of request that have failed. It also opens the database if that is this node's task, so that a problem shows before
// the first call.
func (d *database) probe(ctx context.Context) {
	d.reviewInterim()
	d.mu.Lock()
	read, write := d.readErr != nil, d.writeErr != nil
	unopened := d.store == nil && (d.s.cfg.Database != "" || d.keeper != nil && d.keeper.Node == d.s.self)
	d.mu.Unlock()
	if unopened && !read {
		_, _ = d.do(ctx, new(store.Request))
	}
	if read {
		_, _ = d.within(ctx, ringTimeout, &store.Request{Users: []string{""}}) // within notes the outcome
	}
	if write {
		_, _ = d.within(ctx, visitTimeout, &store.Request{Journal: &store.Journal{Visits: []store.Visit{{}}}})
	}
}

func (d *database) within(outer context.Context, timeout time.Duration, asked *store.Request) (*store.Response, error) {
	ctx, cancel := context.WithTimeout(outer, timeout)
	defer cancel()
	r := *asked
	r.Now = d.s.Now()
	out, err := d.route(ctx, &r)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && err != nil {
		err = fmt.Errorf("no answer within %s: %w", timeout, err)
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
		if k := d.knownKeeper(); err != nil && d.s.cfg.Database == "" && k != nil && k.Node != node { // This node was only the candidate.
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
	if k := d.knownKeeper(); k != nil && k.Node != node { // Each such turn leads to an earlier keeper.
		return d.route(ctx, r)
	}
	return nil, fmt.Errorf("on node %s: %s", node, a.Problem)
}

// ask sends a request to another node, and learns whom that takes for the keeper.
func (d *database) ask(ctx context.Context, node mesh.NodeID, r *store.Request) (*answer, error) {
	asked := request{Database: r}
	if deadline, ok := ctx.Deadline(); ok {
		asked.WaitMs = max(1, time.Until(deadline).Milliseconds())
	}
	a, err := d.s.ask(ctx, node, &asked)
	if err == nil {
		d.learn(a.Keeper)
		d.learnInterim(a.Interim)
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
	return st.Do(ctx, r)
}

// openHere returns the store, unless another node keeps the SQLite file.
func (d *database) openHere(ctx context.Context) (*store.Store, error) {
	if d.s.cfg.Database == "" {
		if err := d.claim(ctx); err != nil {
			return nil, err
		}
	}
	return d.opened(ctx)
}

// opened returns the store. Opening it continues when ctx ends, since a migration may take longer than a request waits.
func (d *database) opened(ctx context.Context) (*store.Store, error) {
	d.mu.Lock()
	if d.store != nil {
		defer d.mu.Unlock()
		return d.store, nil
	}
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
	st, err := d.openOrBegin(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.opening)
	d.store, d.openErr, d.opening = st, err, nil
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
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.store != nil {
		_ = d.store.Close() // nothing can be done about an error
	}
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
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	if s.cfg.Database == "" {
		if status.Engine = "sqlite"; s.db.keeper != nil {
			status.Node = s.db.keeper.Node
		}
	}
	for _, err := range []error{s.db.readErr, s.db.writeErr} {
		if err != nil {
			status.Problem = err.Error()
		}
	}
	return status
}
