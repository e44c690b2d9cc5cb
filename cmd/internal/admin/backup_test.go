//go:build linux

package admin

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestBackupLeavesTheNodeItsSpace(t *testing.T) {
	dir := testneed.Disk(t, "size=64m")
	err := writeWhole(filepath.Join(dir, "mesh.tar"), func(w io.Writer) (err error) {
		for chunk := make([]byte, 1<<20); err == nil; {
			_, err = w.Write(chunk)
			require.NoError(t, disk.Check(dir))
		}
		return err
	})
	require.ErrorContains(t, err, "write to another disk")
	left, _ := os.ReadDir(dir)
	require.Empty(t, left)
}
