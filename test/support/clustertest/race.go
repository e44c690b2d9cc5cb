//go:build race

package clustertest

import "runtime"

// A bubble's goroutines mostly take turns, which is cheaper on one processor: no thread has to wake another. The detector finds the same races,
// because it judges by synchronisation and not by time.
func init() { runtime.GOMAXPROCS(1) }
