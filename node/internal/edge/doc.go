// Package edge chooses the node that a client connects to, from what this node knows of the mesh.
//
//   - [Pins] resolves the regions to which a room is pinned, and keeps its edges and its media in them.
//   - [Selector] ranks the nodes for a client with packages geo and nearest, and learns from clients' RTTs.
//   - [Origins] sums up where this node's clients come from.
//
// It has no goroutines.
package edge
