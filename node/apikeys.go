package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// keysInterval is how often Config.ReadKeys is called.
const keysInterval = 5 * time.Second

// keyRing has the valid API keys: those of the configuration, and those that the mesh has made for projects. It is safe for concurrent use.
type keyRing struct {
	all atomic.Pointer[token.Keys]

	mu               sync.Mutex
	configured, made token.Keys // guarded by mu
}

// setConfigured replaces the keys of the configuration, and returns the former ones.
func (r *keyRing) setConfigured(keys token.Keys) (before token.Keys) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, r.configured = r.configured, keys
	r.mergeLocked()
	return before
}

func (r *keyRing) ofConfig() token.Keys {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.configured
}

// setProjects replaces the keys of projects. One that is gone has none. Those of a suspended one stay, so that its requests learn the reason.
func (r *keyRing) setProjects(set *project.Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.made = token.Keys{}
	for _, p := range set.All() {
		for _, key := range p.Keys {
			r.made[key.ID] = key.Secret
		}
	}
	r.mergeLocked()
}

func (r *keyRing) mergeLocked() {
	all := token.Keys{}
	maps.Copy(all, r.configured)
	maps.Copy(all, r.made)
	r.all.Store(&all)
}

// current returns the valid API keys of all projects. The caller must not change them.
func (r *keyRing) current() token.Keys { return *r.all.Load() }

// checkKeys returns the problems of the configuration's keys. A key of the form that the mesh makes would pass for one of a project.
func (c *Config) checkKeys(keys token.Keys) error {
	errs := []error{keys.Check(c.AllowShortSecrets)}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if token.IsMade(key) {
			errs = append(errs, fmt.Errorf("API key %q has the form of those that the mesh makes for projects, which need no configuration: remove it, or give it another name", key))
		}
	}
	return errors.Join(errs...)
}

// KeysFileError is the error of Config.ReadKeys for a file that is invalid, missing or forbidden to read.
type KeysFileError struct {
	Err error
	Has func(key, secret string) bool // reports whether the file still shows a key
}

// Error implements error.
func (e *KeysFileError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *KeysFileError) Unwrap() error { return e.Err }

// keyReloader follows the files of the configured API keys.
type keyReloader struct {
	settings *liveConfig
	log      *slog.Logger
	audit    *audit.Log
	keys     *keyRing
	signer   *webhookSigner

	mu    sync.Mutex  // held from reading keys to replacing them
	stale atomic.Bool // the latest reload has failed
}

// run replaces the API keys when their files change. An invalid file adds no key, but still removes some.
func (kr *keyReloader) run(ctx context.Context) error {
	var logged logonce.Latest
	for wait.For(ctx, keysInterval) {
		if err := kr.reload(); logged.IsNew(err) {
			kr.log.Error("API keys not reloaded: only the previous ones that the file still has stay valid", "err", err)
		}
	}
	return nil
}

func (kr *keyReloader) reload() error {
	kr.mu.Lock()
	defer kr.mu.Unlock()
	cfg := kr.settings.get()
	if cfg.ReadKeys == nil {
		return nil
	}
	next, err := cfg.ReadKeys()
	if err == nil {
		if err = cfg.checkKeys(next); err == nil {
			kr.replaceLocked("files", next)
			return nil
		}
		err = &KeysFileError{err, func(key, secret string) bool { return next[key] == secret }}
	}
	failedBefore := kr.stale.Swap(true) // The first time, the file may be half written.
	if invalid, ok := errors.AsType[*KeysFileError](err); ok && failedBefore {
		left := maps.Clone(kr.keys.ofConfig())
		maps.DeleteFunc(left, func(key, secret string) bool { return !invalid.Has(key, secret) })
		kr.setLocked("files", left) // The webhooks' signer is chosen anew only from a valid file.
	}
	return err
}

// replaceLocked puts valid keys in force, and reports whether they have changed.
func (kr *keyReloader) replaceLocked(actor string, next token.Keys) bool {
	kr.stale.Store(false)
	changed := kr.setLocked(actor, next)
	if changed {
		kr.signer.update()
	}
	return changed
}

func (kr *keyReloader) setLocked(actor string, next token.Keys) (changed bool) {
	before := kr.keys.setConfigured(next)
	if next.Equal(before) {
		return false
	}
	kr.log.Info("API keys changed", "keys", len(next), "previous", len(before))
	kr.auditChanges(actor, before, next)
	return true
}

// auditChanges logs which API keys were added, changed or removed. Key IDs are not secret.
func (kr *keyReloader) auditChanges(actor string, before, next token.Keys) {
	record := func(action, key string) {
		kr.audit.Add(audit.Entry{Actor: actor, Action: action, Object: "key/" + key, Outcome: audit.OK})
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
