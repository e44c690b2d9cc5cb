package load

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

// CPUStep is the change in CPU utilisation from which a node publishes it.
const CPUStep = 0.05

const interval = 2 * time.Second

// Meter has the latest measurements. Its zero value is ready, and it is safe for concurrent use.
type Meter struct {
	rates rateMeter
	cpu   atomic.Uint64 // bits of a float64
}

// CPU returns the share of all cores in use, 0 to 1.
func (m *Meter) CPU() float64 { return math.Float64frombits(m.cpu.Load()) }

// Link returns the bits per second that are sent to a node, and received from it.
func (m *Meter) Link(id mesh.NodeID) Bitrates { return m.rates.link(id) }

// ReporterDeps has what NewReporter builds on.
type ReporterDeps struct {
	Load      *Meter
	Gossip    *gossip.Gossip
	Cascade   *cascade.Cascade
	Directory *directory.Directory
	Rooms     *localroom.Registry
	SFU       *sfu.SFU
	Calls     *calls.Service

	CPUTime    func() time.Duration // used by the process so far
	PublishURL func()               // called with each report
}

// Reporter measures the node's load and gossips it.
type Reporter struct {
	deps ReporterDeps
}

// NewReporter creates the reporter.
func NewReporter(deps ReporterDeps) *Reporter {
	return &Reporter{deps: deps}
}

// Run publishes this node's load until ctx ends.
func (r *Reporter) Run(ctx context.Context) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	usage := newCPUMeter(r.deps.CPUTime)
	for {
		select {
		case <-tick.C:
			r.deps.Load.rates.update(time.Now(), r.deps.SFU.EgressBytes(), r.deps.Cascade.Links())
			r.publish(usage.share())
			r.deps.Gossip.Observe(r.deps.Directory.Census())
		case <-ctx.Done():
			return nil
		}
	}
}

// publish publishes this node's load by gossip.
func (r *Reporter) publish(cpu float64) {
	r.deps.PublishURL()
	r.deps.Load.cpu.Store(math.Float64bits(cpu))
	participants := r.deps.Rooms.Attached()
	calls, unstored := r.deps.Calls.Decides()
	r.deps.Gossip.UpdateSelf(func(self *mesh.NodeInfo) {
		// Small changes are not published, to save gossip traffic.
		if d := cpu - self.Load.CPU; d > CPUStep || d < -CPUStep {
			self.Load.CPU = cpu
		}
		self.Load.Participants, self.Load.Calls, self.Load.Unstored = uint32(participants), uint32(calls), uint32(unstored)
		if e := r.deps.Load.rates.total(); e > self.Load.EgressBitrate+self.Load.EgressBitrate/10 ||
			e < self.Load.EgressBitrate-self.Load.EgressBitrate/10 {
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
