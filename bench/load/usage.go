package load

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// process holds the resources used by one or more processes.
type process struct {
	cpu time.Duration
	rss int64 // bytes
	ok  bool  // the values could be read
}

// Usage is what processes have used.
type Usage struct {
	CPU    time.Duration
	Memory int64 // resident bytes
}

// ReadUsage returns the sum over processes of this machine. It is zero if one of them cannot be read.
func ReadUsage(pids []int) Usage {
	p := readProcesses(pids)
	return Usage{p.cpu, p.rss}
}

// Family returns a process and its children (proc_tid_children(5)).
func Family(pid int) []int {
	pids := []int{pid}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // The pattern is valid.
	for _, list := range lists {
		text, _ := os.ReadFile(list) // A thread may have ended.
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				pids = append(pids, child)
			}
		}
	}
	return pids
}

// readProcesses returns the sum over processes of this machine.
func readProcesses(pids []int) process {
	total := process{ok: len(pids) > 0}
	for _, pid := range pids {
		dir := "/proc/" + strconv.Itoa(pid)
		stat, err := os.ReadFile(dir + "/stat")
		if err != nil {
			return process{}
		}
		statm, err := os.ReadFile(dir + "/statm")
		if err != nil {
			return process{}
		}
		p, ok := parseProcess(stat, statm, os.Getpagesize())
		if !ok {
			return process{}
		}
		total.cpu += p.cpu
		total.rss += p.rss
	}
	return total
}

// parseProcess parses /proc/PID/stat and statm (proc_pid_stat(5), proc_pid_statm(5)).
func parseProcess(stat, statm []byte, page int) (process, bool) {
	end := bytes.LastIndexByte(stat, ')') // the name may contain any character
	if end < 0 {
		return process{}, false
	}
	fields := bytes.Fields(stat[end+1:])
	sizes := bytes.Fields(statm)
	if len(fields) < 13 || len(sizes) < 2 {
		return process{}, false
	}
	user, err1 := strconv.ParseInt(string(fields[11]), 10, 64)
	system, err2 := strconv.ParseInt(string(fields[12]), 10, 64)
	resident, err3 := strconv.ParseInt(string(sizes[1]), 10, 64)
	if err1 != nil || err2 != nil || err3 != nil {
		return process{}, false
	}
	return process{
		cpu: time.Duration(user+system) * 10 * time.Millisecond, // USER_HZ is 100 on every Linux port Go runs on
		rss: resident * int64(page), ok: true,
	}, true
}
