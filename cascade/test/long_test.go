//go:build long

package test

import "testing"

// On a quiet machine timers run seldom for each packet, so the budgets of TestTrunkAllocs hold for a long stretch, with what is rarely allocated.
func TestTrunkAllocsOnAQuietMachine(t *testing.T) {
	trunkAllocs(t, 1, 500)
}

// Media that leave frame by frame vary more from seed to seed, so these cases take 25 runs of 20 Mbit/s.
func TestRepairOfFramesOverAnOcean(t *testing.T) {
	repairOverAnOcean(t, "frames", "random frames")
}
