// Package devmesh runs a mesh on one machine, with one process per node.
//
// [Run] is 'meridian dev'. Benchmarks call [Start] to run that command of any release as a child, or [WriteNode] for the files of nodes that
// they start themselves.
//
// # Goroutines
//
// Run has one per node, which reports the node's exit, and those of the balancer's HTTP server.
package devmesh
