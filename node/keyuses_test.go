package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestTheUseOfAKeyOutlastsARestart(t *testing.T) {
	var keys keyRing
	keys.setConfigured(token.Keys{"used": "a", "idle": "b"})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	before := &keyUses{file: filepath.Join(t.TempDir(), "uses"), log: slog.New(slog.DiscardHandler), keys: &keys}
	before.note("used")
	before.note("withdrawn")
	require.NoError(t, before.run(ended))

	after := &keyUses{file: before.file, log: before.log, keys: &keys}
	require.NoError(t, after.run(ended))
	used := after.of(func(string) bool { return true })
	require.Len(t, used, 1)
	require.WithinDuration(t, time.Now(), used["used"], 2*time.Minute)
}

func TestTheUseOfAKeyIsSavedBeforeACrashCanHideIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var keys keyRing
		keys.setConfigured(token.Keys{"used": "a"})
		uses := &keyUses{file: filepath.Join(t.TempDir(), "uses"), log: slog.New(slog.DiscardHandler), keys: &keys}
		go func() { _ = uses.run(t.Context()) }()
		uses.note("used")
		time.Sleep(11 * time.Second)
		require.FileExists(t, uses.file)
	})
}
