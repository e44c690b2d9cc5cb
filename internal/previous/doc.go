// Package previous lets this release work in one mesh with release d655461, so that a mesh is upgraded node by node. That release has no gRPC services:
// each feature has a protocol of its own, on a stream of the mesh. This package speaks them, and is deleted when upgrades no longer begin there.
//
// A node of that release is known by its gossip, which has no incarnation.
//
// # Entry points
//
// [NewBridge], for cluster.Deps.Previous. [Track], for a feature that has to ask all nodes while one is of that release. [NewRecordings].
package previous
