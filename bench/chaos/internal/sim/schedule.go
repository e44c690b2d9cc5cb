package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// MaxNodes is the size of the largest mesh.
const MaxNodes = 9

// Schedule is a mesh and its faults. In its text, "|" begins an episode:
//
//	seed 7, 3+1 nodes | 0s crash n3 20s; 8s empty-disk n1 5s | 0s scale-in n4 30s
type Schedule struct {
	Seed              uint64 // of the workload
	Fixed, Autoscaled int    // the fixed nodes come first; n1 founds the mesh
	Episodes          [][]Step
}

// Step is a fault and its end.
type Step struct {
	At    time.Duration // from the episode's start
	Fault Fault
	Nodes []int // slots, from 0
	For   time.Duration
}

// Fault is a kind of fault.
type Fault string

// The faults. Those of processes and disks pass over a node that already has such a fault.
const (
	Crash        Fault = "crash"         // SIGKILL, then a restart
	Pause        Fault = "pause"         // SIGSTOP
	Drain        Fault = "drain"         // SIGTERM, then a restart
	EmptyDisk    Fault = "empty-disk"    // a crash that loses the data directory
	StaleDisk    Fault = "stale-disk"    // a crash that puts it back to the episode's start
	FullDisk     Fault = "full-disk"     // needs Linux and root
	Partition    Fault = "partition"     // between the nodes and all others
	OneWay       Fault = "one-way"       // nothing gets from the nodes to the others
	CutLink      Fault = "cut-link"      // among the nodes; the others reach all
	SlowLinks    Fault = "slow-links"    // latency, jitter and loss between the nodes and all others
	Rolling      Fault = "rolling"       // Drain, one node after the other
	ScaleIn      Fault = "scale-in"      // SIGTERM, then new machines with new IDs
	Replace      Fault = "replace"       // Rolling, in which autoscaled nodes give way to new machines
	ReceiverDown Fault = "receiver-down" // the application answers webhooks with 503
)

var allFaults = []Fault{Crash, Pause, Drain, EmptyDisk, StaleDisk, FullDisk, Partition, OneWay, CutLink, SlowLinks, Rolling, ScaleIn, Replace, ReceiverDown}

// Nodes returns the size of the mesh.
func (s Schedule) Nodes() int { return s.Fixed + s.Autoscaled }

// Has reports whether a step has the fault.
func (s Schedule) Has(f Fault) bool {
	return slices.ContainsFunc(slices.Concat(s.Episodes...), func(step Step) bool { return step.Fault == f })
}

const headFormat = "seed %d, %d+%d nodes"

// String returns what Parse reads.
func (s Schedule) String() string {
	parts := []string{fmt.Sprintf(headFormat, s.Seed, s.Fixed, s.Autoscaled)}
	for _, episode := range s.Episodes {
		var steps []string
		for _, step := range episode {
			steps = append(steps, step.String())
		}
		parts = append(parts, strings.Join(steps, "; "))
	}
	return strings.Join(parts, " | ")
}

func (s Step) String() string {
	words := []string{s.At.String(), string(s.Fault)}
	for _, slot := range s.Nodes {
		words = append(words, slotName(slot))
	}
	return strings.Join(append(words, s.For.String()), " ")
}

func slotName(slot int) string { return fmt.Sprint("n", slot+1) }

// end returns about when the step is over.
func (s Step) end() time.Duration {
	if s.Fault == Rolling || s.Fault == Replace {
		return s.At + (s.For+DrainDeadline/2)*time.Duration(len(s.Nodes))
	}
	return s.At + s.For
}

// Parse reads the text of a schedule.
func Parse(text string) (s Schedule, err error) {
	parts := strings.Split(text, "|")
	head := strings.Join(strings.Fields(parts[0]), " ")
	if _, err := fmt.Sscanf(head, headFormat, &s.Seed, &s.Fixed, &s.Autoscaled); err != nil || head != s.String() {
		return s, fmt.Errorf(`a schedule begins like "seed 7, 3+1 nodes |", not %.40q`, head)
	}
	if s.Fixed < 1 || s.Autoscaled < 0 || s.Autoscaled > MaxNodes-s.Fixed {
		return s, fmt.Errorf("a mesh has at least one fixed node, and at most %d in all", MaxNodes)
	}
	for _, part := range parts[1:] {
		var episode []Step
		for text := range strings.SplitSeq(part, ";") {
			step, err := parseStep(strings.Fields(text), s.Nodes())
			if err != nil {
				return s, fmt.Errorf("step %.60q: %w", strings.TrimSpace(text), err)
			}
			episode = append(episode, step)
		}
		s.Episodes = append(s.Episodes, episode)
	}
	return s, nil
}

func parseStep(words []string, nodes int) (Step, error) {
	form := errors.New(`write the start, the fault, its nodes and its length of up to 1h, like "2s crash n1 n3 10s"`)
	if len(words) < 3 {
		return Step{}, form
	}
	at, errAt := time.ParseDuration(words[0])
	length, errFor := time.ParseDuration(words[len(words)-1])
	s := Step{At: at, Fault: Fault(words[1]), For: length}
	if errAt != nil || errFor != nil || min(at, length) < 0 || max(at, length) > time.Hour || len(words) == 3 && s.Fault != ReceiverDown {
		return s, form
	}
	if !slices.Contains(allFaults, s.Fault) {
		return s, fmt.Errorf("the faults are %v", allFaults)
	}
	for _, name := range words[2 : len(words)-1] {
		slot := slices.IndexFunc(slots(0, nodes), func(slot int) bool { return slotName(slot) == name })
		if slot < 0 {
			return s, fmt.Errorf("the nodes are n1 to n%d", nodes)
		}
		s.Nodes = append(s.Nodes, slot)
	}
	return s, nil
}

// slots returns the numbers of a half-open range.
func slots(from, to int) (all []int) {
	for slot := from; slot < to; slot++ {
		all = append(all, slot)
	}
	return all
}

// Shrink removes the episodes, and then the steps, without which a schedule still fails.
func Shrink(s Schedule, fails func(Schedule) bool) Schedule {
	try := func(e int, replacement ...[]Step) {
		shorter := s
		if shorter.Episodes = slices.Concat(s.Episodes[:e], replacement, s.Episodes[e+1:]); fails(shorter) {
			s = shorter
		}
	}
	for e := len(s.Episodes) - 1; e >= 0 && len(s.Episodes) > 1; e-- {
		try(e)
	}
	for e := range s.Episodes {
		for i := len(s.Episodes[e]) - 1; i >= 0 && len(s.Episodes[e]) > 1; i-- {
			try(e, slices.Concat(s.Episodes[e][:i], s.Episodes[e][i+1:]))
		}
	}
	return s
}
