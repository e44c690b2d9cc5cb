package sim

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

var (
	firstSeed = flag.Uint64("seed", 240, "first seed of TestSeeds")
	seedCount = flag.Uint64("seeds", 3, "number of seeds of TestSeeds")
	schedule  = flag.String("schedule", "", "schedule that TestSchedules runs instead of testdata/schedules.txt")
	traces    = flag.String("traces", "", "directory for the requests, webhooks and node logs of runs that fail")
	shrink    = flag.Bool("shrink", true, "shorten a schedule that fails")
	runLimit  = flag.Duration("run-limit", 10*time.Minute, "real time after which a run counts as hung")
)

func TestSeeds(t *testing.T) {
	testneed.WithoutRace(t)
	checkSeeds(t, *firstSeed, *seedCount)
}

// TestSchedules runs the schedules that once failed.
func TestSchedules(t *testing.T) {
	testneed.WithoutRace(t)
	text, err := os.ReadFile("testdata/schedules.txt")
	require.NoError(t, err)
	if *schedule != "" {
		text = []byte(*schedule)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			s, err := Parse(line)
			require.NoError(t, err)
			check(t, s)
		}
	}
}

func checkSeeds(t *testing.T, first, count uint64) {
	for i := range count {
		check(t, Generate(first+i))
	}
}

func check(t *testing.T, s Schedule) {
	t.Run(fmt.Sprint(s.Seed), func(t *testing.T) {
		if s.Has(FullDisk) {
			testneed.Disk(t, "size=1m") // skips unless it can mount
		}
		t.Log(s)
		result := simulate(t, s)
		t.Log(result.Tally())
		if len(result.Violations) == 0 {
			for _, rule := range []Rule{ruleRoom, ruleProject, ruleBlock, ruleSignIn, ruleCall, ruleWebhook} {
				require.NotZero(t, result.Acknowledged[rule], "the workload has not tested the rule %s", rule)
			}
			return
		}
		t.Errorf("seed %d:\n%s", s.Seed, result.Summary())
		if *shrink {
			s = Shrink(s, func(s Schedule) bool { return simulate(t, s).Breaks(result.Violations[0].Rule) })
		}
		t.Logf("repeat it with: make simulate SCHEDULE='%v'", s)
	})
}

func simulate(t *testing.T, s Schedule) (result Result) {
	dir, err := os.MkdirTemp("/dev/shm", "meridian-sim-") // where fsync is free
	if err != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	var trace io.Writer
	if *traces != "" {
		require.NoError(t, os.MkdirAll(*traces, 0o750))
		file, err := os.Create(filepath.Join(*traces, "running-"+filepath.Base(dir)))
		require.NoError(t, err)
		fmt.Fprintln(file, s)
		defer func() {
			file.Close()
			if len(result.Violations) > 0 {
				os.Rename(file.Name(), filepath.Join(*traces, fmt.Sprint(s.Seed, ".log")))
			}
			os.Remove(file.Name())
		}()
		trace = file
	}
	// A goroutine that spins or waits for a mutex stops the virtual clock, and every timeout in the bubble with it.
	watchdog := time.AfterFunc(*runLimit, func() {
		os.RemoveAll(dir)
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d still runs after %v; repeat it with: make simulate SCHEDULE='%v'", s.Seed, *runLimit, s))
	})
	defer watchdog.Stop()
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		world := newVirtualWorld(t, s, dir, trace)
		result, err = Run(t.Context(), world, Config{Schedule: s, Dir: dir, Trace: trace})
		world.nodes.Wait()
	})
	require.NoError(t, err)
	return result
}
