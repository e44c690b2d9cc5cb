package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/token"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// keysInterval is how often Config.ReadKeys is called.
const keysInterval = 5 * time.Second

// apiKeys returns the valid API keys. The caller must not change them.
func (n *Node) apiKeys() token.Keys { return *n.keys.Load() }

// watchKeys replaces the API keys when their files change. If the new keys are invalid, the current ones stay valid.
func (n *Node) watchKeys(ctx context.Context) error {
	var logged logonce.Latest
	for wait.For(ctx, keysInterval) {
		if n.cfg.ReadKeys == nil {
			continue
		}
		if err := n.rereadKeys(); logged.IsNew(err) {
			n.log.Error("API keys not reloaded, the previous ones stay valid", "err", err)
		}
	}
	return nil
}

func (n *Node) rereadKeys() error {
	next, err := n.cfg.ReadKeys()
	if err == nil {
		err = next.Check(n.cfg.AllowShortSecrets)
	}
	if err != nil {
		return err
	}
	before := n.apiKeys()
	if next.Equal(before) {
		return nil
	}
	n.keys.Store(&next)
	n.log.Info("API keys changed", "keys", len(next), "previous", len(before))
	n.auditKeys(before, next)
	return nil
}

// auditKeys logs which API keys were added, changed or removed. Key IDs are not secret.
func (n *Node) auditKeys(before, next token.Keys) {
	record := func(action, key string) {
		n.audit.Add(audit.Entry{Actor: "files", Action: action, Object: "key/" + key, Outcome: audit.OK})
	}
	for _, key := range slices.Sorted(maps.Keys(next)) {
		if secret, known := before[key]; !known {
			record(audit.KeyAdd, key)
		} else if secret != next[key] {
			record(audit.KeyChange, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if _, kept := next[key]; !kept {
			record(audit.KeyRemove, key)
		}
	}
}
