package servicecost

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/calibrate"
	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/bench/record"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

const micro = 1e-6

// errBusy spoils a trial, which is then made again, up to attempts times in all.
var errBusy = errors.New("the machine is too small or too busy")

const attempts = 3

// trials is one round.
type trials struct {
	Lab
	plainCores float64           // of the plain calls
	costs      plan.ServiceCosts // at the machine's present speed
}

// onMesh calls during with a new mesh, and after, unless that is nil, with its folder when it has stopped.
func (t *trials) onMesh(ctx context.Context, regions string, flags []string, during func(Mesh) error, after func(dir string) error) error {
	for attempt := 1; ; attempt++ {
		err := t.onMeshOnce(ctx, regions, flags, during, after)
		if !errors.Is(err, errBusy) || attempt == attempts {
			return err
		}
		t.Progress(fmt.Sprintf("again: %v", err))
	}
}

func (t *trials) onMeshOnce(ctx context.Context, regions string, flags []string, during func(Mesh) error, after func(dir string) error) error {
	dir, err := os.MkdirTemp("", "meridian-calibrate-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	m, err := t.Start(ctx, regions, dir, flags...)
	if err != nil {
		return err
	}
	err = during(m)
	if m.Stop(); err != nil || after == nil {
		return err
	}
	return after(dir)
}

// calls returns calls in which everybody sends a camera of 720 lines and a microphone.
func calls(rooms, people int) load.Scenario {
	s := load.DefaultScenario()
	s.Room, s.Media, s.Rooms, s.Publishers, s.Subscribers, s.VideoRate = "call", "both", rooms, rooms*people, rooms*people, 1_000_000
	s.Warmup, s.Duration = 4*time.Second, 6*time.Second
	return s
}

func plainCalls() load.Scenario { return calls(15, 2) }

func expected(s load.Scenario) plan.Load {
	return calibrate.Expect(calibrate.Mix{Regions: 1, Scenario: s}, 0)
}

// run returns the cores that a load takes. begun is called when all clients have media.
func (t *trials) run(ctx context.Context, m Mesh, s load.Scenario, begun func(load.Scenario) error) (cores float64, err error) {
	s.URLs, s.ServerPIDs, s.Key, s.Secret = m.URLs, m.PIDs, t.Key, t.Secret
	r, problem := load.Run(ctx, s, func(p load.Progress) {
		if begun != nil && p.Stage == "warming up" {
			err, begun = begun(s), nil
		}
	})
	switch {
	case err != nil || problem != nil:
		return 0, errors.Join(problem, err)
	case r.CPUCores == nil:
		return 0, errors.New("the nodes' CPU time could not be read, which needs Linux")
	case r.SubscribersFailed > 0 || r.Loss > 0.01:
		return 0, fmt.Errorf("%d subscribers failed and %.1f %% was lost: %w", r.SubscribersFailed, 100*r.Loss, errBusy)
	}
	return *r.CPUCores, nil
}

// plain returns how many times as long the machine takes now as when it was calibrated.
func (t *trials) plain(ctx context.Context, base plan.Calibration) (float64, error) {
	err := t.onMesh(ctx, "us-east", nil, func(m Mesh) (err error) {
		t.plainCores, err = t.run(ctx, m, plainCalls(), nil)
		return err
	}, nil)
	return t.plainCores / base.Need(expected(plainCalls()), 1).Cores, err
}

func (t *trials) turn(ctx context.Context) error {
	s := plainCalls()
	s.Relayed = true
	return t.onMesh(ctx, "us-east", nil, func(m Mesh) error {
		cores, err := t.run(ctx, m, s, nil)
		l := expected(s)
		t.costs.Relay = (cores - t.plainCores) / (l.AudioIn + l.VideoIn + l.AudioOut + l.VideoOut) / micro
		return err
	}, nil)
}

func (t *trials) recording(ctx context.Context) error {
	s := plainCalls()
	cores, err := t.record(ctx, s, func(folder string, seconds float64) (err error) {
		if t.costs.ComposeSound, _, err = t.compose(ctx, folder, "sound.ogg", seconds); err == nil {
			t.costs.ComposeOfTwo, _, err = t.compose(ctx, folder, "two.mp4", seconds)
		}
		return err
	})
	if err != nil {
		return err
	}
	t.costs.Record = (cores - t.plainCores) / (expected(s).AudioIn + float64(s.Publishers)*load.CameraPackets(s.VideoRate)) / micro
	_, err = t.record(ctx, calls(1, 6), func(folder string, seconds float64) (err error) {
		t.costs.ComposeOfSix, t.costs.ComposeMemory, err = t.compose(ctx, folder, "six.mp4", seconds)
		return err
	})
	return err
}

// record returns the cores that recorded calls take. then gets the folder and the length of one of the recordings.
func (t *trials) record(ctx context.Context, s load.Scenario, then func(folder string, seconds float64) error) (cores float64, err error) {
	var ids []string
	err = t.onMesh(ctx, "us-east", nil, func(m Mesh) (err error) {
		cores, err = t.run(ctx, m, s, func(s load.Scenario) (err error) {
			ids, err = (&record.Mesh{URLs: m.URLs, Key: t.Key, Secret: t.Secret}).Record(ctx, s)
			return err
		})
		return err
	}, func(dir string) error {
		if len(ids) == 0 {
			return errors.New("nothing was recorded")
		}
		return then(filepath.Join(dir, "recordings", ids[len(ids)-1]), (s.Warmup + s.Duration).Seconds())
	})
	return cores, err
}

// compose returns the cores that compose a recording as fast as it ran, and the memory for each core that is kept busy.
func (t *trials) compose(ctx context.Context, folder, output string, seconds float64) (cores, memory float64, err error) {
	command := slices.Concat(t.Program, []string{"compose", folder, "-o", filepath.Join(filepath.Dir(folder), output)})
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // our own program
	var said strings.Builder
	cmd.Stdout, cmd.Stderr = &said, &said
	child, err := osprocess.Start("the compositor", cmd, nil)
	if err != nil {
		return 0, 0, err
	}
	for {
		select {
		case <-time.After(200 * time.Millisecond):
			memory = max(memory, float64(load.ReadUsage(load.Family(child.PID())).Memory))
		case <-child.Done():
			if err := child.Wait(); err != nil {
				return 0, 0, fmt.Errorf("composing, which needs ffmpeg: %w\n%s", err, said.String())
			}
			// The times include those of ffmpeg. A composer that follows a live call keeps its memory all the time, which is the larger need.
			cores = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds() / seconds
			return cores, memory / cores, nil
		}
	}
}
