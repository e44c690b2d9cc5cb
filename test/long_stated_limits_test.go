//go:build long

package test

import "testing"

// TestLargeLimitsWork is TestWhatIsAcceptedWorks for the limits that take long to reach.
func TestLargeLimitsWork(t *testing.T) { checkStatedLimits(t, true) }
