package raft

import (
	"os"
	"strconv"
	"testing"
)

// seeds returns the number of runs of a randomized test: usual, or MERIDIAN_SEEDS.
func seeds(usual uint64) uint64 {
	if n, err := strconv.ParseUint(os.Getenv("MERIDIAN_SEEDS"), 10, 32); err == nil {
		return n
	}
	return usual
}

// TestMain keeps temporary folders in memory if possible, because Raft waits for the disk at every entry.
func TestMain(m *testing.M) {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		_ = os.Setenv("TMPDIR", "/dev/shm") // on failure the tests are only slower
	}
	os.Exit(m.Run())
}
