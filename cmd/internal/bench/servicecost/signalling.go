package servicecost

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/rings"
	"github.com/meridian-sfu/meridian/cmd/internal/bench/audience"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	threeRegions = "us-east,eu-west,ap-south"
	// deviceTime includes one ping of each device.
	deviceTime = 30 * time.Second
)

// idle returns the cores and the memory of a mesh without clients.
func idle(ctx context.Context, m Mesh) (cores, memory float64) {
	wait.For(ctx, time.Second)
	before, began := load.ReadUsage(m.PIDs), time.Now()
	wait.For(ctx, 3*time.Second)
	after := load.ReadUsage(m.PIDs)
	return (after.CPU - before.CPU).Seconds() / time.Since(began).Seconds(), float64(after.Memory)
}

// rung is a run of package rings, beyond what its mesh takes when idle.
type rung struct {
	rings.Result
	cpu, memory float64 // seconds of all nodes; bytes, if it has one node
}

func (t *trials) ring(ctx context.Context, regions string, cfg rings.Config, after func(dir string) error) (r rung, err error) {
	push, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return r, err
	}
	addr := push.Addr().String()
	if err := push.Close(); err != nil {
		return r, err
	}
	err = t.onMesh(ctx, regions, []string{"--push-host", "http://" + addr}, func(m Mesh) (err error) {
		if cfg.Push, err = new(net.ListenConfig).Listen(ctx, "tcp", addr); err != nil { // Each run closes it.
			return err
		}
		cores, memory := idle(ctx, m)
		cfg.Nodes, cfg.Key, cfg.Secret, cfg.Delay = m.HTTP, t.Key, t.Secret, func(int, int) time.Duration { return 0 }
		if r.Result, err = rings.Run(ctx, cfg, func(string) {}); err == nil && float64(min(r.Rang, r.Stored)) < 0.98*float64(r.Calls) {
			err = fmt.Errorf("of %d calls %d rang and %d are stored: %w", r.Calls, r.Rang, r.Stored, errBusy)
		}
		r.cpu, r.memory = r.CPUSeconds-cores*r.Seconds, r.MemoryMB*1e6-memory
		return err
	}, after)
	return r, err
}

func (t *trials) rings(ctx context.Context) error {
	// The pause lets the database store the new users.
	devices, err := t.ring(ctx, "us-east", rings.Config{Devices: 2500, Pause: 8 * time.Second, Duration: deviceTime}, nil)
	if err != nil {
		return err
	}
	t.costs.Device, t.costs.DeviceMemory = devices.cpu/devices.Seconds/float64(devices.Devices)/micro, devices.memory/float64(devices.Devices)

	var database float64
	cfg := rings.Config{Devices: 800, Rate: 100, Duration: 8 * time.Second}
	connected, err := t.ring(ctx, threeRegions, cfg, func(dir string) error {
		files, err := filepath.Glob(filepath.Join(dir, "*", "data", "calls", "calls.db"))
		if len(files) != 1 {
			return cmp.Or(err, fmt.Errorf("the mesh has %d files calls.db, not one", len(files)))
		}
		info, err := os.Stat(files[0])
		if err == nil {
			database = float64(info.Size())
		}
		return err
	})
	if err != nil {
		return err
	}
	t.costs.Ring, t.costs.RingBytes = connected.cpu/float64(connected.Calls)/micro, database/float64(connected.Calls)

	cfg.PushEvery = 1
	pushed, err := t.ring(ctx, threeRegions, cfg, nil)
	t.costs.Push = (pushed.cpu/micro - t.costs.Ring*float64(pushed.Calls)) / float64(pushed.Pushes)
	return err
}

// join returns the microseconds of all nodes for a join of a room that has 1000 to 1500 listeners.
func (t *trials) join(ctx context.Context, regions string) (each float64, err error) {
	j := audience.Joining{Listeners: 1500, Rate: 100, Patience: time.Minute} // as fast as a node with one processor admits them
	err = t.onMesh(ctx, regions, nil, func(m Mesh) error {
		cores, _ := idle(ctx, m)
		r, err := audience.Join(ctx, audience.Server{URLs: m.URLs, PIDs: m.PIDs, Key: t.Key, Secret: t.Secret}, j, func(string) {})
		if err != nil || r.Failed > 0 {
			return cmp.Or(err, fmt.Errorf("%d joins failed: %w", r.Failed, errBusy))
		}
		each = r.Steps[len(r.Steps)-1].CPUPerJoin*1000 - cores/j.Rate/micro
		return nil
	}, nil)
	return each, err
}

func (t *trials) audiences(ctx context.Context) (err error) {
	if t.costs.ViewerJoin, err = t.join(ctx, "us-east"); err != nil {
		return err
	}
	three, err := t.join(ctx, threeRegions)
	t.costs.JoinHeard = (three - t.costs.ViewerJoin) / 2
	return err
}
