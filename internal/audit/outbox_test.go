package audit

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestOutboxOutgrowsItsReserveOnlyWhileTheDiskHasRoom(t *testing.T) {
	root := testneed.Disk(t, "size=160m") // disk.CheckRoom keeps 24 MiB of it free.
	dir, filler := filepath.Join(root, "outbox"), filepath.Join(root, "filler")
	require.NoError(t, os.WriteFile(filler, make([]byte, 138<<20), 0o600))
	require.ErrorIs(t, disk.CheckRoom(dir, 0), disk.ErrLow)
	line := append(bytes.Repeat([]byte{'x'}, 1<<16-1), '\n')
	fill := func(o *outbox) (mebibytes float64) {
		for {
			n, err := o.Write(line)
			if err != nil {
				require.ErrorIs(t, err, disk.ErrLow)
				require.Zero(t, n)
				return mebibytes
			}
			mebibytes += float64(n) / (1 << 20)
		}
	}

	require.EqualValues(t, 16, fill(newOutbox(dir)), "the reserve")
	o := newOutbox(dir)
	require.Zero(t, fill(o), "a restart brings no new reserve")
	require.NoError(t, o.removeOldest())
	require.EqualValues(t, 1, fill(o), "in place of a segment that the database has")

	require.NoError(t, os.Truncate(filler, 110<<20))
	require.EqualValues(t, 160-110-16-24, fill(o), "the room to spare")
	require.NoError(t, disk.Check(root))
}
