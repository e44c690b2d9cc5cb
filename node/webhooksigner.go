package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps the default project's key that signs webhooks for receivers which name none. A receiver may know only that key, so it signs until it
// is removed, whichever keys are added. Its ID is stored for the next process.

func (c *Config) signerFile() string { return filepath.Join(c.DataDir, "webhooks", "signer") }

// webhookSigner chooses the API key that signs a webhook.
type webhookSigner struct {
	settings *liveConfig
	log      *slog.Logger
	keys     *keyRing

	defaultKey atomic.Value // string: ID of the key for receivers that name none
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
func (ws *webhookSigner) load() {
	stored, _ := os.ReadFile(ws.settings.get().signerFile()) // Without it, the first key by name signs.
	ws.defaultKey.Store(string(stored))
	ws.update()
}

// update follows a change of the configured keys.
func (ws *webhookSigner) update() {
	key, _ := ws.keyFor("")
	if ws.defaultKey.Swap(key) != key {
		err := os.MkdirAll(filepath.Dir(ws.settings.get().signerFile()), 0o700)
		if err == nil {
			err = disk.Replace(ws.settings.get().signerFile(), []byte(key), 0o600)
		}
		if err != nil {
			ws.log.Warn("webhook signing key not stored, so a restart may change it: set webhooks[].key", "key", key, "err", err)
		}
	}
	first, _ := ws.keys.current().SignerFor(mesh.DefaultProject, "")
	if first != key && slices.ContainsFunc(ws.settings.get().Webhooks, func(r Webhook) bool { return r.Key == "" }) {
		ws.log.Warn("a new node would sign webhooks with another API key than this one: set webhooks[].key", "key", key, "other", first)
	}
}
