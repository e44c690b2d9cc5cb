package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func newTestSigner(dir string) *webhookSigner {
	settings := new(liveConfig)
	settings.current.Store(&Config{DataDir: dir})
	return &webhookSigner{settings: settings, log: slog.New(slog.DiscardHandler), keys: new(keyRing)}
}

func TestAPIKeysReload(t *testing.T) {
	const oldKey, secret = "old", "secret-secret-secret-secret-secret"
	var kept strings.Builder
	log, err := audit.New(audit.Config{Node: "a", Outbox: t.TempDir(), Copy: &kept}, slog.New(slog.DiscardHandler),
		prometheus.NewRegistry())
	require.NoError(t, err)
	signer := newTestSigner(t.TempDir())
	r := &keyReloader{settings: signer.settings, log: signer.log, audit: log, keys: signer.keys, signer: signer}
	old := token.Keys{oldKey: secret}
	r.keys.setConfigured(old)
	next := token.Keys{oldKey: secret, "new": secret + "2"}
	r.settings.get().ReadKeys = func() (token.Keys, error) { return next, nil }
	require.NoError(t, r.reload())
	require.Equal(t, next, r.keys.current(), "the old and the new key are valid")
	next = token.Keys{"new": secret + "2", "typo": "short", "added": secret + "3"}
	require.Error(t, r.reload())
	require.Len(t, r.keys.current(), 2, "the file may be half written")
	require.Error(t, r.reload())
	require.Equal(t, token.Keys{"new": secret + "2"}, r.keys.current(), "an invalid file removes keys, and adds none")
	made, madeSecret := token.NewKey("shop")
	next = token.Keys{"new": secret + "2", made: secret}
	require.ErrorContains(t, r.reload(), "that the mesh makes")
	r.keys.setProjects(project.NewSet(&project.Project{ID: "shop", Keys: []project.Key{{ID: made, Secret: madeSecret}}}))
	next = token.Keys{"new": secret + "2"}
	require.NoError(t, r.reload())
	require.Equal(t, token.Keys{"new": secret + "2", made: madeSecret}, r.keys.current(), "the keys of projects stay")
	key, _ := r.keys.current().SignerFor("", oldKey)
	require.Equal(t, "new", key, "clients that joined with the old key get tokens signed with the new one")

	ended, cancel := context.WithCancel(context.Background())
	cancel()
	require.NoError(t, log.Run(ended))
	require.Equal(t, 2, strings.Count(kept.String(), "\n"))
	require.Contains(t, kept.String(), `"action":"key.add","object":"key/new"`)
	require.Contains(t, kept.String(), `"action":"key.remove","object":"key/`+oldKey)
	require.NotContains(t, kept.String(), secret)
}

func TestWebhookSignerStaysUntilItIsRemoved(t *testing.T) {
	dir := t.TempDir()
	signerAfterStart := func(named string, keys ...string) string {
		signer := newTestSigner(dir)
		all := token.Keys{}
		for _, key := range keys {
			all[key] = "secret of " + key
		}
		signer.keys.setConfigured(all)
		store, err := kv.New(nil, "", signer.log)
		require.NoError(t, err)
		signer.load(store)
		key, secret := signer.keyFor(named)
		require.Equal(t, all[key], secret)
		return key
	}
	require.Equal(t, "m", signerAfterStart("", "m", "z"))
	require.Equal(t, "m", signerAfterStart("", "b", "m", "z"))
	require.Equal(t, "z", signerAfterStart("z", "b", "m", "z"))
	require.Equal(t, "z", signerAfterStart("z", "b", "m"), "no other key stands in for one that a receiver names")
	require.Equal(t, "b", signerAfterStart("", "b", "z"))
	require.Equal(t, "b", signerAfterStart("", "a", "b", "m"))
}
