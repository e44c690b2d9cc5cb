package trunk

import (
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
)

// sleepUntil blocks this thread until t on the monotonic clock.
func sleepUntil(t int64) {
	ts := unix.NsecToTimespec(t)
	for unix.ClockNanosleep(unix.CLOCK_MONOTONIC, unix.TIMER_ABSTIME, &ts, nil) == unix.EINTR {
	}
}

// wakeSlice is the time slice that a node requests: a thread with a short slice need not wait until another's slice has ended
// (sched(7), sched_runtime of SCHED_OTHER since Linux 6.12), as on a machine of its own. It does not get more processor time by
// that.
const wakeSlice = 100 * time.Microsecond

// startOn starts a process bound to one processor, or to none if cpu is negative, with a short time slice.
func startOn(cmd *exec.Cmd, cpu int) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if attr, err := unix.SchedGetAttr(0, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
		short := *attr
		short.Runtime = uint64(wakeSlice)
		if unix.SchedSetAttr(0, &short, 0) == nil {
			attr.Runtime = 0 // the default
			defer func() { _ = unix.SchedSetAttr(0, attr, 0) }()
		}
	}
	if cpu < 0 {
		return cmd.Start()
	}
	var before unix.CPUSet
	if unix.SchedGetaffinity(0, &before) != nil {
		return cmd.Start()
	}
	machine.StayOn(cpu) // a child inherits the settings of the thread that starts it
	defer func() { _ = unix.SchedSetaffinity(0, &before) }()
	return cmd.Start()
}
