package agents

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	maxMessageBytes = mesh.MaxSignalBytes
	messageRate     = 100 // a second; a worker reports each job a few times, and its load every 2.5 s
	messageBurst    = 2000
	registerWait    = 10 * time.Second // as LiveKit's server
	answerWait      = 10 * time.Second // for a worker's answer to an offer, as LiveKit's server
	pingEvery       = 10 * time.Second
	writeWait       = 10 * time.Second
)

// worker is a connection of an agent worker.
type worker struct {
	record      // guarded by Agents.mu
	ws          *websocket.Conn
	text        atomic.Bool // its latest message was JSON, and so is the answer
	addr        netip.Addr
	refuse      func(why string) // guarded by Agents.mu; closes the connection; nil before it is accepted, and after the call
	apiKey      string
	permissions *livekit.ParticipantPermission

	jobs    map[string]mesh.RoomName                      // guarded by Agents.mu; the jobs it has
	answers map[string]chan *livekit.AvailabilityResponse // guarded by Agents.mu; open offers
}

// refusal is the reason for closing a worker's connection. It is sent to the worker, counted and logged.
type refusal struct {
	reason string // label value
	code   websocket.StatusCode
	text   string
}

func (r *refusal) Error() string { return r.text }

// read returns the worker's next message.
func (w *worker) read(ctx context.Context) (*livekit.WorkerMessage, error) {
	kind, b, err := w.ws.Read(ctx)
	if err != nil {
		if errors.Is(err, websocket.ErrMessageTooBig) {
			return nil, &refusal{refusedSize, websocket.StatusMessageTooBig, fmt.Sprintf("a message has more than %d bytes", maxMessageBytes)}
		}
		return nil, err
	}
	w.text.Store(kind == websocket.MessageText)
	m := new(livekit.WorkerMessage)
	if kind == websocket.MessageText {
		err = (protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: 50}).Unmarshal(b, m)
	} else {
		err = proto.Unmarshal(b, m)
	}
	if err != nil {
		return nil, &refusal{refusedMessage, websocket.StatusInvalidFramePayloadData, "a message cannot be decoded"}
	}
	return m, nil
}

func (w *worker) write(ctx context.Context, m *livekit.ServerMessage) error {
	ctx, cancel := context.WithTimeout(ctx, writeWait)
	defer cancel()
	kind, marshal := websocket.MessageBinary, proto.Marshal
	if w.text.Load() {
		kind, marshal = websocket.MessageText, protojson.Marshal
	}
	b, err := marshal(m)
	if err != nil {
		return err
	}
	return w.ws.Write(ctx, kind, b)
}

func pong(p *livekit.WorkerPing) *livekit.ServerMessage {
	return &livekit.ServerMessage{Message: &livekit.ServerMessage_Pong{Pong: &livekit.WorkerPong{LastTimestamp: p.GetTimestamp(), Timestamp: time.Now().UnixMilli()}}}
}

// noJobToken refuses to sign a token for a job, so that the job does not wait for one.
func noJobToken(r *livekit.CreateJobTokenRequest) *livekit.ServerMessage {
	return &livekit.ServerMessage{Message: &livekit.ServerMessage_CreateJobToken{CreateJobToken: &livekit.CreateJobTokenResponse{
		RequestId: r.GetRequestId(), Error: "this server signs no tokens for jobs: sign it with the worker's API key",
	}}}
}

// register waits for the worker's registration. mu guards the worker's record.
func (w *worker) register(ctx context.Context, server *livekit.ServerInfo, mu sync.Locker) error {
	ctx, cancel := context.WithTimeout(ctx, registerWait)
	defer cancel()
	for {
		m, err := w.read(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return &refusal{refusedRegistration, websocket.StatusPolicyViolation, "the worker did not register in time"}
			}
			return err
		}
		switch m := m.GetMessage().(type) {
		case *livekit.WorkerMessage_Ping:
			if err = w.write(ctx, pong(m.Ping)); err != nil {
				return err
			}
			continue
		case *livekit.WorkerMessage_Register:
			r := m.Register
			if _, known := livekit.JobType_name[int32(r.GetType())]; !known || len(r.GetAgentName()) > mesh.MaxNameLength || len(r.GetDeployment()) > 64 {
				return &refusal{refusedRegistration, websocket.StatusPolicyViolation, "the worker's type is unknown, or its name is too long"}
			}
			mu.Lock()
			w.group = group{token.ProjectOf(w.apiKey), dispatch.Kind(r.GetType()), r.GetAgentName(), r.GetDeployment()} // #nosec G115 -- checked
			mu.Unlock()
			if w.permissions = r.GetAllowedPermissions(); w.permissions == nil {
				w.permissions = &livekit.ParticipantPermission{CanSubscribe: true, CanPublish: true, CanPublishData: true, CanUpdateMetadata: true}
			}
			return w.write(ctx, &livekit.ServerMessage{Message: &livekit.ServerMessage_Register{Register: &livekit.RegisterWorkerResponse{WorkerId: w.id, ServerInfo: server}}})
		}
		return &refusal{refusedRegistration, websocket.StatusPolicyViolation, "the first message has to be a registration"}
	}
}

// keepalive closes the connection if the worker does not answer pings.
func (w *worker) keepalive(ctx context.Context) {
	ticker := time.NewTicker(pingEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			ping, cancel := context.WithTimeout(ctx, pingEvery)
			err := w.ws.Ping(ping)
			cancel()
			if err != nil {
				_ = w.ws.CloseNow()
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// listen handles the worker's messages until its connection ends.
func (a *Agents) listen(ctx context.Context, w *worker) error {
	limit := ratelimit.New(ratelimit.Rate{PerSecond: messageRate, Burst: messageBurst})
	for {
		m, err := w.read(ctx)
		if err != nil {
			return err
		}
		if !limit.Allow(1, time.Now()) {
			return &refusal{refusedFlood, websocket.StatusPolicyViolation, fmt.Sprintf("more than %d messages a second", messageRate)}
		}
		switch m := m.GetMessage().(type) {
		case *livekit.WorkerMessage_Register:
			return &refusal{refusedRegistration, websocket.StatusPolicyViolation, "the worker is registered already"}
		case *livekit.WorkerMessage_Ping:
			if err = w.write(ctx, pong(m.Ping)); err != nil {
				return err
			}
		case *livekit.WorkerMessage_Availability:
			a.mu.Lock()
			ch := w.answers[m.Availability.GetJobId()]
			delete(w.answers, m.Availability.GetJobId())
			a.mu.Unlock()
			if ch != nil { // otherwise it is too late
				ch <- m.Availability
			}
		case *livekit.WorkerMessage_UpdateWorker:
			a.reportedLoad(w, m.UpdateWorker)
		case *livekit.WorkerMessage_UpdateJob:
			a.reportedJob(w, m.UpdateJob)
		case *livekit.WorkerMessage_SimulateJob:
			a.simulate(w, m.SimulateJob)
		case *livekit.WorkerMessage_CreateJobToken:
			if err = w.write(ctx, noJobToken(m.CreateJobToken)); err != nil {
				return err
			}
		}
	}
}

// reportedLoad notes how busy a worker is. The other nodes are told only if it begins or ceases to take jobs; otherwise they hear it soon.
func (a *Agents) reportedLoad(w *worker, u *livekit.UpdateWorkerStatus) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := w.capacity() > 0
	full := w.full
	if u.Status != nil {
		full = u.GetStatus() == livekit.WorkerStatus_WS_FULL
	}
	if !w.report(u.GetLoad(), full) {
		a.m.refused.WithLabelValues(refusedLoad).Inc()
		if before {
			a.log.Warn("agent worker reports an impossible load, so it gets no jobs", "worker", w.id, "agent", w.group.agent, "address", w.addr.String(), "load", u.GetLoad())
		}
	}
	if before != (w.capacity() > 0) {
		a.announce = true
		wait.Wake(a.wake)
	}
}
