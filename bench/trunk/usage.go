package trunk

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// usage is the processor time used so far.
type usage struct {
	CPU     time.Duration `json:"cpu"`     // user and system time of this process
	Machine time.Duration `json:"machine"` // of all processors together; 0 if unknown
}

func readUsage() usage {
	u := usage{CPU: osprocess.CPUTime()}
	if stat, err := os.ReadFile("/proc/stat"); err == nil {
		u.Machine = parseStat(stat)
	}
	return u
}

func (u usage) minus(o usage) usage { return usage{CPU: u.CPU - o.CPU, Machine: u.Machine - o.Machine} }

// parseStat returns the busy time of all processors from /proc/stat (proc_stat(5)): all fields but idle, iowait, and guest time,
// which is part of user time. It returns 0 for an unknown format.
func parseStat(stat []byte) time.Duration {
	line, _, _ := bytes.Cut(stat, []byte("\n"))
	fields := strings.Fields(string(line))
	if len(fields) < 9 || fields[0] != "cpu" {
		return 0
	}
	var ticks int64
	for _, i := range []int{1, 2, 3, 6, 7, 8} { // user nice system irq softirq steal
		n, err := strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			return 0
		}
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond // USER_HZ is 100 on every Linux port Go runs on
}

// readSteal returns the processor time that the machine's host has given to other machines, over all processors; 0 if unknown.
func readSteal() time.Duration {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	return parseSteal(stat)
}

func parseSteal(stat []byte) time.Duration {
	line, _, _ := bytes.Cut(stat, []byte("\n"))
	fields := strings.Fields(string(line))
	if len(fields) < 9 || fields[0] != "cpu" {
		return 0
	}
	ticks, err := strconv.ParseInt(fields[8], 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// loadAverage returns the machine's load over the last minute; 0 if unknown.
func loadAverage() float64 {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	first, _, _ := strings.Cut(string(b), " ")
	f, err := strconv.ParseFloat(first, 64)
	if err != nil {
		return 0
	}
	return f
}

// socketDrops returns how many datagrams the kernel dropped because the receive buffer of the socket on an IPv4 port was full; 0 if
// unknown.
func socketDrops(port uint16) uint64 {
	b, err := os.ReadFile("/proc/net/udp")
	if err != nil {
		return 0
	}
	return parseDrops(b, port)
}

func parseDrops(table []byte, port uint16) (drops uint64) {
	want := fmt.Sprintf(":%04X", port)
	for sc := bufio.NewScanner(bytes.NewReader(table)); sc.Scan(); {
		f := strings.Fields(sc.Text())
		if len(f) < 13 || !strings.HasSuffix(f[1], want) {
			continue
		}
		n, err := strconv.ParseUint(f[len(f)-1], 10, 64)
		if err == nil {
			drops += n // several sockets may share the port
		}
	}
	return drops
}
