package surge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/rings"
)

// minShare is the share of its capacity that an overloaded mesh must still complete.
const minShare = 0.8

// Trial has the figures of one Offer.
type Trial struct {
	Offered      int            `json:"offered"`
	Seconds      float64        `json:"seconds"` // 0: at once
	Completed    int            `json:"completed"`
	Goodput      float64        `json:"goodput"` // over Seconds, or until the last completion if that is later
	Latency      rings.Spread   `json:"latency_ms"`
	Refused      map[string]int `json:"refused"` // 429 or 503 with Retry-After, by status
	RefusedAfter rings.Spread   `json:"refused_after_ms"`
	Failed       map[string]int `json:"failed"` // all other outcomes
	FirstFailure string         `json:"first_failure,omitempty"`

	// The caller of Offer sets these.
	Program   string  `json:"program"`
	Load      string  `json:"load"`
	Capacity  float64 `json:"capacity,omitempty"`  // the rate with which Goodput is compared
	Terms     uint64  `json:"raft_terms"`          // that began meanwhile
	Disturbed string  `json:"disturbed,omitempty"` // what failed for clients that were connected
}

// Problems returns the targets that a trial has missed. within bounds the latency, unless it is 0.
func (t Trial) Problems(within time.Duration) (problems []error) {
	check := func(missed bool, format string, args ...any) {
		if missed {
			problems = append(problems, fmt.Errorf("%s: %s", t.offer(), fmt.Sprintf(format, args...)))
		}
	}
	check(t.Goodput < minShare*t.Capacity, "goodput is %.0f a second, under %.0f %% of %.0f", t.Goodput, 100*minShare, t.Capacity)
	check(len(t.Failed) > 0, "%s, first: %s", counts(t.Failed), t.FirstFailure)
	check(within > 0 && t.Latency.Max > float64(within.Milliseconds()), "the slowest took %.0f ms, more than %v", t.Latency.Max, within)
	check(t.Terms > 0, "Raft's term rose by %d", t.Terms)
	check(t.Disturbed != "", "%s", t.Disturbed)
	return problems
}

func (t Trial) offer() string {
	if t.Seconds == 0 {
		return fmt.Sprintf("%d %s at once", t.Offered, t.Load)
	}
	return fmt.Sprintf("%.0f %s a second", float64(t.Offered)/t.Seconds, t.Load)
}

// Table returns trials as Markdown.
func Table(trials []Trial) string {
	var b strings.Builder
	b.WriteString("| binary | offered | completed | goodput a second | latency p95 / max, ms | refused | refused after p95, ms | failed | new Raft terms |\n|---|---|---|---|---|---|---|---|---|\n")
	for _, t := range trials {
		share := ""
		if t.Capacity > 0 {
			share = fmt.Sprintf(" (%.0f %%)", 100*t.Goodput/t.Capacity)
		}
		fmt.Fprintf(&b, "| %s | %s | %d | %.0f%s | %.0f / %.0f | %s | %.0f | %s | %d |\n",
			t.Program, t.offer(), t.Completed, t.Goodput, share, t.Latency.P95, t.Latency.Max, counts(t.Refused), t.RefusedAfter.P95, counts(t.Failed), t.Terms)
	}
	return b.String()
}

func counts(by map[string]int) string {
	var parts []string
	for _, outcome := range slices.Sorted(maps.Keys(by)) {
		parts = append(parts, fmt.Sprintf("%d × %s", by[outcome], outcome))
	}
	return cmp.Or(strings.Join(parts, ", "), "0")
}
