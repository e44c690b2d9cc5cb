// Package bridge adapts the parts of a node to each other's interfaces. No service imports another, so what passes
// between them and the rooms passes here. A file has the bridges of one service, or of Raft.
//
// # Goroutines
//
//   - MeshObserver.Run: tells the rooms of nodes that fail, with one more for each that it asks other nodes about.
//   - Recordings.StartConfigured: one for each join that starts recordings, for at most 15 s.
package bridge
