package node

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps the default project's key that signs webhooks for receivers which name none. A receiver may know only
// that key, so it signs until it is removed, whichever keys are added. Its ID is in the key-value store for new nodes,
// and on each node's disk for a start without a quorum and for backups.

const (
	signerRecord   = "config/webhook-signer"
	signerInterval = 5 * time.Second
)

func (c *Config) signerFile() string { return filepath.Join(c.DataDir, "webhooks", "signer") }

// webhookSigner chooses the API key that signs a webhook.
type webhookSigner struct {
	settings *liveConfig
	log      *slog.Logger
	keys     *keyRing

	defaultKey atomic.Value // string: ID of the key for receivers that name none

	mu      sync.Mutex
	store   *kv.Store // guarded by mu; nil until load
	removed string    // guarded by mu; the key that has signed until this node lost it
}

// keyFor is webhook.Deps.Signer.
func (ws *webhookSigner) keyFor(named string) (key, secret string) {
	keys := ws.keys.current()
	if named == "" {
		named, _ = ws.defaultKey.Load().(string)
	} else if _, known := keys[named]; !known { // removed since the start
		return named, ""
	}
	return keys.SignerFor(mesh.DefaultProject, named)
}

// load restores the signer of the former process.
func (ws *webhookSigner) load(store *kv.Store) {
	stored, _ := os.ReadFile(ws.settings.get().signerFile()) // Without it, the first key by name signs.
	ws.mu.Lock()
	ws.store = store
	ws.defaultKey.Store(string(stored))
	ws.mu.Unlock()
	ws.update()
}

// update follows a change of the configured keys, or of the mesh's signer. It returns the record that the store needs,
// if any. Only a node that has had the mesh's key replaces it, so nodes with different keys do not take turns.
func (ws *webhookSigner) update() (needed kv.Record) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.store == nil {
		return needed
	}
	shared, former := ws.store.Get(signerRecord), ws.defaultKey.Load()
	key, secret := ws.keyFor(shared.Data)
	if secret == "" {
		key, _ = ws.keyFor("")
	}
	if key != former {
		ws.defaultKey.Store(key)
		ws.removed, _ = former.(string)
		ws.save(key)
	}
	if key != shared.Data && key != "" && (shared.Version == 0 || shared.Data == ws.removed) {
		return kv.Record{Key: signerRecord, Version: shared.Version + 1, Data: key}
	}
	return needed
}

func (ws *webhookSigner) save(key string) {
	err := os.MkdirAll(filepath.Dir(ws.settings.get().signerFile()), 0o700)
	if err == nil {
		err = disk.Replace(ws.settings.get().signerFile(), []byte(key), 0o600)
	}
	if err != nil {
		ws.log.Warn("webhook signing key not stored", "key", key, "err", err)
	}
}

// run keeps this node and the mesh at one signer, until ctx ends.
func (ws *webhookSigner) run(ctx context.Context, store *kv.Store) error {
	watcher := store.Watch(signerRecord)
	for running := true; running; running = wait.ForWake(ctx, signerInterval, watcher.Changed()) {
		watcher.Take()
		if needed := ws.update(); needed.Key != "" && store.CaughtUp() && store.Upgraded() {
			putting, cancel := context.WithTimeout(ctx, signerInterval)
			_ = store.Put(putting, needed) // The next round tries again.
			cancel()
		}
	}
	return nil
}
