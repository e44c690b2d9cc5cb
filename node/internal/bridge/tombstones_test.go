package bridge

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/kvtest"
)

// A node that has missed a deletion finds its tombstone, or learns that it may have been dropped.
func TestTombstonesMakeRoomAndSaySo(t *testing.T) {
	g := kvtest.NewGroup04()
	rooms := tombstones{kvtest.Start(t, "").Join(g).Store, make(chan struct{}, 1)}
	marks := map[mesh.RoomID]uint64{}
	deleteRoom := func(id mesh.RoomID) {
		marks[id], _ = rooms.Tombstones(id)
		require.False(t, rooms.Deleted(id))
		require.NoError(t, rooms.MarkDeleted(t.Context(), id))
		require.True(t, rooms.Deleted(id))
	}
	deleteRoom("RM_before")
	require.NoError(t, g.Commit(kv.Command{Upgrade: true}))
	require.True(t, rooms.Deleted("RM_before"))
	for i := range keptTombstones + 2*dropTogether {
		deleteRoom(mesh.RoomID(fmt.Sprint("RM_", i)))
	}
	require.False(t, rooms.Deleted("RM_before"))
	kept := 0
	for id, mark := range marks {
		if _, dropped := rooms.Tombstones(id); rooms.Deleted(id) {
			kept++
		} else {
			require.Greater(t, dropped, mark, id)
		}
	}
	require.InDelta(t, keptTombstones+dropTogether/2, kept, dropTogether/2+1)
	added, dropped := rooms.Tombstones("RM_open")
	require.Less(t, dropped, added)
}
