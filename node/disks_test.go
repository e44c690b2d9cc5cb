//go:build linux

package node

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Secrets are mounted read-only in Kubernetes, and /etc is read-only for a systemd service. CheckDisks must not report that as a full disk.
func TestCertificatesMountedReadOnly(t *testing.T) {
	cfg := DefaultConfig()
	cfg.DataDir = t.TempDir()
	secrets := testneed.Disk(t, "size=4m")
	cfg.Mesh.CertFile = filepath.Join(secrets, "node.crt")
	require.NoError(t, syscall.Mount("", secrets, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	require.Empty(t, cfg.CheckDisks())
	cfg.DataDir = secrets
	require.Len(t, cfg.CheckDisks(), 1)
	require.ErrorContains(t, cfg.CheckDisks()[0], "data_dir: ")
}
