package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

func TestIssuerIsMissedOnlyWithoutAnother(t *testing.T) {
	absent := []gossip.Peer{{Node: "a", Issuer: true}, {Node: "scaled-in", Ephemeral: true}}
	r := redundancyOf([]mesh.NodeInfo{{ID: "b"}}, absent, nil, "")
	require.Equal(t, []api.NodeDuties{{Node: "a", Issuer: true}}, r.Missing)

	r = redundancyOf([]mesh.NodeInfo{{ID: "b", Issuer: true}}, absent, nil, "")
	require.Equal(t, []api.NodeDuties{{Node: "a"}}, r.Missing)
	require.Equal(t, []api.NodeDuties{{Node: "b", Issuer: true}}, r.SinglePointsOfFailure)

	r = redundancyOf([]mesh.NodeInfo{{ID: "b", Issuer: true}, {ID: "c", Issuer: true}}, absent, nil, "")
	require.Empty(t, r.SinglePointsOfFailure)

	r = redundancyOf([]mesh.NodeInfo{{ID: "b", Issuer: true}}, absent, []mesh.NodeID{"b", "scaled-in"}, "")
	require.Equal(t, []api.NodeDuties{{Node: "a"}, {Node: "scaled-in", Ephemeral: true}}, r.Missing)
}
