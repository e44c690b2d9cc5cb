package agents

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func (n *fakeNode) registerHelper() *hand {
	h := n.register(&livekit.RegisterWorkerRequest{AgentName: "helper"})
	time.Sleep(time.Second) // until all nodes know of it
	return h
}

// sendFor asks for the agent "helper". If once is true, its job is not tried again.
func (m *fakeMesh) sendFor(once bool) {
	d := dispatch.New("helper", time.Now())
	d.Once = once
	require.NoError(m.t, m.owner().Dispatch(m.t.Context(), "r", d))
}

// miss takes the job that is offered next, and lets the time for joining pass.
func (h *hand) miss() *livekit.Job {
	h.t.Helper()
	job := h.offered(time.Second)
	require.NotNil(h.t, job)
	h.accept(job)
	require.Equal(h.t, job.GetId(), (<-h.from).GetTermination().GetJobId())
	return job
}

// The owner prefers its own worker.
func TestOnlyTheMissedJobGoesElsewhere(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
		m.join("ada", "standard")
		own, other := m.nodes["a"].registerHelper(), m.nodes["b"].registerHelper()
		m.sendFor(false)
		job := own.miss()
		require.Equal(t, job.GetId(), other.offered(time.Second).GetId())
		m.sendFor(false)
		next := own.offered(time.Second)
		require.NotNil(t, next)
		require.NotEqual(t, job.GetId(), next.GetId())
	})
}

func TestOnlyWorkerKeepsGettingJobs(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
		m.join("ada", "standard")
		only := m.nodes["b"].registerHelper()
		for range 5 {
			m.sendFor(true)
			only.miss()
		}
		m.sendFor(false)
		require.Equal(t, only.miss().GetId(), only.offered(time.Second).GetId(), "also the job that it has missed")
	})
}

func TestSuccessClearsTheFailures(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
		m.join("ada", "standard")
		own, other := m.nodes["a"].registerHelper(), m.nodes["b"].registerHelper()
		miss := func(n int) {
			for range n {
				m.sendFor(true)
				own.miss()
			}
		}
		miss(2)
		m.sendFor(true)
		own.accept(own.offered(time.Second))
		m.join("agent", "agent")
		time.Sleep(time.Second)
		m.leave("agent", livekit.DisconnectReason_CLIENT_INITIATED)
		require.NotNil(t, (<-own.from).GetTermination())

		miss(3)
		m.sendFor(true)
		require.NotNil(t, other.offered(time.Second), "after three failures in a row, other workers come first")
	})
}

func TestTerminateEndsTheJob(t *testing.T) {
	for _, at := range []mesh.NodeID{"a", "b"} {
		inMesh(t, []mesh.NodeID{"a", "b", "c"}, func(t *testing.T, m *fakeMesh) {
			m.join("ada", "standard")
			first := m.nodes[at].registerHelper()
			m.sendFor(false)
			job := first.offered(time.Second)
			neighbour, far := m.nodes[at].registerHelper(), m.nodes["c"].registerHelper()
			first.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Availability{
				Availability: &livekit.AvailabilityResponse{JobId: job.GetId(), Terminate: true},
			}})
			time.Sleep(3 * saveWait)
			m.nodes["a"].mu.Lock()
			waits := len(m.nodes["a"].due)
			m.nodes["a"].mu.Unlock()
			require.Zero(t, waits, "the owner plans no further offer")
			m.move("c")
			time.Sleep(time.Hour)
			synctest.Wait()
			for _, h := range []*hand{first, neighbour, far} {
				message, got := h.next()
				require.False(t, got, "%v", message)
			}
			all, err := m.nodes["b"].Dispatches(t.Context(), "r")
			require.NoError(t, err)
			require.NotZero(t, all[0].Jobs[0].Ended)
			require.Empty(t, all[0].Jobs[0].Error)
		})
	}
}
