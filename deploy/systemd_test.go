package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/testkit/testneed"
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
