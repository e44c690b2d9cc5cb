package storage

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestDiskFillsUp(t *testing.T) {
	dir := testneed.Disk(t, "size=64m")
	filler, err := os.Create(filepath.Join(dir, "filler"))
	require.NoError(t, err)
	defer filler.Close()
	require.NoError(t, syscall.Fallocate(int(filler.Fd()), 0, 0, 57<<20))

	with(t, "bucket key", func(r *rig) {
		r.kill()
		r.spool = NewSpool(filepath.Join(dir, "spool"), nil)
		u := r.begin()
		defer u.release()
		w := r.create(u, "a")
		for err == nil {
			_, err = w.Write(pattern)
		}
		require.ErrorIs(r, err, ErrFull)
		require.ErrorContains(r, err, dir)
		require.NoError(r, os.WriteFile(filepath.Join(dir, "ownership"), make([]byte, 1<<20), 0o600), "the reserve is left to others")

		// If others take the reserve between two looks, the file ends for good.
		r.spool.reserve = &reserve{check: func(string) error { return nil }}
		_, err = w.Write(make([]byte, 3<<20))
		require.ErrorIs(r, err, ErrFull)
		require.NoError(r, filler.Truncate(0))
		_, err = w.Write(pattern)
		require.ErrorIs(r, err, ErrFull)
		stored, err := os.ReadFile(filepath.Join(u.dir, "a"))
		require.NoError(r, err)
		require.EqualValues(r, u.Waiting(), len(stored), "nothing of the failed write stays")
	})
}
