package stage

import "github.com/meridian-sfu/meridian/bench/internal/machine"

// Processors holds the processor time of the whole machine.
type Processors struct{ times machine.Times }

// ReadProcessors reads /proc/stat. It returns zero on systems without that file.
func ReadProcessors() Processors { return Processors{machine.ReadTimes()} }

// BusySince returns the share of processor time used since before, 0 to 1.
func (p Processors) BusySince(before Processors) float64 {
	busy, idle := p.times.Busy-before.times.Busy, p.times.Idle-before.times.Idle
	if busy+idle <= 0 {
		return 0
	}
	return float64(busy) / float64(busy+idle)
}
