package cluster

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Partners returns the few nodes with which a node compares state that all nodes have: those 1, 2, 4, 8 and so on places after it in the sorted list,
// which wraps around. News reaches n nodes in log n steps that way, and no node keeps connections to all others.
func Partners(sorted []mesh.NodeID, self mesh.NodeID) (partners []mesh.NodeID) {
	at, listed := slices.BinarySearch(sorted, self)
	ring := append(slices.Clone(sorted[at:]), sorted[:at]...)
	if listed {
		ring = ring[1:]
	}
	for step := 1; step <= len(ring); step *= 2 {
		partners = append(partners, ring[step-1])
	}
	return partners
}
