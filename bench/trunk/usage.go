package trunk

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// usage is the processor time used so far.
type usage struct {
	CPU     time.Duration `json:"cpu"`     // user and system time of this process
	Machine time.Duration `json:"machine"` // of all processors together; 0 if unknown
}

func readUsage() usage { return usage{CPU: osprocess.CPUTime(), Machine: machine.ReadTimes().Busy} }

func (u usage) minus(o usage) usage { return usage{CPU: u.CPU - o.CPU, Machine: u.Machine - o.Machine} }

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
