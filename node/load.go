package node

import (
	"context"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
)

// cpuStep is the change in CPU utilisation from which a node publishes it.
const cpuStep = 0.05

// load contains the measurements of the node's load.
type load struct {
	rates rateMeter
	cpu   atomic.Uint64 // share of all cores in use, 0 to 1, as the bits of a float64
}

// loadReporter measures the node's load and gossips it.
type loadReporter struct {
	cfg        *Config
	gossip     *gossip.Gossip
	cascade    *cascade.Cascade
	directory  *directory.Directory
	rooms      *localroom.Registry
	sfu        *sfu.SFU
	calls      *calls.Service
	load       *load
	advertiser *advertiser
}

// run publishes this node's load until ctx ends.
func (lr *loadReporter) run(ctx context.Context) error {
	tick := time.NewTicker(loadInterval)
	defer tick.Stop()
	usage := newCPUMeter(lr.cfg.cpuTime)
	for {
		select {
		case <-tick.C:
			lr.load.rates.update(time.Now(), lr.sfu.EgressBytes(), lr.cascade.Links())
			lr.publish(usage.share())
			lr.gossip.Observe(lr.directory.Census())
		case <-ctx.Done():
			return nil
		}
	}
}

// publish publishes this node's load by gossip.
func (lr *loadReporter) publish(cpu float64) {
	lr.advertiser.publishURL()
	lr.load.cpu.Store(math.Float64bits(cpu))
	participants := lr.rooms.Attached()
	calls, unstored := lr.calls.Decides()
	lr.gossip.UpdateSelf(func(self *mesh.NodeInfo) {
		// Small changes are not published, to save gossip traffic.
		if d := cpu - self.Load.CPU; d > cpuStep || d < -cpuStep {
			self.Load.CPU = cpu
		}
		self.Load.Participants, self.Load.Calls, self.Load.Unstored = uint32(participants), uint32(calls), uint32(unstored)
		if e := lr.load.rates.total(); e > self.Load.EgressBitrate+self.Load.EgressBitrate/10 || e < self.Load.EgressBitrate-self.Load.EgressBitrate/10 {
			self.Load.EgressBitrate = e
		}
	})
}

// cpuMeter measures the share of all cores that this process uses between two calls of share.
type cpuMeter struct {
	read func() time.Duration
	at   time.Time
	used time.Duration
}

func newCPUMeter(read func() time.Duration) *cpuMeter { return &cpuMeter{read, time.Now(), read()} }

func (m *cpuMeter) share() float64 {
	now, used := time.Now(), m.read()
	elapsed := now.Sub(m.at)
	share := float64(used-m.used) / float64(elapsed) / float64(runtime.GOMAXPROCS(0))
	m.at, m.used = now, used
	return min(max(share, 0), 1)
}
