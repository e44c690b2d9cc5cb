package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/bench/chaos/internal/sim"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
)

// The settings of every node in a random run. The secret is also the admin token and the seal key.
const (
	RandomKey              = sim.Key
	RandomSecret           = sim.Secret
	RandomDrainDeadline    = sim.DrainDeadline
	RandomEmptyTimeout     = sim.EmptyTimeout
	RandomDepartureTimeout = sim.DepartureTimeout
)

type (
	// Schedule is a mesh and its overlapping faults.
	Schedule = sim.Schedule
	// Machine describes a node of a random run.
	Machine = sim.Machine
	// RandomResult has the guarantees that a random run has found broken.
	RandomResult = sim.Result
)

// GenerateSchedule returns the schedule of a seed. It is the same as in the simulation in virtual time.
func GenerateSchedule(seed uint64) Schedule { return sim.Generate(seed) }

// ParseSchedule reads the text of a schedule.
func ParseSchedule(text string) (Schedule, error) { return sim.Parse(text) }

// RandomConfig describes how schedules run on real processes.
type RandomConfig struct {
	// Setup writes a node's configuration below dir, and returns its command. fixed has the addresses of the fixed nodes.
	Setup func(dir string, m Machine, addr netip.Addr, fixed []netip.Addr) ([]string, error)
	// Mixed starts every other node with the last release.
	Mixed bool
	// Logs is a directory for each seed's requests, webhooks and node logs, or empty.
	Logs string
	// Progress is told of each phase. It may be nil.
	Progress func(phase string)
}

// RunRandom runs a schedule under a workload of all APIs, and checks the guarantees.
func RunRandom(ctx context.Context, cfg RandomConfig, s Schedule) (result RandomResult, err error) {
	dir, err := os.MkdirTemp("", "meridian-chaos-")
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	world := &processWorld{RandomConfig: cfg, dir: dir}
	run := sim.Config{Schedule: s, Dir: dir, Progress: cfg.Progress}
	if cfg.Logs != "" {
		world.Logs = filepath.Join(cfg.Logs, fmt.Sprint(s.Seed))
		if err := os.MkdirAll(world.Logs, 0o750); err != nil {
			return result, err
		}
		trace, err := os.Create(filepath.Join(world.Logs, "history.log")) // #nosec G304 -- named by the operator
		if err != nil {
			return result, err
		}
		defer func() { _ = trace.Close() }()
		run.Trace = trace
	}
	topology := wan.Topology{Seed: s.Seed}
	for slot := range s.Nodes() {
		topology.Hosts = append(topology.Hosts, nodeHost(slot))
		if cfg.Mixed && (slot%2 == int(s.Seed%2) || s.Nodes() == 1) {
			run.Previous = append(run.Previous, slot)
		}
	}
	topology.Hosts = append(topology.Hosts, appHost)
	if world.stage, err = stage.Up(ctx, topology, 0); err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, world.stage.Close()) }()
	for slot := range s.Fixed {
		world.fixed = append(world.fixed, world.Addr(slot).Addr())
	}
	return sim.Run(ctx, world, run)
}

// ShrinkRandom returns a shorter schedule that breaks the same guarantee as the first violation of a result. It takes a run for each step.
func ShrinkRandom(ctx context.Context, cfg RandomConfig, s Schedule, failed RandomResult) Schedule {
	cfg.Logs = ""
	return sim.Shrink(s, func(s Schedule) bool {
		if ctx.Err() != nil {
			return false
		}
		result, err := RunRandom(ctx, cfg, s)
		return err == nil && result.Breaks(failed.Violations[0].Rule)
	})
}
