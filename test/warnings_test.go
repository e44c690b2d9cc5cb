package test

import (
	"encoding/json"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node/api"
)

// A node whose certificate is not renewed reports a warning at /readyz, /v1/status and /v1/mesh, and stays ready.
func TestCertificateNotRenewed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		ca, err := meshnet.NewCA("test mesh", time.Hour)
		require.NoError(t, err)
		dir := t.TempDir()
		require.NoError(t, ca.Save(dir))
		cfg := testConfig(t, ca, dir, "us-east", "us-east")
		cfg.Mesh.Bootstrap, cfg.Checks.Identity, cfg.Checks.Warnings = true, 20*time.Millisecond, 20*time.Millisecond
		cert, key, err := ca.Issue(cfg.ID, 2*time.Minute) // and began five before now: it is in the last third of its validity
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(cfg.Mesh.CertFile, cert, 0o600))
		require.NoError(t, os.WriteFile(cfg.Mesh.KeyFile, key, 0o600))
		n := runNode(t, cfg)
		get := func(path string, into any) {
			res, err := http.Get(n.http() + path)
			require.NoError(t, err)
			defer func() { _ = res.Body.Close() }()
			require.NoError(t, json.NewDecoder(res.Body).Decode(into))
		}
		var ready struct {
			Ready    bool
			Warnings []string
		}
		require.Eventually(t, func() bool { get("/readyz", &ready); return ready.Ready && len(ready.Warnings) > 0 }, patience(t), 20*time.Millisecond)
		require.Contains(t, ready.Warnings[0], "this node's mesh certificate ends in 1 minutes")
		require.Contains(t, ready.Warnings[0], "meridian ca issuer")
		var status api.Status
		get("/v1/status", &status)
		require.Equal(t, ready.Warnings[0][:40], status.Warnings[0][:40])
		var whole api.Mesh
		get("/v1/mesh", &whole)
		require.Len(t, whole.Views, 1)
		require.NotEmpty(t, whole.Views[0].View.Warnings)
	})
}
