package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Rule names a line of the table of guarantees, or what holds beside them.
type Rule string

const (
	ruleRoom      Rule = "room"
	ruleMetadata  Rule = "metadata"
	ruleRemoval   Rule = "removal"
	ruleKey       Rule = "key"
	ruleProject   Rule = "project"
	ruleBlock     Rule = "block"
	ruleSignIn    Rule = "sign-in"
	ruleLink      Rule = "link"
	ruleCall      Rule = "call"
	ruleRecording Rule = "recording"
	ruleWebhook   Rule = "webhook"
	ruleUsage     Rule = "usage"

	ruleNode     Rule = "node"     // starts, keeps running and stops
	ruleVoters   Rule = "voters"   // the quorum returns, on the right nodes
	ruleStatus   Rule = "status"   // no 500, and no refusal without a fault
	ruleLeftover Rule = "leftover" // nothing stays of what has ended
)

// Violation is a broken guarantee.
type Violation struct {
	Rule Rule
	Text string
}

func (v Violation) String() string { return string(v.Rule) + ": " + v.Text }

// Breaks reports whether a rule was violated.
func (r Result) Breaks(rule Rule) bool {
	return slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Rule == rule })
}

// Tally says how much was checked.
func (r Result) Tally() string {
	var counts []string
	for _, rule := range slices.Sorted(maps.Keys(r.Acknowledged)) {
		counts = append(counts, fmt.Sprint(rule, " ", r.Acknowledged[rule]))
	}
	return "acknowledged writes and events: " + strings.Join(counts, ", ")
}

// Summary lists the first few violations of each rule.
func (r Result) Summary() string {
	const perRule = 3
	var lines []string
	count := map[Rule]int{}
	for _, v := range r.Violations {
		if count[v.Rule]++; count[v.Rule] <= perRule {
			lines = append(lines, "  "+v.String())
		}
	}
	if more := len(r.Violations) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	return strings.Join(lines, "\n")
}

// findings are what a check has found wrong. They become violations if they last.
type findings []Violation

func (f *findings) add(rule Rule, format string, args ...any) {
	*f = append(*f, Violation{rule, fmt.Sprintf(format, args...)})
}

func (r *run) violate(rule Rule, format string, args ...any) {
	r.report(findings{{rule, fmt.Sprintf(format, args...)}})
}

// report records violations, and reports whether there are none.
func (r *run) report(found findings) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range found {
		if !slices.Contains(r.result.Violations, v) {
			r.logf("VIOLATION %v", v)
			r.result.Violations = append(r.result.Violations, v)
		}
	}
	return len(found) == 0
}
