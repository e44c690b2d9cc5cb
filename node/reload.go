package node

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/status"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu/limits"
)

// reloadable reports whether a key of the configuration can change while the node runs.
func reloadable(key string) bool {
	return slices.Contains([]string{"keys", "keys_file", "webhooks", "http.admin_token", "log.level"}, key) || isJoinRate(key)
}

func isJoinRate(key string) bool { return strings.HasPrefix(key, "limits.joins") }

// liveConfig is the configuration in force: that of the start, with what its readers need of the latest reload.
type liveConfig struct {
	current     atomic.Pointer[Config]
	hadWebhooks atomic.Bool // at any time since the start
}

func (l *liveConfig) get() *Config { return l.current.Load() }

func (l *liveConfig) set(started Config, next *Config) {
	c := &started
	c.Keys, c.ReadKeys, c.Webhooks, c.HTTP.AdminToken, c.Digests = next.Keys, next.ReadKeys, next.Webhooks, next.HTTP.AdminToken, next.Digests
	c.Shared = next.Shared
	l.current.Store(c)
	if len(c.Webhooks) > 0 {
		l.hadWebhooks.Store(true)
	}
}

func (l *liveConfig) adminToken() string { return l.get().HTTP.AdminToken }

// sharedDocument returns what a joining machine needs.
func (l *liveConfig) sharedDocument() (key string, sealed []byte) {
	if s := l.get().Shared; s != nil {
		return s.Key, s.Document.Sealed
	}
	return "", nil
}

// configReloader applies a changed configuration to the running node.
type configReloader struct {
	cfg      *Config
	log      *slog.Logger
	audit    *audit.Log
	settings *liveConfig
	keys     *keyReloader
	webhooks *webhook.Webhooks
	joins    *limits.Joins

	mu      sync.Mutex  // held during a reload
	invalid atomic.Bool // the latest reload has failed
}

func (cr *configReloader) reload() (api.Reloaded, error) {
	if cr.cfg.Reread == nil {
		return api.Reloaded{}, errors.New("this node has no configuration file")
	}
	cr.mu.Lock()
	defer cr.mu.Unlock()
	result, err := cr.apply("files", cr.reread)
	if cr.invalid.Store(err != nil); err != nil {
		cr.log.Error("configuration not reloaded, the previous one stays in force: " + status.CheckAdvice)
	}
	return result, err
}

// reread reads the file again. It keeps the shared configuration in force, whose copy on a full disk may be older.
func (cr *configReloader) reread() (Config, error) {
	next, err := cr.cfg.Reread()
	switch shared := cr.settings.get().Shared; {
	case err != nil, shared == nil && next.Shared == nil:
		return next, err
	case shared == nil, next.Shared == nil, shared.Key != next.Shared.Key:
		return next, errors.New("mesh.shared_key_file has changed: restart the node")
	default:
		return next.Shared.With(shared.Document)
	}
}

// share puts a version of the shared configuration in force, under the file as it was last loaded.
func (cr *configReloader) share(doc sharedconfig.Document) (api.Reloaded, error) {
	cr.mu.Lock()
	defer cr.mu.Unlock()
	return cr.apply("mesh", func() (Config, error) { return cr.settings.get().Shared.With(doc) })
}

// warning returns nil if the configuration is in force as it was last read.
func (cr *configReloader) warning() *warnings.Warning {
	if cr.invalid.Load() {
		text := "the configuration was not valid at the last reload, so the node could not restart: " +
			"correct it, and reload; " + status.CheckAdvice
		return &warnings.Warning{About: warnings.Configuration, Text: text, Urgent: true}
	}
	if waiting := cr.needsRestart(); len(waiting) > 0 {
		return &warnings.Warning{About: warnings.Configuration, Text: "these keys have changed, and need a restart of the node: " + strings.Join(waiting, ", ")}
	}
	return nil
}

func (cr *configReloader) needsRestart() []string {
	return slices.DeleteFunc(changedKeys(cr.cfg, cr.settings.get()), reloadable)
}

func changedKeys(before, next *Config) []string {
	changed := []string{}
	for _, key := range slices.Sorted(maps.Keys(next.Digests)) {
		if next.Digests[key] != before.Digests[key] {
			changed = append(changed, key)
		}
	}
	return changed
}

func (cr *configReloader) apply(actor string, read func() (Config, error)) (api.Reloaded, error) {
	result := api.Reloaded{Node: cr.cfg.ID}
	cr.keys.mu.Lock() // so that keys which were read earlier do not replace later ones
	defer cr.keys.mu.Unlock()
	next, err := read()
	if err == nil {
		err = next.Validate()
	}
	if err == nil {
		err = cr.webhooks.SetReceivers(next.Webhooks) // the first change, and the last step that can fail
	}
	if err != nil {
		return result, err
	}
	result.Applied = slices.DeleteFunc(changedKeys(cr.settings.get(), &next), func(key string) bool { return !reloadable(key) })
	cr.settings.set(*cr.cfg, &next)
	if cr.keys.replaceLocked(actor, next.Keys) && next.ReadKeys != nil && !slices.Contains(result.Applied, "keys_file") {
		result.Applied = append(result.Applied, "keys_file")
	}
	if slices.ContainsFunc(result.Applied, isJoinRate) {
		cr.joins.Set(next.Limits)
	}
	if cr.cfg.LogLevel != nil && next.LogLevel != nil {
		cr.cfg.LogLevel.Set(next.LogLevel.Level())
	}
	result.NeedsRestart = cr.needsRestart()
	applied := strings.Join(result.Applied, ", ")
	cr.log.Info("configuration reloaded", "applied", applied, "needs_restart", strings.Join(result.NeedsRestart, ", "))
	if applied != "" {
		cr.audit.Add(audit.Entry{Actor: actor, Action: audit.ConfigChange, Object: "configuration", Change: applied, Outcome: audit.OK})
	}
	return result, nil
}
