package trunk

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Config configures a Bench.
type Config struct {
	Command     []string      // program and arguments of a node process, which calls Node; no default
	Seed        uint64        // seed of the traffic and of packet loss; default 1
	Warmup      time.Duration // time before the counted time; default 1 s
	Contestants []string      // contestants to run; default all
	Nice        int           // scheduling priority of the node processes, -20 (first) to 19; below 0 needs root; default 0
	Attempts    int           // trials of a contestant in a cell at most, if the machine disturbs them, 1 to 10; default 3
	Bare        bool          // no emulation, nodes connect directly: cells must have no RTT, loss, jitter or bottleneck
}

// DefaultConfig returns the defaults given at each field.
func DefaultConfig() Config {
	return Config{Seed: 1, Warmup: time.Second, Contestants: Contestants, Attempts: 3}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "trunk: "}
	check.Require(len(c.Command) > 0, "no command for node processes")
	check.Require(c.Nice >= -20 && c.Nice <= 19, "nice is %d, must be -20 to 19", c.Nice)
	check.Require(c.Attempts >= 1 && c.Attempts <= 10, "attempts are %d, must be 1 to 10", c.Attempts)
	check.Require(c.Warmup >= 0 && c.Warmup <= time.Minute, "warm-up is %v, must be 0 to 1m", c.Warmup)
	check.Require(len(c.Contestants) > 0, "no contestants")
	for _, name := range c.Contestants {
		check.Require(slices.Contains(Contestants, name), "no contestant is called %q: there are %v", name, Contestants)
	}
	return check.Err()
}

// Progress is called before each step, with its description and how long it takes. It may be nil.
type Progress func(what string, takes time.Duration)

// ErrBare is returned for a cell with path conditions if the bench runs without emulation.
var ErrBare = errors.New("trunk: without emulation there is no RTT, loss, jitter or bottleneck")

// Bench runs cells. Run and RunAll must not be called concurrently.
type Bench struct {
	cfg  Config
	ca   *meshnet.CA
	cpus int

	mu        sync.Mutex
	baselines map[int64]Baseline // guarded by mu; by rate: the cost of a packet does not depend on the duration
	dog       *machine.Watchdog  // guarded by mu; runs while watchers > 0
	watchers  int                // guarded by mu
	turn      int                // guarded by mu; where the next nodes' processors begin
}

// Limits of a baseline's counted time and round trip.
const (
	baselineTime = 5 * time.Second
	baselineRTT  = 20 * time.Millisecond
)

// New returns a bench. It starts nothing.
func New(cfg Config) (*Bench, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	ca, err := meshnet.NewCA("trunk bench", 24*time.Hour)
	if err != nil {
		return nil, err
	}
	return &Bench{cfg: cfg, ca: ca, cpus: runtime.NumCPU(), baselines: make(map[int64]Baseline)}, nil
}

// baselineTakes estimates how long the baseline of a cell takes. It returns 0 if the baseline is known.
func (b *Bench) baselineTakes(c Cell) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.baselines[c.Rate]; known {
		return 0
	}
	return b.takes(baselineCell(c))
}

func (b *Bench) takes(c Cell) time.Duration {
	return 1200*time.Millisecond + 8*c.RTT + b.cfg.Warmup + c.Duration + straggle // connecting takes round trips
}

// once measures every contestant once.
func (b *Bench) once(ctx context.Context, cell Cell, progress Progress) (Result, error) {
	if err := cell.Validate(); err != nil {
		return Result{}, fmt.Errorf("trunk: %w", err)
	}
	if b.cfg.Bare && !cell.empty() {
		return Result{}, ErrBare
	}
	res := Result{
		Cell: cell, Bare: b.cfg.Bare, Time: time.Now().UTC().Truncate(time.Second), Seed: b.cfg.Seed, Warmup: b.cfg.Warmup.Seconds(),
		CPUs: runtime.NumCPU(), LoadBefore: loadAverage(), Outcomes: make(map[string]*Outcome),
	}
	began := time.Now()
	var err error
	if res.Baseline, err = b.baseline(ctx, cell, progress); err != nil {
		return Result{}, err
	}
	stop := b.watch()
	defer stop()
	for _, name := range b.cfg.Contestants {
		progress(fmt.Sprintf("%v: %s", cell, name), b.takes(cell))
		if res.Outcomes[name], err = b.attempt(ctx, name, cell, res.Baseline); err != nil {
			return Result{}, err
		}
	}
	res.judge()
	res.LoadAfter, res.Took = loadAverage(), time.Since(began).Seconds()
	return res, nil
}

// baseline measures what the harness itself costs. It does so once for a rate, and again if the machine disturbed the measurement.
func (b *Bench) baseline(ctx context.Context, cell Cell, progress Progress) (Baseline, error) {
	b.mu.Lock()
	base, known := b.baselines[cell.Rate]
	b.mu.Unlock()
	if known {
		return base, nil
	}
	stop := b.watch()
	defer stop()
	cell = baselineCell(cell)
	least := -1.0
	for range b.cfg.Attempts {
		progress(fmt.Sprintf("%s: what the harness costs", RateName(cell.Rate)), b.takes(cell))
		t, err := b.trial(ctx, Null, cell)
		if err != nil {
			return base, fmt.Errorf("trunk: baseline: %w", err)
		}
		o := t.outcome(Baseline{}, true)
		o.Disturbed = o.disturbed(Null, cell)
		if harm := o.harm(); least < 0 || harm < least {
			least, base = harm, t.harness()
			base.Disturbed = o.Disturbed
		}
		if !o.Disturbed {
			break
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.baselines[cell.Rate] = base
	return base, nil
}

// baselineCell returns the conditions under which a cell's baseline is measured.
func baselineCell(c Cell) Cell {
	c = c.clean()
	c.RTT = min(c.RTT, baselineRTT)
	c.Duration = min(c.Duration, baselineTime)
	return c
}
