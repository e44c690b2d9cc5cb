package machine

import (
	"time"

	"golang.org/x/sys/unix"
)

// Prefer gives this thread real-time priority, or the highest ordinary one if that is not permitted, so that it does not
// wait for the measured processes. The goroutine must stay locked to its thread.
func Prefer(priority uint32) {
	attr := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: priority, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
	if err := unix.SchedSetAttr(0, &attr, 0); err != nil {
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -20)
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // otherwise the kernel may wake it 50 µs late
}

// Processors returns the processors that this process may use.
func Processors() []int {
	var set unix.CPUSet
	if unix.SchedGetaffinity(0, &set) != nil {
		return nil
	}
	var cpus []int
	for cpu := 0; len(cpus) < set.Count(); cpu++ {
		if set.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	return cpus
}

// StayOn binds this thread, and processes it starts, to one processor.
func StayOn(cpu int) {
	var set unix.CPUSet
	set.Set(cpu)
	_ = unix.SchedSetaffinity(0, &set)
}

// sleep blocks this thread itself, where time.Sleep would depend on the runtime's other threads.
func sleep(d time.Duration) {
	left := unix.NsecToTimespec(int64(max(d, 0)))
	for unix.Nanosleep(&left, &left) == unix.EINTR {
	}
}
