package node

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/limits"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/node/webhook"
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
	l.current.Store(c)
	if len(c.Webhooks) > 0 {
		l.hadWebhooks.Store(true)
	}
}

func (l *liveConfig) adminToken() string { return l.get().HTTP.AdminToken }

// configReloader applies a changed configuration to the running node.
type configReloader struct {
	cfg      *Config
	log      *slog.Logger
	audit    *audit.Log
	settings *liveConfig
	keys     *keyReloader
	webhooks *webhook.Webhooks
	joins    *limits.Joins

	mu      sync.Mutex // held during a reload
	warning atomic.Pointer[warnings.Warning]
}

// Reload calls Config.Reread, applies what can change while the node runs, and names what needs a restart. After an error nothing has changed.
func (n *Node) Reload() (api.Reloaded, error) { return n.configs.reload() }

func (cr *configReloader) reload() (api.Reloaded, error) {
	if cr.cfg.Reread == nil {
		return api.Reloaded{}, errors.New("this node has no configuration file")
	}
	cr.mu.Lock()
	defer cr.mu.Unlock()
	result, err := cr.apply()
	if err != nil {
		// Neither the log nor /readyz gets the error, because a typo can make a secret the name of a key.
		const advice = "'meridian check-config' says what is wrong"
		cr.log.Error("configuration not reloaded, the previous one stays in force: " + advice)
		text := "the configuration was not valid at the last reload, so the node could not restart: correct it, and reload; " + advice
		cr.warning.Store(&warnings.Warning{About: warnings.Configuration, Text: text, Urgent: true})
		return result, err
	}
	applied, waiting := strings.Join(result.Applied, ", "), strings.Join(result.NeedsRestart, ", ")
	cr.log.Info("configuration reloaded", "applied", applied, "needs_restart", waiting)
	if applied != "" {
		cr.audit.Add(audit.Entry{Actor: "files", Action: audit.ConfigChange, Object: "configuration", Change: applied, Outcome: audit.OK})
	}
	var warning *warnings.Warning
	if waiting != "" {
		warning = &warnings.Warning{About: warnings.Configuration, Text: "these keys have changed, and need a restart of the node: " + waiting}
	}
	cr.warning.Store(warning)
	return result, nil
}

func (cr *configReloader) apply() (api.Reloaded, error) {
	result := api.Reloaded{Node: cr.cfg.ID, Applied: []string{}, NeedsRestart: []string{}}
	cr.keys.mu.Lock() // so that keys which were read earlier do not replace later ones
	defer cr.keys.mu.Unlock()
	next, err := cr.cfg.Reread()
	if err == nil {
		err = next.Validate()
	}
	if err == nil {
		err = cr.webhooks.SetReceivers(next.Webhooks) // the first change, and the last step that can fail
	}
	if err != nil {
		return result, err
	}
	for _, key := range slices.Sorted(maps.Keys(next.Digests)) {
		switch digest := next.Digests[key]; {
		case reloadable(key) && digest != cr.settings.get().Digests[key]:
			result.Applied = append(result.Applied, key)
		case !reloadable(key) && digest != cr.cfg.Digests[key]:
			result.NeedsRestart = append(result.NeedsRestart, key)
		}
	}
	cr.settings.set(*cr.cfg, &next)
	if cr.keys.replaceLocked(next.Keys) && next.ReadKeys != nil && !slices.Contains(result.Applied, "keys_file") {
		result.Applied = append(result.Applied, "keys_file")
	}
	if slices.ContainsFunc(result.Applied, isJoinRate) {
		cr.joins.Set(next.Limits)
	}
	if cr.cfg.LogLevel != nil && next.LogLevel != nil {
		cr.cfg.LogLevel.Set(next.LogLevel.Level())
	}
	return result, nil
}
