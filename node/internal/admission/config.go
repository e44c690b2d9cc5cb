package admission

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/limits"
)

// Config is what admission needs of the node's configuration.
type Config struct {
	Node         mesh.NodeID
	Region       mesh.Region
	Zone         string // dns.zone; may be empty
	Limits       limits.Config
	MaxClients   int  // that the node's media can serve, whatever Limits say
	NoAutoCreate bool // a join opens a room only with the grant roomCreate, or for a call
	Emulated     bool // the node runs on an emulated host, whose work takes no time
}
