package limits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestSpreadByFreePlaces(t *testing.T) {
	node := func(id mesh.NodeID, participants, capacity uint32) mesh.NodeInfo {
		return mesh.NodeInfo{ID: id, Region: mesh.Region(id[:2]), Load: mesh.Load{Participants: participants, Capacity: capacity}}
	}
	ranked := []mesh.NodeInfo{node("us-1", 120, 100), node("eu-1", 70, 100), node("ap-1", 0, 0), node("eu-2", 130, 200)}
	got := map[mesh.NodeID]int{}
	for i := range 100 {
		id, _ := Spread(ranked, (float64(i)+0.5)/100)
		got[id]++
	}
	require.Equal(t, map[mesh.NodeID]int{"eu-1": 30, "eu-2": 70}, got)
	_, ok := Spread(ranked[:1], 0)
	require.False(t, ok)
}
