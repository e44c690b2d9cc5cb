package status

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Config describes this node.
type Config struct {
	Node        mesh.NodeID
	Region      mesh.Region
	Version     string
	Started     time.Time
	Joins       bool // the node has seeds, and may not found a mesh
	HasProjects bool // the mesh has a seal key, and so can have projects besides the default one
}
