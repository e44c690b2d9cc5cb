package drain

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Config is what the parts of this package need of the node's configuration.
type Config struct {
	Node      mesh.NodeID
	Deadline  time.Duration // of the drain before a shutdown
	Ephemeral bool          // the node's disk ends with it
	NoMoves   bool          // the Mover leaves clients where they are
	// DatabaseDir and DataDir have the data that a drain does not move.
	DatabaseDir, DataDir string
}
