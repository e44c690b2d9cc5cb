package edge

import (
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Config describes this node.
type Config struct {
	Node   mesh.NodeID
	Region mesh.Region
	Place  geo.Place
}
