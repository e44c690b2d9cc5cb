//go:build long

package test

import "testing"

// On a quiet machine timers run seldom for each packet, so the budgets of TestTrunkAllocs hold for a long stretch, with what is rarely allocated.
func TestQuietTrunkAllocs(t *testing.T) {
	trunkAllocs(t, 1, 500)
}
