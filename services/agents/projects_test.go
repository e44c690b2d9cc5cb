package agents

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

func TestWorkersGetOnlyTheJobsOfTheirProject(t *testing.T) {
	for _, in := range []mesh.Project{mesh.DefaultProject, "shop"} {
		t.Run(in.String(), func(t *testing.T) {
			inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
				m.mu.Lock()
				m.room.Name = in.Room("r")
				m.mu.Unlock()
				asks := &livekit.RegisterWorkerRequest{Type: livekit.JobType_JT_PARTICIPANT}
				own, other := m.nodes["b"].registerBy("key", asks), m.nodes["b"].registerBy(shopKey, asks)
				shop := other
				if in == "shop" {
					own, other = other, own
				}
				time.Sleep(time.Second)
				for _, who := range []mesh.Identity{"ada", "bob", "eve", "joe", "kim", "max"} {
					m.join(who, "standard")
					job := own.offered(10 * time.Second)
					require.Equal(t, "r", job.GetRoom().GetName())
					require.Equal(t, in.Room("r"), own.accept(job).Room())
				}
				require.Nil(t, other.offered(time.Second))

				m.projects.Store(project.NewSet(&project.Project{ID: "shop", State: project.Suspended}))
				for range shop.from {
				}
				require.ErrorContains(t, shop.err, "suspended")
			})
		})
	}
}

func TestSilentWorkersDelayNoOtherProject(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a"}, func(t *testing.T, m *fakeMesh) {
		asks := &livekit.RegisterWorkerRequest{Type: livekit.JobType_JT_PARTICIPANT}
		own := m.nodes["a"].registerBy("key", asks)
		time.Sleep(time.Second)
		const each = 16
		for range maxCalls / each {
			silent := m.nodes["a"].registerBy(shopKey, asks)
			for range each {
				silent.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_SimulateJob{SimulateJob: &livekit.SimulateJobRequest{Room: &livekit.Room{Name: "r"}}}})
			}
		}
		synctest.Wait()
		m.join("ada", "standard")
		require.NotNil(t, own.offered(answerWait/2))
	})
}
