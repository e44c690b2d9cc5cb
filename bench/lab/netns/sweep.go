package netns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// Namespaces are named mwan.<pid>.<start time of that process>.<number>.<label>. The name identifies the owner and whether it still
// runs, so that concurrent runs do not remove each other's namespaces.
const namePrefix = "mwan."

func ownPrefix() string {
	return fmt.Sprintf("%s%d.%s.", namePrefix, os.Getpid(), startTime(os.Getpid()))
}

// startTime returns field 22 of /proc/<pid>/stat, or "" if there is no such process.
func startTime(pid int) string {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return ""
	}
	name := strings.LastIndexByte(string(stat), ')') // field 2 may contain any character
	fields := strings.Fields(string(stat[name+1:]))
	if len(fields) < 20 {
		return ""
	}
	return fields[19]
}

// stale reports whether a namespace with this name was left behind by a process that has ended.
func stale(namespace string) bool {
	rest, ok := strings.CutPrefix(namespace, namePrefix)
	parts := strings.SplitN(rest, ".", 4)
	if !ok || len(parts) != 4 {
		return false
	}
	pid, err := strconv.Atoi(parts[0])
	return err == nil && pid > 0 && startTime(pid) != parts[1]
}

// Sweep removes namespaces whose processes ended without closing them, and kills the processes still running inside.
func Sweep() error {
	entries, err := os.ReadDir(Dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("netns: sweep: %w", err)
	}
	var errs []error
	for _, e := range entries {
		if !stale(e.Name()) {
			continue
		}
		killInside(e.Name())
		err := run("netns", "del", e.Name())
		if _, gone := os.Stat(Dir + "/" + e.Name()); err != nil && gone == nil { // otherwise a concurrent run has removed it
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// killInside kills all processes in one of our namespaces and waits until they have ended, at most two seconds.
func killInside(namespace string) {
	for range 200 {
		out, err := exec.CommandContext(context.Background(), ipCommand, "netns", "pids", namespace).Output() // #nosec G204 -- a name of ours
		if err != nil {
			return
		}
		var alive bool
		for field := range strings.FieldsSeq(string(out)) {
			pid, err := strconv.Atoi(field)
			if err != nil || pid == os.Getpid() { // a thread of this process is in the namespace right now (Do)
				continue
			}
			alive = true
			if p, err := os.FindProcess(pid); err == nil {
				_ = p.Kill() // may have ended already
			}
		}
		if !alive {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}
