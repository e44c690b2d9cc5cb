package previous

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestOnlyReleasesBeforeThePreviousOneAreTooOld(t *testing.T) {
	members := []mesh.NodeInfo{
		{ID: "today", Incarnation: 1},
		{ID: "previous", CountsTokens: true, KeepsSettings: true, MovesParticipants: true},
	}
	require.Empty(t, TooOld(members))
	warning := TooOld(append(members, mesh.NodeInfo{ID: "cb87381", Version: "0.1.0", CountsTokens: true}, mesh.NodeInfo{ID: "first"}))
	require.Contains(t, warning, `node cb87381 (version "0.1.0"; 2 such nodes in all)`)
	require.Contains(t, warning, "upgrade all nodes to d655461 first")
}

func TestLinksAreKeptToVotersOfThePreviousReleaseOnly(t *testing.T) {
	members := map[mesh.NodeID]mesh.NodeInfo{"old": {}, "old-watcher": {}, "new": {Incarnation: 1}}
	kept, links := map[mesh.NodeID]bool{}, VoterLinks{}
	update := func() []mesh.NodeID {
		links.Update([]mesh.NodeID{"old", "new", "away"}, func(id mesh.NodeID) (mesh.NodeInfo, bool) {
			info, ok := members[id]
			return info, ok
		}, func(id mesh.NodeID) func() {
			kept[id] = true
			return func() { delete(kept, id) }
		})
		return slices.Collect(maps.Keys(kept))
	}
	require.Equal(t, []mesh.NodeID{"old"}, update())
	members["old"] = mesh.NodeInfo{Incarnation: 2}
	require.Empty(t, update())
}
