package agents

import (
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// A worker at any node serves any room. When it dies, a worker of another node gets the job.
func TestJobsAcrossNodes(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b", "c"}, func(t *testing.T, m *fakeMesh) {
		m.join("ada", "standard")
		first := m.nodes["b"].register(&livekit.RegisterWorkerRequest{})
		job := first.offered(time.Second)
		require.NotNil(t, job)
		require.Equal(t, "r", job.GetRoom().GetName())
		require.EqualValues(t, 1, job.GetRoom().GetNumParticipants())
		claims := first.accept(job)
		require.Equal(t, "agent", claims.Kind)
		require.Equal(t, mesh.Identity("agent"), claims.Identity)
		require.True(t, claims.Grant.RoomJoin && claims.Grant.Agent && claims.Grant.MayPublish() && claims.Grant.MayUpdateOwnMetadata())
		require.Equal(t, "r", claims.Grant.Room)
		m.join("agent", "agent")
		time.Sleep(time.Minute)

		second := m.nodes["c"].register(&livekit.RegisterWorkerRequest{})
		_ = first.ws.CloseNow()
		require.Nil(t, second.offered(time.Minute), "the agent lives on without its worker")
		m.leave("agent", livekit.DisconnectReason_CONNECTION_TIMEOUT)
		again := second.offered(time.Second)
		require.Equal(t, job.GetId(), again.GetId())
		second.accept(again)
		m.join("agent", "agent")
		time.Sleep(3 * saveWait)

		all, err := m.nodes["b"].Dispatches(t.Context(), "r")
		require.NoError(t, err)
		require.Equal(t, second.id, all[0].Jobs[0].Worker)

		m.nodes["a"].stop() // the owner
		m.move("c")
		require.Nil(t, second.offered(time.Minute), "the new owner knows the job")
		m.leave("agent", livekit.DisconnectReason_CLIENT_INITIATED)
		time.Sleep(time.Minute)
		stopped, _ := second.next()
		require.Equal(t, job.GetId(), stopped.GetTermination().GetJobId())
		_, more := second.next()
		require.False(t, more)
	})
}

func TestDispatchAndWithdraw(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a", "b"}, func(t *testing.T, m *fakeMesh) {
		b := m.nodes["b"]
		d := dispatch.New("helper", time.Now())
		d.Metadata = "hello"
		require.NoError(t, b.Dispatch(t.Context(), "r", d))
		time.Sleep(time.Hour) // a job waits for its worker
		w := b.register(&livekit.RegisterWorkerRequest{AgentName: "helper"})
		job := w.offered(time.Second)
		require.Equal(t, "hello", job.GetMetadata())
		require.Equal(t, d.ID, job.GetDispatchId())
		require.Equal(t, "helper", w.accept(job).Attributes[agentNameLabel])
		m.join("agent", "agent")
		time.Sleep(time.Second)

		_, err := b.Withdraw(t.Context(), "r", "AD_none")
		require.ErrorIs(t, err, ErrNotFound)
		gone, err := b.Withdraw(t.Context(), "r", d.ID)
		require.NoError(t, err)
		require.Equal(t, mesh.Identity("agent"), gone.Jobs[0].Identity)
		time.Sleep(2 * stopWait)
		stopped, _ := w.next()
		require.NotNil(t, stopped.GetTermination())
		m.mu.Lock()
		require.Equal(t, []mesh.Identity{"agent"}, m.removed)
		m.mu.Unlock()
		all, err := b.Dispatches(t.Context(), "r")
		require.NoError(t, err)
		require.Empty(t, all)

		d.Metadata = string(make([]byte, dispatch.MaxBytes))
		require.ErrorIs(t, b.Dispatch(t.Context(), "r", d), dispatch.ErrTooMuch)
		m.move("gone")
		_, err = b.Dispatches(t.Context(), "r")
		require.ErrorIs(t, err, ErrUnavailable)
	})
}

// A worker that takes jobs and never joins, or ignores them, is passed over. The next one gets the job.
func TestIdleWorkers(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a"}, func(t *testing.T, m *fakeMesh) {
		a := m.nodes["a"]
		m.join("ada", "standard")
		deaf := a.register(&livekit.RegisterWorkerRequest{})
		require.NotNil(t, deaf.offered(time.Second))
		idle := a.register(&livekit.RegisterWorkerRequest{})
		job := idle.offered(answerWait + retryWait + time.Second)
		require.NotNil(t, job)
		idle.accept(job)
		_ = deaf.ws.CloseNow() // it would get another chance
		good := a.register(&livekit.RegisterWorkerRequest{})
		require.Equal(t, job.GetId(), good.offered(joinWait+time.Second).GetId())
		synctest.Wait()
		require.EqualValues(t, 2, a.refused(refusedIdle))
		stopped, _ := idle.next()
		require.NotNil(t, stopped.GetTermination())
	})
}

func TestRefusedWorkers(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a"}, func(t *testing.T, m *fakeMesh) {
		a := m.nodes["a"]
		_, res, err := a.connect(t, jwt(t, token.Grant{RoomJoin: true, Room: "r"}))
		require.Error(t, err)
		require.Equal(t, http.StatusUnauthorized, res.StatusCode)

		ended := func(h *hand, code websocket.StatusCode, reason string) {
			t.Helper()
			time.Sleep(registerWait)
			synctest.Wait()
			for range h.from {
			}
			require.Equal(t, code, websocket.CloseStatus(h.err), "%v", h.err)
			require.EqualValues(t, 1, a.refused(reason))
		}
		ended(a.register(&livekit.RegisterWorkerRequest{Type: 7}), websocket.StatusPolicyViolation, refusedRegistration)
		flood := a.register(&livekit.RegisterWorkerRequest{AgentName: "x"})
		for range messageBurst + 10 {
			flood.send(&livekit.WorkerMessage{})
		}
		ended(flood, websocket.StatusPolicyViolation, refusedFlood)
		garbage := a.register(&livekit.RegisterWorkerRequest{AgentName: "x"})
		_ = garbage.ws.Write(t.Context(), websocket.MessageBinary, []byte{0xff})
		ended(garbage, websocket.StatusInvalidFramePayloadData, refusedMessage)
		large := a.register(&livekit.RegisterWorkerRequest{AgentName: "x"})
		_ = large.ws.Write(t.Context(), websocket.MessageBinary, make([]byte, maxMessageBytes+1))
		ended(large, websocket.StatusMessageTooBig, refusedSize)

		liar := a.register(&livekit.RegisterWorkerRequest{Type: livekit.JobType_JT_PARTICIPANT})
		liar.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_UpdateWorker{UpdateWorker: &livekit.UpdateWorkerStatus{Load: float32(math.NaN())}}})
		synctest.Wait()
		m.join("ada", "standard")
		require.Nil(t, liar.offered(time.Minute))
		require.EqualValues(t, 1, a.refused(refusedLoad))
	})
}

// Thousands of registrations from one address do not keep out the worker of another one, nor do they flood the other nodes.
func TestManyRegistrations(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a"}, func(t *testing.T, m *fakeMesh) {
		a := m.nodes["a"]
		from := func(i byte) *worker { return &worker{record: record{id: mesh.NewID("AW_")}, addr: testAddr(i)} }
		var leave []func()
		refused := 0
		for range 3000 {
			if _, done, problem := a.enter(from(1)); problem == "" {
				leave = append(leave, done)
			} else {
				refused++
			}
		}
		require.Equal(t, 3000-maxPerAddress, refused)
		_, done, problem := a.enter(from(2))
		require.Empty(t, problem)
		done()
		for _, f := range leave {
			f()
		}
		_, _, problem = a.enter(from(1))
		require.Equal(t, tooOften, problem)
		time.Sleep(time.Minute)
		require.Zero(t, a.arrivals.Len())
	})
}

func TestRequestForAJobTokenIsAnswered(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a"}, func(t *testing.T, m *fakeMesh) {
		w := m.nodes["a"].register(&livekit.RegisterWorkerRequest{AgentName: "undispatched"})
		w.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_CreateJobToken{CreateJobToken: &livekit.CreateJobTokenRequest{RequestId: "r1"}}})
		synctest.Wait()
		answer, _ := w.next()
		require.Equal(t, "r1", answer.GetCreateJobToken().GetRequestId())
		require.Contains(t, answer.GetCreateJobToken().GetError(), "API key")
		require.Empty(t, answer.GetCreateJobToken().GetToken())
	})
}

func TestCrowdIsLookedAtSeldom(t *testing.T) {
	inMesh(t, []mesh.NodeID{"a"}, func(t *testing.T, m *fakeMesh) {
		a := m.nodes["a"]
		w := a.register(&livekit.RegisterWorkerRequest{AgentName: "helper"})
		m.mu.Lock()
		m.people = make([]mesh.Participant, 10000)
		m.mu.Unlock()
		before := m.views.Load()
		for range 50 {
			a.Changed("r")
			time.Sleep(100 * time.Millisecond)
		}
		require.LessOrEqual(t, m.views.Load()-before, int64(7), "one each second, and one for a scan")
		require.NoError(t, a.Dispatch(t.Context(), "r", dispatch.New("helper", time.Now())))
		require.NotNil(t, w.offered(2*time.Second))
	})
}
