package machine

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// Times is the time of all processors together since the machine started. It is zero where the system does not tell it.
type Times struct {
	Busy  time.Duration // includes Steal
	Idle  time.Duration
	Steal time.Duration // The machine's host gave it to other machines.
}

// ReadTimes reads /proc/stat.
func ReadTimes() Times {
	stat, _ := os.ReadFile("/proc/stat") // only Linux has it
	return parseTimes(string(stat))
}

// parseTimes reads the first line of proc_stat(5). It leaves out the time of guests, which is a part of user time.
func parseTimes(stat string) Times {
	const user, nice, system, idle, iowait, irq, softirq, steal = 1, 2, 3, 4, 5, 6, 7, 8
	line, _, _ := strings.Cut(stat, "\n")
	fields := strings.Fields(line)
	if len(fields) <= steal || fields[0] != "cpu" {
		return Times{}
	}
	var t [steal + 1]time.Duration
	for i := user; i <= steal; i++ {
		ticks, err := strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			return Times{}
		}
		t[i] = time.Duration(ticks) * 10 * time.Millisecond // USER_HZ is 100 on every Linux port Go runs on
	}
	return Times{Busy: t[user] + t[nice] + t[system] + t[irq] + t[softirq] + t[steal], Idle: t[idle] + t[iowait], Steal: t[steal]}
}
