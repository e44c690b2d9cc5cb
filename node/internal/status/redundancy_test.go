package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

func TestIssuerIsMissedOnlyWithoutAnother(t *testing.T) {
	const ca = "the intermediate CA that admits nodes and renews their certificates"
	absent := []gossip.Peer{{Node: "a", Issuer: true}, {Node: "scaled-in", Ephemeral: true}}
	r := redundancyOf([]mesh.NodeInfo{{ID: "b"}}, absent, nil, db.Status{})
	require.Equal(t, []api.NodeDuties{{Node: "a", Issuer: true, Holds: ca}}, r.Missing)

	r = redundancyOf([]mesh.NodeInfo{{ID: "b", Issuer: true}}, absent, nil, db.Status{})
	require.Equal(t, []api.NodeDuties{{Node: "a"}}, r.Missing)
	require.Equal(t, []api.NodeDuties{{Node: "b", Issuer: true, Holds: ca}}, r.SinglePointsOfFailure)

	r = redundancyOf([]mesh.NodeInfo{{ID: "b", Issuer: true}, {ID: "c", Issuer: true}}, absent, nil, db.Status{})
	require.Empty(t, r.SinglePointsOfFailure)

	r = redundancyOf([]mesh.NodeInfo{{ID: "b", Issuer: true}}, absent, []mesh.NodeID{"b", "scaled-in"}, db.Status{})
	require.Equal(t, []api.NodeDuties{{Node: "a"}, {Node: "scaled-in", Ephemeral: true}}, r.Missing)
}

func TestWhatTheLossOfEachNodeCosts(t *testing.T) {
	const vote = "a vote that the quorum needs"
	ids := func(text string) (all []mesh.NodeID) {
		for _, id := range text {
			all = append(all, mesh.NodeID(id))
		}
		return all
	}
	for name, c := range map[string]struct {
		live, voters, database string
		standby                bool
		want                   map[mesh.NodeID]string
	}{
		"one node": {"a", "a", "a", false, map[mesh.NodeID]string{"a": vote + " and the only copy of the calls database"}},
		"two nodes": {"ab", "a", "b", true, map[mesh.NodeID]string{
			"a": vote, "b": "the calls database (the second node's copy may lack its last writes)",
		}},
		"three nodes": {"abc", "abc", "abc", false, map[mesh.NodeID]string{}},
		"one of four is down": {"abd", "abd", "abc", false, map[mesh.NodeID]string{
			"a": "a vote that the calls database needs", "b": "a vote that the calls database needs",
		}},
	} {
		var live []mesh.NodeInfo
		for _, id := range ids(c.live) {
			live = append(live, mesh.NodeInfo{ID: id})
		}
		got, database := map[mesh.NodeID]string{}, db.Status{Voters: ids(c.database), Standby: c.standby}
		r := redundancyOf(live, nil, ids(c.voters), database)
		require.Equal(t, len(c.want) == 0, r.FailureTolerance > 0, name)
		for _, d := range r.SinglePointsOfFailure {
			got[d.Node] = d.Holds
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestOnlyCopiesOfRecordingsMakeASinglePointOfFailure(t *testing.T) {
	having := func(n int) *api.NodeView { return &api.NodeView{UnmirroredRecordings: api.RecordingCount{Count: n}} }
	got := withOnlyCopies([]api.NodeDuties{{Node: "a", Quorum: true, Holds: "a vote"}}, []api.NodeAnswer{
		{Node: "a", View: having(1)}, {Node: "b", View: having(2)}, {Node: "mirrored", View: having(0)}, {Node: "silent"},
	})
	require.Equal(t, []api.NodeDuties{
		{Node: "a", Quorum: true, Holds: "a vote, and the only copy of 1 of the recordings"},
		{Node: "b", Holds: "the only copy of 2 of the recordings"},
	}, got)
}
