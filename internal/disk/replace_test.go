package disk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplace(t *testing.T) {
	name := filepath.Join(t.TempDir(), "folder", "file")
	require.NoError(t, Replace(name, []byte("the first content"), 0o600))
	require.NoError(t, Replace(name, []byte("another"), 0o644))
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, "another", string(text))
	info, err := os.Stat(name)
	require.NoError(t, err)
	require.EqualValues(t, 0o044, info.Mode()&0o044, "others may read it")
}

func TestFailedReplaceLeavesNoDraft(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "taken")
	require.NoError(t, os.MkdirAll(filepath.Join(name, "inner"), 0o700))
	require.Error(t, Replace(name, []byte("content"), 0o600))
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 1)
}
