package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestJobOfAPinnedRoomGoesToAWorkerInItsRegions(t *testing.T) {
	inMesh(t, []mesh.NodeID{"outside"}, func(t *testing.T, m *fakeMesh) {
		m.net.Regions = map[mesh.NodeID]mesh.Region{"a": "eu", "b": "eu"}
		m.start("a")
		m.start("b")
		m.move("a")
		m.mu.Lock()
		m.room.Regions = "eu"
		m.mu.Unlock()
		outside := m.nodes["outside"].registerHelper()
		m.sendFor(false)
		require.Nil(t, outside.offered(20*time.Second))
		require.NotNil(t, m.nodes["b"].registerHelper().offered(time.Minute))
	})
}
