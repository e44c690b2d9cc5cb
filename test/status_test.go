package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestStatusNamesDriftAndMissingNodes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		configs := machines(t, "a", "b", "c")
		for i := range configs {
			configs[i].Calls.DatabaseNode = "c"
		}
		configs[2].Region = "us-east"
		configs[0].ReadKeys = func() (token.Keys, error) { return token.Keys{testKey: testSecret + "2"}, nil }
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		time.Sleep(10 * time.Second)

		var m api.Mesh
		b.get(t, "/v1/mesh", &m)
		require.Equal(t, []api.Drift{{Key: "keys", Groups: [][]mesh.NodeID{{"b", "c"}, {"a"}}}}, m.Drift)
		_, text := b.page(t, "/v1/mesh")
		require.NotContains(t, text, "seal_key", "digests stay among the nodes")
		only := api.NodeDuties{Node: "c", Database: true, Holds: "the only copy of the calls database"}
		require.Equal(t, &api.Redundancy{
			Missing: []api.NodeDuties{}, SinglePointsOfFailure: []api.NodeDuties{only},
		}, b.status(t).Redundancy)
		require.Equal(t, []api.NodeDuties{only}, m.SinglePointsOfFailure)

		kill(t, c)
		var r *api.Redundancy
		require.Eventually(t, func() bool { r = b.status(t).Redundancy; return len(r.Missing) > 0 }, time.Minute, time.Second)
		only.LastSeen = r.Missing[0].LastSeen
		require.Equal(t, []api.NodeDuties{only}, r.Missing)
		require.WithinDuration(t, time.Now(), r.Missing[0].LastSeen, 10*time.Second)
		require.Zero(t, r.FailureTolerance)
	})
}
