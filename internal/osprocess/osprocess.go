// Package osprocess wraps operating system functions for processes, on every supported system.
//
//	Start        launches a node, a browser or another server as a [Child], for the dev mesh, benchmarks and tests
//	CPUTime      CPU time, for a node's load and the cost per packet in benchmarks
//	OwnGroup     for a child that does not receive Ctrl-C from the terminal: its parent stops it in an orderly way
//	Stop         asks a child to end in an orderly way
//	TellManager  tells systemd that a node is ready, or that it stops
//	SetPriority  for load generators that must not slow down the measured process
//
// # Goroutines
//
// One per Child, which reads its output and ends with it. All functions are safe for concurrent use.
//
// # References
//
// getrusage(2), setpriority(2), sd_notify(3); GetProcessTimes and process creation flags in the Windows API.
package osprocess
