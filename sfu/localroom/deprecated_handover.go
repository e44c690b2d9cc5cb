package localroom

import (
	"context"
	"io"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/handover"
)

// dialHandover opens the stream of a handover, on Deps.OpenService if there is no cluster.
func (g *Registry) dialHandover(ctx context.Context, node mesh.NodeID) (io.ReadWriteCloser, error) {
	if g.handovers == nil {
		return g.deps.OpenService(ctx, node, handover.Service)
	}
	return g.handovers.Dial(ctx, node)
}
