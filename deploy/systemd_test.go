package deploy

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// systemd accepts the unit, and rates its exposure as low.
func TestUnit(t *testing.T) {
	testneed.Programs(t, "systemd-analyze")
	binary := testneed.Meridian(t)
	text, err := os.ReadFile("systemd/meridian.service")
	require.NoError(t, err)
	unit := filepath.Join(t.TempDir(), "meridian.service")
	here := strings.ReplaceAll(string(text), "=/usr/local/bin/meridian", "="+binary)
	require.NotEqual(t, string(text), here)
	require.NoError(t, os.WriteFile(unit, []byte(here), 0o600))
	out, err := exec.Command("systemd-analyze", "verify", unit).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NotContains(t, string(out), "meridian.service:", "systemd only warns about an unknown or malformed key")
	out, err = exec.Command("systemd-analyze", "security", "--offline=true", "--threshold=20", unit).CombinedOutput() // 2.0 of 10
	require.NoError(t, err, "%s", out)
}

// Under the unit's MemoryDenyWriteExecute, ffmpeg fails to enlarge a frame with fast_bilinear, which no test outside the unit would notice.
func TestFFmpegUsesNoScalerThatTheUnitForbids(t *testing.T) {
	root := os.DirFS("..")
	for _, dir := range []string{"services/ingress", "services/recording", "internal/ffmpeg"} {
		require.NoError(t, fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			require.False(t, strings.Contains(string(text), "fast_bilinear"), "%s: use bilinear", path)
			return err
		}))
	}
}
