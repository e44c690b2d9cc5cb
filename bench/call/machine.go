package call

import (
	"fmt"
	"strings"
)

// Limits that a sufficiently fast machine does not exceed.
const (
	maxStall = 100  // lateness of a page's timer in ms
	maxBusy  = 0.98 // share of processor time used
)

// starved returns the reason why a turn may show the machine's limits instead of the contestant's, or "".
func starved(stall, busy, limited float64) string {
	var why []string
	if stall > maxStall {
		why = append(why, fmt.Sprintf("a page's timer was %.0f ms late", stall))
	}
	if busy > maxBusy {
		why = append(why, fmt.Sprintf("the CPU was busy for %.0f %% of the time", busy*100))
	}
	if limited > 0 {
		why = append(why, "a browser reduced its resolution because of CPU load")
	}
	return strings.Join(why, ", ")
}
