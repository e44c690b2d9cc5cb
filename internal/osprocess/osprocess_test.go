package osprocess

import (
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestCPUTimeGrowsWithWork(t *testing.T) {
	before := CPUTime()
	require.Eventually(t, func() bool {
		for range 1_000_000 {
			runtime.KeepAlive(before)
		}
		return CPUTime() > before
	}, testneed.Patience, time.Microsecond)
}

func TestStopEndsAChildInItsOwnGroup(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signal that asks a process to end")
	}
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = OwnGroup()
	require.NoError(t, cmd.Start())
	require.NoError(t, SetPriority(cmd.Process.Pid, 1))
	require.NoError(t, Stop(cmd.Process))
	require.Error(t, cmd.Wait(), "the signal ends sleep")
}
