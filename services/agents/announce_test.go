package agents

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

var helpers = group{agent: "helper"}

// capacityOf returns what this node knows of the helpers at another.
func (n *fakeNode) capacityOf(id mesh.NodeID) (free float32, known bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	free, known = n.supply.nodes[id][helpers]
	return free, known
}

func (h *hand) reportLoad(load float32) {
	h.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_UpdateWorker{UpdateWorker: &livekit.UpdateWorkerStatus{Load: load}}})
	time.Sleep(2 * announceEvery)
}

func TestOnlyChangesAreAnnounced(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
		w := m.nodes["b"].registerHelper()
		for _, step := range []struct{ load, free float32 }{{0.05, 1}, {0.02, 1}, {0.5, 0.5}, {0.55, 0.5}, {0.9375, 0.0625}, {1, 0}} {
			w.reportLoad(step.load)
			time.Sleep(time.Minute)
			free, known := m.nodes["a"].capacityOf("b")
			require.True(t, known)
			require.Equal(t, step.free, free, "at load %v", step.load)
		}
		m.start("late")
		time.Sleep(time.Second)
		_, known := m.nodes["late"].capacityOf("b")
		require.True(t, known)
	})
}

// The workers of a node that was taken for gone are known again after its return, and their end is not missed meanwhile.
func TestSupplyAfterAPartition(t *testing.T) {
	for _, watcher := range []mesh.NodeID{"a", "b"} {
		for _, stays := range []bool{true, false} {
			inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
				a, b := m.nodes["a"], m.nodes["b"]
				w := b.registerHelper()
				defer m.nodes[watcher].process.Watch(map[mesh.NodeID]mesh.NodeID{"a": "b", "b": "a"}[watcher])()
				a.process.Cut(b.process)
				time.Sleep(5 * time.Second)
				if !stays {
					require.NoError(t, w.ws.CloseNow())
				}
				time.Sleep(time.Minute)
				m.net.Switch.Heal()
				time.Sleep(10 * time.Second)
				_, known := a.capacityOf("b")
				require.Equal(t, stays, known, "%s watches", watcher)
			})
		}
	}
}

func TestRepeatedDispatchCountsOnce(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
		d := dispatch.New("helper", time.Now())
		for range 2 {
			require.NoError(t, m.nodes["b"].Dispatch(t.Context(), "r", d))
		}
		all, err := m.nodes["b"].Dispatches(t.Context(), "r")
		require.NoError(t, err)
		require.Len(t, all, 1)
	})
}
