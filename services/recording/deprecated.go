package recording

import (
	"log/slog"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// clusterOf returns the cluster, and the function that lists its members. Without Deps.Cluster it makes one, which the service has to run.
func clusterOf(deps *Deps, log *slog.Logger) (*cluster.Cluster, func() []mesh.NodeInfo) {
	if deps.Cluster != nil {
		return deps.Cluster, deps.Cluster.Members
	}
	members := deps.Members
	return cluster.NewPrivate("recording", deps.Net, func() (ids []mesh.NodeID) {
		for _, m := range members() {
			ids = append(ids, m.ID)
		}
		return ids
	}, deps.Quorum, log), members
}
