package node

import (
	"context"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// cpuStep is the change of its processors' load from which a node publishes it.
const cpuStep = 0.05

// load contains the measurements of the node's load.
type load struct {
	rates rateMeter
	cpu   atomic.Uint64 // share of all processors in use, 0 to 1, as the bits of a float64
}

// runLoad publishes this node's load until ctx ends.
func (n *Node) runLoad(ctx context.Context) error {
	tick := time.NewTicker(loadInterval)
	defer tick.Stop()
	usage := newCPUMeter(n.cfg.cpuTime)
	for {
		select {
		case <-tick.C:
			n.load.rates.update(time.Now(), n.sfm.EgressBytes(), n.cascade.Links())
			n.publishLoad(usage.share())
			n.gossip.Observe(n.directory.Census())
		case <-ctx.Done():
			return nil
		}
	}
}

// publishLoad publishes this node's load by gossip.
func (n *Node) publishLoad(cpu float64) {
	n.publishURL()
	n.load.cpu.Store(math.Float64bits(cpu))
	participants := n.rooms.Attached()
	calls, unstored := n.calls.Decides()
	n.gossip.UpdateSelf(func(self *mesh.NodeInfo) {
		// Small changes are not published, to save gossip traffic.
		if d := cpu - self.Load.CPU; d > cpuStep || d < -cpuStep {
			self.Load.CPU = cpu
		}
		self.Load.Participants, self.Load.Calls, self.Load.Unstored = uint32(participants), uint32(calls), uint32(unstored)
		if e := n.load.rates.total(); e > self.Load.EgressBitrate+self.Load.EgressBitrate/10 || e < self.Load.EgressBitrate-self.Load.EgressBitrate/10 {
			self.Load.EgressBitrate = e
		}
	})
}

// cpuMeter measures the share of all processors that this process uses between two calls of share.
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
