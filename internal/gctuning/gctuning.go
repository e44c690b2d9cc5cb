// Package gctuning adjusts Go's garbage collection to the load of a node.
//
// # Entry points
//
// Run adjusts it until its context ends. It needs one goroutine of the caller. Surge tells it of a storm of requests.
//
// # Units and limits
//
// Percentages are those of GOGC. The environment variables GOGC and GOMEMLIMIT take precedence.
//
// # References
//
// A Guide to the Go Garbage Collector (go.dev/doc/gc-guide); automemlimit reads the memory limit of the container or machine.
package gctuning

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Garbage collection targets, in percent of the memory in use (debug.SetGCPercent). Media causes very little garbage, so half of
// Go's default costs no processor time and saves a quarter of the memory, and so does half of that while nobody joins. With many
// clients the collection itself becomes expensive: while it marks objects, packets have to wait. It then runs half as often, and
// half as often again while few clients come and go, if the machine has enough memory. A node with fewer clients that makes much garbage,
// as rings do, would spend a fifth of its time on collecting it, and gets about as much room as one with many.
const (
	percentIdle        = 25
	percentFewClients  = 50
	percentManyClients = 100
	percentBusy        = 150
	busyHeap           = 48 << 20  // bytes in use from which a node can be busy
	byMemoryLimit      = -1        // no percentage, because with one Go collects at least every two minutes; see limitFactor
	limitFactor        = 2         // garbage allowed, as a multiple of the memory in use
	manyClientsHeap    = 128 << 20 // bytes in use from which the node has many clients; it has few again below three quarters of this

	checkInterval      = 5 * time.Second
	idleCollections    = 1 // maximum number of collections between two checks while few or no clients join; at rest twice as many are allowed …
	idleEndCollections = 4 // … and more if many join
	busyCollections    = 6 // minimum between two checks from which a node is busy
	idleChecks         = 2 // checks; media of new publishers is cached during the first seconds
)

// memoryShare is the fraction of the memory of the machine or container to which Go's memory is limited.
const memoryShare = 0.9

// percentSurge holds during a storm of requests. With the target of a quiet node, a heap that grows so fast is marked all the time, and every
// goroutine that allocates has to help, also those of Raft.
const percentSurge = 300

// surges has an element if Surge was called. There is one, as there is one collector.
var surges = make(chan struct{}, 1)

// Surge makes collections rare at once, until it has not been called between two checks. The memory limit still holds. It does not block.
func Surge() {
	select {
	case surges <- struct{}{}:
	default:
	}
}

// Run adjusts the garbage collection of this process to the load of a node, until ctx ends. The environment variables
// GOGC and GOMEMLIMIT take precedence.
func Run(ctx context.Context) {
	_, _ = memlimit.Set(memlimit.WithRatio(memoryShare), memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)))
	if os.Getenv("GOGC") != "" {
		return
	}
	most := debug.SetMemoryLimit(-1)
	g, cycles := policy{percent: percentFewClients}, uint64(0)
	debug.SetGCPercent(g.percent)
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	check := time.NewTicker(checkInterval)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-surges:
			if g.surge() {
				debug.SetGCPercent(g.percent)
				debug.SetMemoryLimit(most)
			}
			continue
		case <-check.C:
		}
		metrics.Read(samples)
		value := func(i int) uint64 { return samples[i].Value.Uint64() }
		live, total := value(0), value(1)
		collected := total != cycles
		changed := g.update(live, total-cycles)
		cycles = total
		if g.percent == byMemoryLimit && (changed || collected) {
			other := value(2) - value(3) - value(4) - value(5) // stacks and other memory that counts towards the limit
			debug.SetMemoryLimit(min(most, int64(other+(1+limitFactor)*live)))
		}
		if !changed {
			continue
		}
		debug.SetGCPercent(g.percent)
		if g.percent != byMemoryLimit {
			debug.SetMemoryLimit(most)
		}
		if g.percent == percentIdle { // otherwise the next clients to join can use the memory
			debug.FreeOSMemory()
		}
	}
}

// policy decides how much garbage may accumulate.
type policy struct {
	percent int
	calm    int  // consecutive checks with few collections
	surged  bool // since the last check
}

// surge processes a call of Surge, and reports whether percent has changed.
func (g *policy) surge() bool {
	before := g.percent
	*g = policy{percent: percentSurge, surged: true}
	return g.percent != before
}

// update processes a check: the number of bytes in use and of collections since the last check. It reports whether percent has
// changed.
func (g *policy) update(live, cycles uint64) bool {
	if g.surged {
		g.surged = false
		return false
	}
	before := g.percent
	if g.calm++; cycles > idleCollections {
		g.calm = 0
	}
	many := live >= manyClientsHeap || (before == percentManyClients || before == byMemoryLimit) && live >= manyClientsHeap/4*3
	switch {
	case many && g.calm >= idleChecks:
		g.percent = byMemoryLimit
	case many:
		g.percent = percentManyClients
	case live >= busyHeap && (cycles >= busyCollections || before == percentBusy && g.calm < idleChecks):
		g.percent = percentBusy
	case g.calm >= idleChecks, before == percentIdle && cycles <= idleEndCollections:
		g.percent = percentIdle
	default:
		g.percent = percentFewClients
	}
	return g.percent != before
}
