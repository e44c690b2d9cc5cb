package node

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// purge deletes what one part of this node has of a project. It is called on every node, until it succeeds, and again after a restart.
type purge struct {
	part string // It names the part to the operator.
	run  func(context.Context, mesh.Project) error
}

// onDelete adds a purge. Purges run in the order in which the parts are built.
func (n *Node) onDelete(part string, run func(context.Context, mesh.Project) error) {
	n.purges = append(n.purges, purge{part, run})
}
