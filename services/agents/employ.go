package agents

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	tokenTTL       = time.Hour       // as LiveKit's server; only joining needs it
	agentNameLabel = "lk.agent_name" // attribute of agents by which applications recognise them, as LiveKit's server sets it
)

// roomOf returns the room of a job between nodes.
func roomOf(job *livekit.Job) mesh.RoomName { return mesh.RoomName(job.GetRoom().GetName()) }

func groupOf(job *livekit.Job) group {
	return group{roomOf(job).Project(), dispatch.Kind(job.GetType()), job.GetAgentName(), job.GetDeployment()} // #nosec G115 -- a small number
}

// ask offers a job to a worker. If the worker takes it, ask returns the agent's identity in the room.
func (a *Agents) ask(ctx context.Context, w *worker, job *livekit.Job, resuming bool) (identity string, err error) {
	if a.deps.Keys()[w.apiKey] == "" {
		return "", errors.New("the worker's API key was withdrawn")
	}
	now, room := time.Now(), roomOf(job)
	if job = proto.Clone(job).(*livekit.Job); job.Room != nil {
		job.Room.Name = room.Local()
	}
	job.State = &livekit.JobState{WorkerId: w.id, Status: livekit.JobStatus_JS_RUNNING, StartedAt: now.UnixNano(), UpdatedAt: now.UnixNano()}
	ch := make(chan *livekit.AvailabilityResponse, 1)
	a.mu.Lock()
	if w.answers[job.GetId()] != nil {
		a.mu.Unlock()
		return "", errors.New("the worker has this offer already")
	}
	w.answers[job.GetId()] = ch
	w.offers++
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		w.offers--
		delete(w.answers, job.GetId())
		a.mu.Unlock()
	}()
	if err = w.write(ctx, &livekit.ServerMessage{Message: &livekit.ServerMessage_Availability{Availability: &livekit.AvailabilityRequest{Job: job, Resuming: resuming}}}); err != nil {
		return "", err
	}
	timeout := time.NewTimer(answerWait)
	defer timeout.Stop()
	var yes *livekit.AvailabilityResponse
	select {
	case yes = <-ch:
	case <-timeout.C:
		a.strike(w, job.GetId(), "it did not answer an offer")
		return "", errors.New("the worker does not answer")
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if yes.GetTerminate() {
		return "", errTerminated
	}
	if !yes.GetAvailable() {
		return "", errors.New("the worker does not want the job")
	}
	raw, identity, err := a.jobToken(w, job, yes)
	if err != nil {
		a.strike(w, job.GetId(), err.Error())
		return "", err
	}
	job.State.ParticipantIdentity = identity
	a.mu.Lock()
	w.jobs[job.GetId()] = room
	w.given++
	a.mu.Unlock()
	return identity, w.write(ctx, &livekit.ServerMessage{Message: &livekit.ServerMessage_Assignment{Assignment: &livekit.JobAssignment{Job: job, Token: raw}}})
}

// jobToken returns the token with which the agent joins the room. The grants are those of BuildAgentToken in LiveKit's protocol.
func (a *Agents) jobToken(w *worker, job *livekit.Job, yes *livekit.AvailabilityResponse) (raw, identity string, err error) {
	if identity = yes.GetParticipantIdentity(); identity == "" {
		identity = "agent-" + job.GetId()
	}
	if _, err = mesh.ParseIdentity(identity); err != nil {
		return "", "", err
	}
	attributes := maps.Clone(yes.GetParticipantAttributes())
	if attributes == nil {
		attributes = make(map[string]string, 1)
	}
	attributes[agentNameLabel] = w.group.agent
	p := w.permissions
	secret := a.deps.Keys()[w.apiKey]
	raw, err = token.Mint(w.apiKey, secret, token.Claims{
		Project: w.group.project, Identity: mesh.Identity(identity), Name: yes.GetParticipantName(), Metadata: yes.GetParticipantMetadata(), Attributes: attributes, Kind: "agent",
		Grant: token.Grant{
			RoomJoin: true, Agent: true, Room: job.GetRoom().GetName(), Hidden: p.GetHidden(),
			CanSubscribe: &p.CanSubscribe, CanPublish: &p.CanPublish, CanPublishData: &p.CanPublishData,
			CanUpdateOwnMetadata: &p.CanUpdateMetadata, CanSubscribeMetrics: &p.CanSubscribeMetrics,
		},
	}, tokenTTL, time.Now())
	return raw, identity, err
}

// simulate gives a worker a job that it asks for itself, as its developers do for tests. No dispatch belongs to it.
func (a *Agents) simulate(w *worker, s *livekit.SimulateJobRequest) {
	room, err := w.group.project.ParseRoom(s.GetRoom().GetName())
	if err != nil {
		return
	}
	s.Room.Name = string(room)
	job := &livekit.Job{Id: mesh.NewID("AJ_"), Type: livekit.JobType_JT_ROOM, Room: s.GetRoom(), Participant: s.GetParticipant(), AgentName: w.group.agent}
	if s.GetParticipant() != nil {
		job.Type = livekit.JobType_JT_PUBLISHER
	}
	a.spawn(room.Project(), func(ctx context.Context) {
		if _, err := a.ask(ctx, w, job, false); err != nil {
			a.log.Info("simulated job not taken", "worker", w.id, "err", err)
		}
	})
}
