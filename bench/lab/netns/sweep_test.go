package netns_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A killed run leaves namespaces and processes behind. The next run removes them, and no others.
func TestSweep(t *testing.T) {
	if os.Getenv("MERIDIAN_WAN_CRASH") == "1" {
		left, err := netns.New("left")
		require.NoError(t, err)
		orphan := left.Command(context.Background(), "sh", "-c", "sleep 1000 & echo $!; wait")
		orphan.Stdout = os.Stdout
		require.NoError(t, orphan.Start())
		_, _ = os.Stdout.WriteString(left.Name() + "\n")
		<-time.After(time.Hour) // until killed; Go ends a process in which nothing can happen any more
	}
	testneed.Namespaces(t)
	mine, err := netns.New("mine")
	require.NoError(t, err)
	defer func() { require.NoError(t, mine.Close()) }()
	crash := exec.Command(os.Args[0], "-test.run=^TestSweep$")
	crash.Env = append(os.Environ(), "MERIDIAN_WAN_CRASH=1")
	out, err := crash.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, crash.Start())
	var namespace, pid string
	for lines := bufio.NewScanner(out); (namespace == "" || pid == "") && lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "mwan.") {
			namespace = lines.Text()
		} else {
			pid = lines.Text()
		}
	}
	require.NotEmpty(t, pid)
	require.NoError(t, netns.Sweep())
	_, err = os.Stat(netns.Dir + "/" + namespace)
	require.NoError(t, err, "its owner is still running")
	require.NoError(t, crash.Process.Signal(syscall.SIGKILL))
	_ = crash.Wait()
	require.NoError(t, netns.Sweep())
	_, err = os.Stat(netns.Dir + "/" + namespace)
	require.ErrorIs(t, err, os.ErrNotExist)
	_, err = os.Stat("/proc/" + pid + "/cmdline")
	if err == nil { // a zombie until it is reaped
		line, _ := os.ReadFile("/proc/" + pid + "/cmdline")
		require.Empty(t, line)
	}
	_, err = os.Stat(mine.Path())
	require.NoError(t, err)
}
