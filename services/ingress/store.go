package ingress

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	changeTimeout = 10 * time.Second // of a change in Raft
	tellTimeout   = 2 * time.Second  // for the other nodes to see it
	parallelEdits = 16               // of one rewrite
)

// store has the ingresses of the key-value store, decrypted and indexed.
type store struct {
	records *kv.Store
	watcher *kv.Watcher
	cluster *cluster.Cluster
	keys    keyring
	changed chan<- struct{} // woken when the entries change
	tell    *cluster.Method[told, struct{}]

	mu       sync.Mutex
	caughtUp bool
	byID     map[string]*entry
	byKey    map[[sha256.Size]byte]*entry // by digest, so that the time of a lookup says nothing of a key
	toPull   map[string]*entry            // URLs that are not over
	bytes    int                          // of the entries, without pulls that are over
}

// told asks a node to answer when it has the changes up to an index of the log.
type told struct {
	Index uint64 // 0 from release 0.4
	told04
}

func newStore(deps *Deps, service *cluster.Service, changed chan<- struct{}) (*store, error) {
	keys, err := newKeyring(deps.SealKeys)
	if err != nil {
		return nil, err
	}
	st := &store{
		records: deps.Store, watcher: deps.Store.Watch(recordPrefix), cluster: deps.Cluster, keys: keys,
		changed: changed, byID: map[string]*entry{}, byKey: map[[sha256.Size]byte]*entry{}, toPull: map[string]*entry{},
	}
	st.tell = cluster.NewMethod(service, "tell", tellTimeout, st.answerTell)
	return st, nil
}

// run follows the key-value store until ctx ends.
func (st *store) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-st.watcher.Changed():
			st.refresh()
		}
	}
}

// refresh takes the changes of the key-value store, once that has caught up.
func (st *store) refresh() {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.caughtUp = st.records.CaughtUp(); !st.caughtUp {
		return
	}
	for before, after := range st.watcher.Take() {
		if e := st.byID[strings.TrimPrefix(before.Key, recordPrefix)]; e != nil {
			delete(st.byID, e.ID)
			delete(st.toPull, e.ID)
			delete(st.byKey, sha256.Sum256([]byte(e.info.GetStreamKey())))
			st.bytes -= e.counted()
		}
		// An entry that cannot be read lets nobody in.
		if e, err := st.keys.parse(after.Data); err == nil && after.Key == recordPrefix+e.ID {
			st.addLocked(e)
		}
		wait.Wake(st.changed)
	}
}

func (st *store) addLocked(e *entry) {
	st.byID[e.ID], st.bytes = e, st.bytes+e.counted()
	if key := e.info.GetStreamKey(); key != "" {
		st.byKey[sha256.Sum256([]byte(key))] = e
	} else if e.isPull() && e.Ended == 0 {
		st.toPull[e.ID] = e
	}
}

// editor returns what takes the place of an entry: nil to remove it, and its argument to leave it. That is nil if
// there is no such entry.
type editor func(*entry) (*entry, error)

// change edits the latest versions of some entries, and waits until the live nodes have the result.
func (st *store) change(ctx context.Context, ids []string, edit editor) error {
	if len(ids) == 0 {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if st.records.Sync(limited) != nil { // A refusal, too, has to rest on the latest version.
		return errNoQuorum
	}
	for some := range slices.Chunk(ids, parallelEdits) {
		errs := make([]error, len(some))
		var wg sync.WaitGroup
		for i, id := range some {
			wg.Go(func() { errs[i] = st.update(ctx, id, edit) })
		}
		wg.Wait()
		if at := slices.IndexFunc(errs, func(err error) bool { return err != nil }); at >= 0 {
			return errs[at]
		}
	}
	st.refresh()
	for _, shard := range st.shards04(ids) { // A node that does not answer gets it from Raft later.
		st.tell.CallAll(ctx, st.cluster.Others(), &told{st.records.Index(), shard})
	}
	return nil
}

func (st *store) update(ctx context.Context, id string, edit editor) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err := st.records.Update(ctx, recordPrefix+id, func(data string) (_ string, err error) {
		var before *entry
		if data != "" {
			if before, err = st.keys.parse(data); err != nil {
				return "", err
			}
		}
		next, err := edit(before)
		switch {
		case err != nil || next == before:
			return data, err
		case next == nil:
			return "", nil
		}
		text, err := json.Marshal(next)
		return string(text), err
	})
	switch _, refused := errors.AsType[*httpapi.Error](err); {
	case err == nil || refused:
		return err
	case errors.Is(err, kv.ErrFull):
		return errStoreFull
	}
	return errNoQuorum
}

// replace edits an entry that exists.
func (st *store) replace(ctx context.Context, id string, edit editor) error {
	return st.change(ctx, []string{id}, func(e *entry) (*entry, error) {
		if e == nil {
			return nil, errNotFound
		}
		return edit(e)
	})
}

// rewrite edits the entries that match, several at once. Without a match it needs no quorum.
func (st *store) rewrite(ctx context.Context, match func(*entry) bool, edit editor) error {
	var ids []string
	for _, e := range st.all() {
		if match(e) {
			ids = append(ids, e.ID)
		}
	}
	return st.change(ctx, ids, func(e *entry) (*entry, error) {
		if e == nil || !match(e) {
			return e, nil
		}
		return edit(e)
	})
}

func remove(*entry) (*entry, error) { return nil, nil }

func (st *store) answerTell(ctx context.Context, _ mesh.NodeID, q *told) (_ *struct{}, err error) {
	if q.Index == 0 {
		err = st.records.Sync(ctx)
	} else {
		err = st.records.Await(ctx, q.Index)
	}
	st.refresh()
	return nil, err
}

func (st *store) current() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.caughtUp
}

// hasCopy reports whether the node's copy of the store has ingresses that are not confirmed yet.
func (st *store) hasCopy() bool {
	for range st.records.Pending(recordPrefix) {
		return true
	}
	return false
}

func (st *store) get(id string) *entry {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.byID[id]
}

func (st *store) withKey(key string) *entry {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.byKey[sha256.Sum256([]byte(key))]
}

// all returns the entries in no order.
func (st *store) all() []*entry {
	st.mu.Lock()
	defer st.mu.Unlock()
	return slices.Collect(maps.Values(st.byID))
}

// pulls returns the URLs that are not over.
func (st *store) pulls() []*entry {
	st.mu.Lock()
	defer st.mu.Unlock()
	return slices.Collect(maps.Values(st.toPull))
}

// hasRoom reports whether a new or grown entry keeps the mesh within maxBytes.
func (st *store) hasRoom(e *entry) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.bytes-st.byID[e.ID].counted()+e.counted() <= maxBytes
}

func (st *store) problem() string {
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, e := range st.byID {
		if e.info == nil {
			return "this node refuses the stream keys that it cannot decrypt: set the key that encrypted them as projects.seal_key or projects.old_seal_key"
		}
	}
	return ""
}
