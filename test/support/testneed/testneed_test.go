package testneed

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// skips records the reason of a skip.
type skips struct {
	testing.TB
	reason string
}

func (s *skips) Skipf(format string, args ...any) { s.reason = fmt.Sprintf(format, args...) }

func TestProgram(t *testing.T) {
	onPath, elsewhere := t.TempDir(), t.TempDir()
	t.Setenv("PATH", onPath)
	for _, file := range []string{filepath.Join(onPath, "ffmpeg"), filepath.Join(elsewhere, "initdb")} {
		require.NoError(t, os.WriteFile(file, nil, 0o700))
	}
	for _, c := range []struct{ name, path, reason string }{
		{"ffmpeg", filepath.Join(onPath, "ffmpeg"), ""},
		{"initdb", filepath.Join(elsewhere, "initdb"), ""},
		{"nft", "", "needs nft: sudo apt-get install nftables"},
		{"caddy", "", "needs caddy: sudo apt-get install caddy"},
	} {
		s := &skips{TB: t}
		require.Equal(t, c.path, Program(s, c.name, elsewhere+"*"))
		require.Equal(t, c.reason, s.reason)
	}
}
