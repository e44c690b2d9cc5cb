package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/status"
)

const (
	sharedRecord  = "config/shared" // in the key-value store
	sharedTimeout = 10 * time.Second
	sharedRetry   = 5 * time.Second
)

// SharedConfig is the part of a node's configuration that comes from its mesh.
type SharedConfig struct {
	Key      string
	Document sharedconfig.Document
	// Overridden has the keys of Document that the node's own file or variables set otherwise.
	Overridden []string
	// With returns the node's configuration with another document.
	With func(sharedconfig.Document) (Config, error)
}

// sharedFollower keeps a node at the latest version of the shared configuration.
//
// A node's copy is always a committed version, or the first. So if Raft has none or a lower one, as in a new or restored mesh, it gets the copy.
type sharedFollower struct {
	cfg      *Config
	log      *slog.Logger
	settings *liveConfig
	configs  *configReloader
	store    *kv.Store
	cluster  *cluster.Cluster

	check, tell *cluster.Method[[]byte, api.SharedResult]
	followed    atomic.Bool // the node has compared its copy with Raft
	unusable    atomic.Bool // the latest version is not in force

	mu      sync.Mutex
	last    api.Reloaded // guarded by mu; what the version in force has changed
	unsaved error        // guarded by mu
}

func newSharedFollower(p *process, m *meshLayer, configs *configReloader) *sharedFollower {
	sf := &sharedFollower{
		cfg: p.cfg, log: p.log, settings: p.settings, configs: configs, store: m.raft.Store(), cluster: m.cluster,
	}
	const most = 2 * kv.MaxValueBytes
	service := m.cluster.Service("config", cluster.Limits{RequestBytes: most, AnswerBytes: most, Parallel: 8})
	method := func(name string, answer func([]byte) api.SharedResult) *cluster.Method[[]byte, api.SharedResult] {
		serve := func(_ context.Context, _ mesh.NodeID, sealed *[]byte) (*api.SharedResult, error) {
			if p.cfg.Shared == nil {
				return &api.SharedResult{Reloaded: api.Reloaded{Node: p.cfg.ID}, Ignored: true}, nil
			}
			return new(answer(*sealed)), nil
		}
		return cluster.NewMethod(service, name, sharedTimeout/2, serve)
	}
	sf.check, sf.tell = method("check", sf.try), method("tell", sf.take)
	return sf
}

// Unusable implements status.SharedConfig.
func (sf *sharedFollower) Unusable() bool { return sf.unusable.Load() }

// UpToDate implements status.SharedConfig.
func (sf *sharedFollower) UpToDate() bool {
	return sf.cfg.Shared == nil || sf.followed.Load() && !sf.unusable.Load()
}

func (sf *sharedFollower) run(ctx context.Context) error {
	var logged logonce.Latest
	watcher := sf.store.Watch(sharedRecord)
	for {
		var retry <-chan time.Time
		watcher.Take() // follow reads the record.
		err := sf.follow(ctx)
		if logged.IsNew(err) {
			sf.log.Error("cannot follow the shared configuration", "err", err)
		}
		if err != nil {
			retry = time.After(sharedRetry)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-watcher.Changed():
		case <-retry:
		}
	}
}

func (sf *sharedFollower) follow(ctx context.Context) error {
	if !sf.store.CaughtUp() {
		return nil
	}
	if own := sf.settings.get().Shared.Document; own.Version > sf.store.Get(sharedRecord).Version {
		if err := sf.put(ctx, own); err != nil && !errors.Is(err, kv.ErrStale) {
			return err
		}
	}
	record := sf.store.Get(sharedRecord)
	if record.Version == 0 { // The view lags, and will change.
		return nil
	}
	result := sf.take([]byte(record.Data))
	sf.followed.Store(true)
	switch {
	case sf.unusable.Load():
		return errors.New("it is not valid on this node: " + status.CheckAdvice)
	case result.Error != "":
		return errors.New(result.Error)
	}
	return nil
}

func (sf *sharedFollower) put(ctx context.Context, doc sharedconfig.Document) error {
	ctx, cancel := context.WithTimeout(ctx, sharedTimeout)
	defer cancel()
	return sf.store.Put(ctx, kv.Record{Key: sharedRecord, Version: doc.Version, Data: string(doc.Sealed)})
}

// try checks a proposed version against this node's own configuration.
func (sf *sharedFollower) try(sealed []byte) api.SharedResult {
	doc, err := sharedconfig.Open(sf.cfg.Shared.Key, sealed)
	if err == nil {
		_, err = sf.settings.get().Shared.With(doc)
	}
	return sf.result(api.Reloaded{}, err)
}

// take stores a committed version, and puts it in force unless a later one is.
func (sf *sharedFollower) take(sealed []byte) api.SharedResult {
	sf.mu.Lock()
	defer sf.mu.Unlock()
	own := sf.settings.get().Shared.Document
	doc, err := sharedconfig.Open(sf.cfg.Shared.Key, sealed)
	if err != nil {
		sf.unusable.Store(true)
		return sf.result(api.Reloaded{}, err)
	}
	if doc.Version < own.Version {
		doc = own
	}
	isNew := !bytes.Equal(doc.Sealed, own.Sealed)
	if isNew || sf.unsaved != nil {
		sf.unsaved = disk.Replace(filepath.Join(sf.cfg.DataDir, sharedconfig.FileName), doc.Sealed, 0o600)
	}
	if isNew {
		sf.last, err = sf.configs.share(doc)
		sf.unusable.Store(err != nil)
	}
	return sf.result(sf.last, errors.Join(err, sf.unsaved))
}

func (sf *sharedFollower) result(reloaded api.Reloaded, err error) api.SharedResult {
	r := api.SharedResult{Reloaded: reloaded, Overridden: sf.settings.get().Shared.Overridden}
	if r.Node = sf.cfg.ID; err != nil {
		r.Error = err.Error()
	}
	return r
}

// change commits the next version, if every node that answers can use it.
func (sf *sharedFollower) change(ctx context.Context, sealed []byte) (*api.SharedChange, *httpapi.Error) {
	if sf.cfg.Shared == nil {
		return nil, httpapi.New(http.StatusConflict, "this node has no mesh.shared_key_file", "edit its configuration file, and reload it")
	}
	doc, err := sharedconfig.Open(sf.cfg.Shared.Key, sealed)
	if err != nil {
		return nil, httpapi.New(http.StatusBadRequest, err.Error(), "use 'meridian config' on the node's machine")
	}
	for _, r := range sf.askAll(ctx, sf.check, sf.try, sealed) {
		if r.Error != "" {
			return nil, httpapi.New(http.StatusConflict, fmt.Sprintf("node %s cannot use it: %s", r.Node, r.Error), "nothing has changed")
		}
	}
	switch err := sf.put(ctx, doc); {
	case errors.Is(err, kv.ErrStale):
		return nil, httpapi.New(http.StatusConflict, "the shared configuration was changed meanwhile", "make your change again in the new version")
	case err != nil:
		return nil, httpapi.New(http.StatusServiceUnavailable, "no quorum confirmed the change in time, but it may still take effect", "see 'meridian status'")
	}
	return &api.SharedChange{Version: doc.Version, Nodes: sf.askAll(ctx, sf.tell, sf.take, sealed)}, nil
}

func (sf *sharedFollower) askAll(ctx context.Context, m *cluster.Method[[]byte, api.SharedResult], own func([]byte) api.SharedResult, sealed []byte) []api.SharedResult {
	all := []api.SharedResult{own(sealed)}
	members, down := sf.cluster.Roster()
	others := slices.DeleteFunc(members, func(id mesh.NodeID) bool { return id == sf.cfg.ID })
	for _, r := range m.CallAll(ctx, others, &sealed) {
		if r.Err != nil {
			r.Answer = &api.SharedResult{Reloaded: api.Reloaded{Node: r.Node}, Unreachable: true}
		}
		all = append(all, *r.Answer)
	}
	for _, d := range down {
		all = append(all, api.SharedResult{Reloaded: api.Reloaded{Node: d.Node}, Unreachable: true})
	}
	return all
}
