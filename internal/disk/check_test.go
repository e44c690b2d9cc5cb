//go:build linux

package disk

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestCheck(t *testing.T) {
	dir := testneed.Disk(t, "size=64m")
	later := filepath.Join(dir, "made", "later")
	require.NoError(t, Check(later))
	fill := func(bytes int) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "filler"), make([]byte, bytes), 0o600))
	}
	fill(62 << 20)
	require.ErrorIs(t, Check(later), ErrLow)
	require.ErrorContains(t, Check(later), dir)
	fill(64<<20 - 4<<10)
	require.ErrorIs(t, Check(later), ErrFull)
	require.ErrorContains(t, Check(later), dir)
	fill(0)
	require.NoError(t, Check(dir))
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1, "the check leaves no file behind")

	require.NoError(t, syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	require.ErrorIs(t, Check(dir), ErrFull)
	require.ErrorContains(t, Check(dir), "read only")
}

// A disk with free space, but without free inodes.
func TestNoMoreFiles(t *testing.T) {
	dir := testneed.Disk(t, "size=64m,nr_inodes=8")
	for i := range 8 {
		if err := os.WriteFile(filepath.Join(dir, strings.Repeat("x", i+1)), nil, 0o600); err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
			break
		}
	}
	require.ErrorIs(t, Check(dir), ErrFull)
	require.ErrorContains(t, Check(dir), "files")
}
