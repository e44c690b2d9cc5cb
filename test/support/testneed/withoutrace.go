package testneed

import "testing"

// WithoutRace marks a test that simulates minutes of media, computes on one goroutine for a long time, or counts
// allocations. The race detector slows it down by a factor of ten and finds nothing that the shorter tests do not show.
// scripts/go-test looks for calls of this function, and runs their tests without the detector.
func WithoutRace(t *testing.T) {
	t.Helper()
	if raceDetector {
		t.Skip("needs a build without the race detector: make test-sims")
	}
}

// SlowWithRace marks a test that takes more than about five seconds of CPU with the race detector, and a tenth of that without.
// 'make test' runs it without the detector, and 'make test-all' also with it. 'go test -race -short' skips it.
func SlowWithRace(t *testing.T) {
	t.Helper()
	if raceDetector && testing.Short() {
		t.Skip("is slow with the race detector: make test-race-slow")
	}
}
