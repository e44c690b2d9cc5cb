// Package replay is `meridian bench edges`. It replays the calls of people around the world against meshes of some regions, in simulated time, and
// compares four ways to choose their edge: the map, learning, probing, and the best possible choice. Packages nearest and geo choose, and name the edges to
// probe, as in a node. bench/ACCURACY.md has the model, docs/operations/edges.md the results, and package
// world the data.
//
//	package world ─────────▶ meshes, networks ──▶ calls ──▶ Report ──▶ table, picture
//	                         world.go, replay.go            report.go  figure.go
//
// # Entry points
//
// Config, Run, WriteTable, WriteFigure.
//
// # Goroutines
//
// Run replays one mesh on each processor, and returns after the last. A mesh has its own random numbers, so the result depends only on the Config.
//
// # Units and limits
//
// Round trips are in milliseconds, and shares are from 0 to 1. All regions have one idle node. There are no rooms, no loss and no moves of running
// calls, and paths do not change.
package replay
