package node

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps the default project's key that signs webhooks for receivers which name none. A receiver may know only that key, so it signs until it
// is removed, whichever keys are added. Its ID is stored for the next process.

func (c *Config) signerFile() string { return filepath.Join(c.DataDir, "webhooks", "signer") }

// webhookSigner is webhook.Deps.Signer.
func (n *Node) webhookSigner(named string) (key, secret string) {
	keys := n.apiKeys()
	if named == "" {
		named, _ = n.keys.signer.Load().(string)
	} else if _, known := keys[named]; !known { // removed since the start
		return named, ""
	}
	return keys.SignerFor(mesh.DefaultProject, named)
}

// loadSigner restores the signer of the former process.
func (n *Node) loadSigner() {
	stored, _ := os.ReadFile(n.cfg.signerFile()) // Without it, the first key by name signs.
	n.keys.signer.Store(string(stored))
	n.keepSigner()
}

// keepSigner follows a change of the configured keys.
func (n *Node) keepSigner() {
	key, _ := n.webhookSigner("")
	if n.keys.signer.Swap(key) != key {
		err := os.MkdirAll(filepath.Dir(n.cfg.signerFile()), 0o700)
		if err == nil {
			err = disk.Replace(n.cfg.signerFile(), []byte(key), 0o600)
		}
		if err != nil {
			n.log.Warn("webhook signing key not stored, so a restart may change it: set webhooks[].key", "key", key, "err", err)
		}
	}
	first, _ := n.apiKeys().SignerFor(mesh.DefaultProject, "")
	if first != key && slices.ContainsFunc(n.cfg.Webhooks, func(r Webhook) bool { return r.Key == "" }) {
		n.log.Warn("a new node would sign webhooks with another API key than this one: set webhooks[].key", "key", key, "other", first)
	}
}
