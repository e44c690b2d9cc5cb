package ingress

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	changeTimeout = 10 * time.Second // of a change in Raft
	tellTimeout   = 2 * time.Second  // for the other nodes to see it
	retryInterval = 2 * time.Second
)

// store keeps the ingresses in Raft, and a copy on disk for backups. Raft alone decides: the copy is read only to fill a shard that Raft has
// never had, as after a restore.
type store struct {
	table   Table
	cluster *cluster.Cluster
	dir     string
	keys    keyring
	changed chan<- struct{} // woken when the entries change
	tell    *cluster.Method[shardVersion, struct{}]

	mu       sync.Mutex
	caughtUp bool
	onDisk   [shards]string
	inRaft   [shards]string
	parsed   [shards]shard
	byID     map[string]*entry
	byKey    map[[sha256.Size]byte]*entry // by digest, so that the time of a lookup says nothing of a key
	toPull   map[string]*entry            // URLs that are not over
	unsaved  error
}

type shardVersion struct {
	Shard   int
	Version uint64
}

func newStore(deps *Deps, service *cluster.Service, changed chan<- struct{}) (*store, error) {
	keys, err := newKeyring(deps.SealKeys)
	if err != nil {
		return nil, err
	}
	st := &store{
		table: deps.Table, cluster: deps.Cluster, dir: deps.Dir, keys: keys, changed: changed,
		byID: map[string]*entry{}, byKey: map[[sha256.Size]byte]*entry{}, toPull: map[string]*entry{},
	}
	st.tell = cluster.NewMethod(service, "tell", tellTimeout, st.answerTell)
	files, err := os.ReadDir(st.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if i, err := strconv.Atoi(f.Name()); err == nil && i >= 0 && i < shards {
			data, _ := os.ReadFile(filepath.Join(st.dir, f.Name())) // Raft has what cannot be read.
			if _, err := parseShard(string(data), nil); err == nil {
				st.onDisk[i] = string(data)
			}
		}
	}
	return st, nil
}

// run follows Raft until ctx ends.
func (st *store) run(ctx context.Context) {
	for ctx.Err() == nil {
		lacking, changed := st.refresh()
		var retry <-chan time.Time
		for _, i := range lacking {
			if st.change(ctx, i, func(*shard) (bool, error) { return false, nil }) != nil {
				break
			}
		}
		if len(lacking) > 0 || st.problem() != "" {
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

// refresh takes this node's view of Raft, and returns the shards that only the disk has.
func (st *store) refresh() (lacking []int, changed <-chan struct{}) {
	st.mu.Lock()
	defer st.mu.Unlock()
	var view [shards]string
	st.caughtUp, changed = st.table.Read(func(key, data string) {
		if name, ok := strings.CutPrefix(key, recordPrefix); ok {
			if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < shards {
				view[i] = data
			}
		}
	})
	if !st.caughtUp {
		return nil, changed
	}
	st.unsaved = nil
	for i, data := range view {
		if data != st.inRaft[i] {
			st.takeLocked(i, data)
		}
		if data == "" && st.onDisk[i] != "" {
			lacking = append(lacking, i)
		} else if data != st.onDisk[i] && st.unsaved == nil {
			st.unsaved = st.saveLocked(i, data)
		}
	}
	return lacking, changed
}

func (st *store) takeLocked(i int, data string) {
	for _, e := range st.parsed[i].Entries {
		delete(st.byID, e.ID)
		delete(st.toPull, e.ID)
		delete(st.byKey, sha256.Sum256([]byte(e.info.GetStreamKey())))
	}
	st.inRaft[i] = data
	st.parsed[i], _ = parseShard(data, st.keys) // A shard that cannot be read lets nobody in, and change leaves it alone.
	for _, e := range st.parsed[i].Entries {
		st.byID[e.ID] = e
		if key := e.info.GetStreamKey(); key != "" {
			st.byKey[sha256.Sum256([]byte(key))] = e
		} else if e.isPull() && e.Ended == 0 {
			st.toPull[e.ID] = e
		}
	}
	wait.Wake(st.changed)
}

func (st *store) saveLocked(i int, data string) error {
	err := os.MkdirAll(st.dir, 0o700)
	if err == nil {
		err = disk.Replace(filepath.Join(st.dir, shardName(i)), []byte(data), 0o600)
	}
	if err == nil {
		st.onDisk[i] = data
	}
	return err
}

// change calls edit with the latest version of a shard until Raft has accepted the result, and waits until the live nodes have that. edit
// reports whether it has changed anything.
func (st *store) change(ctx context.Context, i int, edit func(*shard) (bool, error)) error {
	limited, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	done := shardVersion{Shard: i}
	err := st.table.Sync(limited) // A refusal, too, has to rest on the latest version.
	if err == nil {
		err = st.table.Update(limited, recordPrefix+shardName(i), func(data string) (string, error) {
			if data == "" {
				st.mu.Lock()
				data = st.onDisk[i]
				st.mu.Unlock()
			}
			sh, err := parseShard(data, st.keys)
			if err != nil {
				return "", err
			}
			differs, err := edit(&sh)
			if done.Version = sh.Version; err != nil || !differs {
				return data, err
			}
			sh.Version++
			done.Version = sh.Version
			return sh.encode()
		})
	}
	if _, refused := errors.AsType[*httpapi.Error](err); refused {
		return err
	} else if err != nil {
		return errNoQuorum
	}
	st.tell.CallAll(ctx, st.cluster.Live(), &done) // A node that does not answer gets it from Raft later.
	return nil
}

// replace puts what edit returns in place of an entry. That is nil to remove it, and its argument to leave it.
func (st *store) replace(ctx context.Context, id string, edit func(*entry) (*entry, error)) error {
	return st.change(ctx, shardOf(id), func(sh *shard) (bool, error) {
		at := slices.IndexFunc(sh.Entries, func(e *entry) bool { return e.ID == id })
		if at < 0 {
			return false, errNotFound
		}
		next, err := edit(sh.Entries[at])
		if err != nil || next == sh.Entries[at] {
			return false, err
		}
		if sh.Entries[at] = next; next == nil {
			sh.Entries = slices.Delete(sh.Entries, at, at+1)
		}
		return true, nil
	})
}

// rewrite is replace for the entries that match, with one change for each shard. Without a match it needs no quorum.
func (st *store) rewrite(ctx context.Context, match func(*entry) bool, edit func(*entry) (*entry, error)) error {
	var concerned [shards]bool
	for _, e := range st.all() {
		concerned[shardOf(e.ID)] = concerned[shardOf(e.ID)] || match(e)
	}
	for i := range shards {
		if !concerned[i] {
			continue
		}
		err := st.change(ctx, i, func(sh *shard) (differs bool, err error) {
			for at, e := range sh.Entries {
				if match(e) && err == nil {
					differs = true
					sh.Entries[at], err = edit(e)
				}
			}
			sh.Entries = slices.DeleteFunc(sh.Entries, func(e *entry) bool { return e == nil })
			return differs, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func remove(*entry) (*entry, error) { return nil, nil }

// await waits until this node's view fulfils a condition, which is called with the lock held.
func (st *store) await(ctx context.Context, holds func() bool) bool {
	for {
		_, changed := st.refresh()
		st.mu.Lock()
		ok := st.caughtUp && holds()
		st.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

func (st *store) answerTell(ctx context.Context, _ mesh.NodeID, q *shardVersion) (*struct{}, error) {
	if q.Shard < 0 || q.Shard >= shards {
		return nil, cluster.ErrInvalid
	}
	st.await(ctx, func() bool { return st.parsed[q.Shard].Version >= q.Version })
	return nil, ctx.Err()
}

func (st *store) current() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.caughtUp
}

func (st *store) hasCopy() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.onDisk != [shards]string{}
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

func (st *store) hasRoom(e *entry) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.parsed[shardOf(e.ID)].hasRoom(e)
}

func (st *store) problem() string {
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, e := range st.byID {
		if e.info == nil {
			return "this node refuses the stream keys that it cannot decrypt: set the key that encrypted them as projects.seal_key or projects.old_seal_key"
		}
	}
	if st.unsaved != nil {
		return fmt.Sprintf("this node's copy of the ingresses is outdated, and so is a backup of it: %v", st.unsaved)
	}
	return ""
}
