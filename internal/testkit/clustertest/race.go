//go:build race

package clustertest

import "runtime"

// QUIC often waits for a timer that is already due. When two goroutines of a bubble do so at once, the race detector of Go 1.26 can crash. On one
// processor they take turns, and the detector finds the same races, because it judges by synchronisation and not by time.
func init() { runtime.GOMAXPROCS(1) }
