package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// write is an attempt to give a register a value.
type write struct {
	value        string
	node         string
	start        time.Time
	end          time.Time // from when it can no longer take effect; zero while that is not known
	acknowledged bool
}

// history has the writes of a register, beginning with its first value. Refused ones are left out.
type history []*write

// allows reports whether a read may return a value, if it has to know all that was acknowledged before a time. That is so unless each write of
// the value was over before such an acknowledged write began: the register is regular.
func (h history) allows(value string, knows time.Time) bool {
	return slices.ContainsFunc(h, func(w *write) bool {
		return w.value == value && !slices.ContainsFunc(h, func(later *write) bool {
			return later != w && later.acknowledged && !later.end.After(knows) && !w.end.IsZero() && w.end.Before(later.start)
		})
	})
}

// settle notes that the writes without a clear answer have taken effect by now, or never will.
func (h history) settle(now time.Time) {
	for _, w := range h {
		if w.end.IsZero() {
			w.end = now
		}
	}
}

func (h history) String() string {
	var writes []string
	for _, w := range h[1:] {
		outcome := "unknown"
		if w.acknowledged {
			outcome = "acknowledged " + clock(w.end)
		}
		writes = append(writes, fmt.Sprintf("%s at %s %s, %s", w.value, w.node, clock(w.start), outcome))
	}
	return "[" + strings.Join(writes, "; ") + "]"
}
