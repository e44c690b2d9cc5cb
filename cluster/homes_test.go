package cluster_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestHomesAreEvenAndMoveLittle(t *testing.T) {
	var nodes []mesh.NodeID
	for i := range 30 {
		nodes = append(nodes, mesh.NodeID(fmt.Sprint("node-", i)))
	}
	load := map[mesh.NodeID]int{}
	for i := range 30_000 {
		key := fmt.Sprint("user-", i)
		homes := cluster.HomesAmong(nodes, key, 3)
		load[homes[0]]++
		stay := slices.DeleteFunc(homes, func(id mesh.NodeID) bool { return id == nodes[0] })
		require.Equal(t, stay, cluster.HomesAmong(nodes[1:], key, 3)[:len(stay)])
	}
	for _, id := range nodes {
		require.InDelta(t, 1000, load[id], 130, id)
	}
}
