//go:build unix

package osprocess

import (
	"context"
	"errors"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func startShell(t *testing.T, script string) (*Child, <-chan string) {
	lines := make(chan string, 1)
	c, err := Start("the shell", exec.Command("sh", "-c", script), func(line []byte) { lines <- string(line) })
	require.NoError(t, err)
	t.Cleanup(c.Kill)
	return c, lines
}

func neverReady(context.Context) error { return errors.New("no leader") }

func TestChildExitsBeforeItIsReady(t *testing.T) {
	c, lines := startShell(t, `read word; echo "$word"; echo broken >&2; exit 3`)
	require.NoError(t, c.Exited())
	require.NoError(t, c.WriteLine("hello"))
	require.EqualError(t, c.AwaitReady(t.Context(), testneed.Patience, neverReady), "the shell ended (exit status 3): broken")
	require.Equal(t, "hello", <-lines)
}

func TestAwaitReady(t *testing.T) {
	c, _ := startShell(t, "read word")
	require.NoError(t, c.AwaitReady(t.Context(), testneed.Patience, func(context.Context) error { return nil }))
	require.EqualError(t, c.AwaitReady(t.Context(), time.Millisecond, neverReady), "the shell is not ready after 1ms (no leader)")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, c.AwaitReady(ctx, testneed.Patience, neverReady), context.Canceled)
	require.ErrorContains(t, c.Stop(testneed.Patience), "terminated")
}

func TestStopKillsAfterTheGracePeriod(t *testing.T) {
	c, lines := startShell(t, `trap "" TERM; echo; read word`)
	<-lines
	require.ErrorContains(t, c.Stop(time.Millisecond), "killed")
}
