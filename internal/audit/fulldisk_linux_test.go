package audit

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestFullDiskLeavesWholeLinesAndLosesNone(t *testing.T) {
	dir := testneed.Disk(t, "size=256k")
	name, filler := filepath.Join(dir, "audit.log"), filepath.Join(dir, "filler")
	synctest.Test(t, func(t *testing.T) {
		file, err := Destination(name, nil)
		require.NoError(t, err)
		l, _ := newLog(t, file)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = l.Run(ctx) }()
		add := func(i int) {
			l.Add(Entry{Actor: "admin", Action: NodeDrain, Request: strconv.Itoa(i)})
			synctest.Wait()
		}

		add(0) // The file now has a page, whose end tears a later line.
		require.ErrorIs(t, os.WriteFile(filler, make([]byte, 256<<10), 0o600), syscall.ENOSPC)
		const all = 500
		for i := 1; i < all; i++ {
			add(i)
		}
		require.Less(t, len(linesOfFile(t, name)), all)

		require.NoError(t, os.Remove(filler))
		time.Sleep(2 * time.Second)
		got := linesOfFile(t, name)
		require.Len(t, got, all)
		for i, line := range got {
			require.Equal(t, strconv.Itoa(i), line["request"])
		}
	})
}

func linesOfFile(t *testing.T, name string) []map[string]string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return lines(t, bytes.NewBuffer(text))
}
