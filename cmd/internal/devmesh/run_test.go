package devmesh

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/disk"
)

func TestIgnoredVariablesAreNamedWithoutTheirValues(t *testing.T) {
	var said strings.Builder
	require.Equal(t, []string{"HOME=/"}, environment([]string{"MERIDIAN_CALLS_DIRECT=false", "HOME=/"}, &said))
	require.Equal(t, "meridian dev ignores MERIDIAN_CALLS_DIRECT, because it configures its nodes itself: use 'meridian serve' for other settings\n", said.String())
}

func TestFolderInUseIsLeftAsItIs(t *testing.T) {
	dir := t.TempDir()
	first, err := os.Open(dir)
	require.NoError(t, err)
	defer func() { _ = first.Close() }()
	if !disk.TryLock(first) {
		t.Skip("this system has no file locks")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorContains(t, Run(ctx, nil, nil, dir, "error", io.Discard, io.Discard), "is in use")
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, files)
}
