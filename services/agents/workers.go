package agents

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the workers that are connected to this node.

const (
	maxWorkers    = 2000
	maxPerAddress = 500
	maxPerProject = 1000 // of any but the default one, so that it cannot take all places
	maxAsked      = 3    // workers of this node, one after the other, for a job
)

// Path is where workers connect, under any prefix.
const Path = "/agent"

// Handles reports whether ServeHTTP serves a URL path.
func Handles(path string) bool { return strings.HasSuffix(path, Path) }

// ServeHTTP serves the WebSocket of a worker until it ends.
func (a *Agents) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		http.NotFound(rw, r) // as LiveKit's server
		return
	}
	deny := func(status int, reason, text string) {
		a.m.refused.WithLabelValues(reason).Inc()
		httpapi.TextLine.Write(rw, httpapi.New(status, text, ""))
	}
	raw, _ := token.FromRequest(r)
	claims, err := token.Verify(a.deps.Keys(), raw, time.Now())
	if err == nil && a.deps.Revoked != nil && a.deps.Revoked(claims) {
		err = token.ErrRevoked
	}
	if err != nil {
		deny(http.StatusUnauthorized, refusedToken, err.Error())
		return
	}
	switch err := a.deps.Projects.Current().Admit(claims.Project); {
	case err != nil:
		deny(http.StatusForbidden, refusedToken, err.Error())
		return
	case !claims.Grant.Agent:
		deny(http.StatusUnauthorized, refusedToken, "permissions denied: the token lacks agent")
		return
	case claims.Grant.RoomJoin || claims.Grant.Room != "": // A worker gets tokens for any room.
		deny(http.StatusUnauthorized, refusedToken, "permissions denied: a worker's token has neither room nor roomJoin")
		return
	case !a.deps.Accepts():
		deny(http.StatusServiceUnavailable, refusedDraining, "this node is shutting down: connect to another one")
		return
	}
	w := &worker{
		record: record{id: mesh.NewID("AW_")}, addr: a.deps.ClientAddr(r), apiKey: claims.APIKey,
		jobs: map[string]mesh.RoomName{}, answers: map[string]chan *livekit.AvailabilityResponse{},
	}
	ctx, leave, problem := a.enter(w)
	if problem != "" {
		a.warnOnce(w.addr, problem)
		deny(http.StatusServiceUnavailable, refusedNumber, problem)
		return
	}
	defer leave()
	// Workers are no web pages, but any origin may connect: the token decides.
	w.ws, err = websocket.Accept(rw, r, &websocket.AcceptOptions{InsecureSkipVerify: true})
	if err != nil {
		return
	}
	defer func() { _ = w.ws.CloseNow() }()
	w.ws.SetReadLimit(maxMessageBytes)
	a.serve(ctx, w)
}

// enter counts a connection, unless there are too many.
func (a *Agents) enter(w *worker) (ctx context.Context, leave func(), problem string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ctx == nil {
		return nil, nil, "this node is shutting down"
	}
	if !a.arrivals.Allow(w.addr, 1, time.Now()) {
		return nil, nil, tooOften
	}
	same, ofProject, in := 0, 0, token.ProjectOf(w.apiKey)
	for _, o := range a.workers {
		if o.addr == w.addr {
			same++
		}
		if in != mesh.DefaultProject && token.ProjectOf(o.apiKey) == in {
			ofProject++
		}
	}
	switch {
	case ofProject >= maxPerProject:
		return nil, nil, fmt.Sprintf("this project has %d agent workers at this node: connect to another one", maxPerProject)
	case len(a.workers) >= maxWorkers:
		return nil, nil, "this node has too many agent workers: connect to another one"
	case same >= maxPerAddress:
		return nil, nil, "this address has too many agent workers at this node: connect to another one, or let each worker do more jobs"
	}
	w.full = true // until it is registered
	a.workers[w.id] = w
	a.wg.Add(1)
	return a.ctx, func() {
		a.mu.Lock()
		delete(a.workers, w.id)
		a.mu.Unlock()
		a.wg.Done()
	}, ""
}

func (a *Agents) serve(node context.Context, w *worker) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(node))
	defer cancel()
	stop := context.AfterFunc(node, func() {
		_ = w.ws.Close(websocket.StatusGoingAway, "this node is shutting down: connect to another one")
	})
	defer stop()
	a.mu.Lock()
	w.refuse = func(why string) { go func() { _ = w.ws.Close(websocket.StatusPolicyViolation, why) }() } // Close waits a few seconds at most.
	a.mu.Unlock()
	err := w.register(ctx, a.deps.Server, &a.mu)
	if err == nil {
		a.log.Info("agent worker registered", "worker", w.id, "agent", w.group.agent, "type", livekit.JobType(w.group.kind).String(), "address", w.addr.String())
		a.setFull(w, false)
		go w.keepalive(ctx)
		err = a.listen(ctx, w)
	}
	if refused, ok := errors.AsType[*refusal](err); ok {
		a.m.refused.WithLabelValues(refused.reason).Inc()
		a.log.Warn("agent worker refused", "worker", w.id, "agent", w.group.agent, "address", w.addr.String(), "err", refused.text)
		_ = w.ws.Close(refused.code, refused.text)
	}
	a.ended(w)
}

// dismissRefused closes the connections of workers that could not connect now. One whose key was withdrawn finishes its jobs first.
func (a *Agents) dismissRefused() {
	keys, projects := a.deps.Keys(), a.deps.Projects.Current()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.workers {
		switch {
		case w.refuse == nil:
		case projects.Admit(token.ProjectOf(w.apiKey)) != nil:
			w.refuse("the worker's project is suspended or deleted")
			w.refuse = nil
		case keys[w.apiKey] == "" && len(w.jobs) == 0:
			w.refuse("the worker's API key was withdrawn: connect with another one")
			w.refuse = nil
		}
	}
}

func (a *Agents) setFull(w *worker, full bool) {
	a.mu.Lock()
	w.full, a.announce = full, true
	a.mu.Unlock()
	wait.Wake(a.wake)
}

// ended tells the owners of rooms that a worker is gone.
func (a *Agents) ended(w *worker) {
	a.setFull(w, true)
	a.mu.Lock()
	delete(a.workers, w.id)
	jobs := w.jobs
	w.jobs = map[string]mesh.RoomName{}
	for id, ch := range w.answers {
		close(ch)
		delete(w.answers, id)
	}
	a.mu.Unlock()
	a.log.Info("agent worker gone", "worker", w.id, "agent", w.group.agent, "jobs", len(jobs))
	for job, room := range jobs {
		a.tell(&pb.News{Room: string(room), Job: job, Worker: w.id, Gone: true})
	}
}

// tell sends news to the owner of a room. If they are lost, the owner sees that the agent is not in the room.
func (a *Agents) tell(n *pb.News) {
	room := mesh.RoomName(n.GetRoom())
	a.spawn(room.Project(), func(ctx context.Context) {
		for range 3 {
			if owner, ok := a.deps.Rooms.Owner(room); ok {
				if _, err := a.call(ctx, owner, &pb.Call{Body: &pb.Call_News{News: n}}); err == nil {
					return
				}
			}
			if !wait.For(ctx, time.Second) {
				return
			}
		}
	})
}

// reportedJob notes how a job goes.
func (a *Agents) reportedJob(w *worker, u *livekit.UpdateJobStatus) {
	if s := u.GetStatus(); s != livekit.JobStatus_JS_SUCCESS && s != livekit.JobStatus_JS_FAILED {
		return
	}
	a.mu.Lock()
	room, ok := w.jobs[u.GetJobId()]
	delete(w.jobs, u.GetJobId())
	if ok && u.GetStatus() == livekit.JobStatus_JS_SUCCESS {
		w.succeed()
	} else if ok {
		w.fail(u.GetJobId())
	}
	a.mu.Unlock()
	if ok {
		a.tell(&pb.News{Room: string(room), Job: u.GetJobId(), Worker: w.id, Status: uint32(u.GetStatus())}) // #nosec G115 -- a small number
	}
}

var (
	errNobody     = errors.New("no worker takes the job")
	errPassedOver = errors.New("no reliable worker takes the job")
	errTerminated = errors.New("a worker has ended the job")
)

// employ gives a job to a worker of this node, and asks the reliable ones first. With errTerminated it also returns the worker.
func (a *Agents) employ(ctx context.Context, job *livekit.Job, offer *pb.Offer) (workerID, identity string, err error) {
	var tried []string
	for range maxAsked {
		w, reliable := a.nextWorker(job, tried)
		if w == nil {
			break
		}
		if !reliable && offer.GetOnlyReliable() {
			return "", "", errPassedOver
		}
		tried = append(tried, w.id)
		if identity, err = a.ask(ctx, w, job, offer.GetResuming()); err == nil || errors.Is(err, errTerminated) {
			return w.id, identity, err
		}
		a.log.Debug("job not taken", "worker", w.id, "job", job.GetId(), "err", err)
	}
	return "", "", errNobody
}

// nextWorker returns the worker to ask for a job, or nil.
func (a *Agents) nextWorker(job *livekit.Job, tried []string) (w *worker, reliable bool) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, reliable := range []bool{true, false} {
		var some []*record
		for _, w := range a.workers {
			if w.reliable(now, job.GetId()) == reliable {
				some = append(some, &w.record)
			}
		}
		if r := pick(some, groupOf(job), tried, rand.Float32()); r != nil { // #nosec G404 -- a fair choice, no secret
			return a.workers[r.id], reliable
		}
	}
	return nil, false
}

// joined notes that an agent of a worker here is in its room.
func (a *Agents) joined(worker string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if w := a.workers[worker]; w != nil {
		w.succeed()
	}
}

// dismiss ends a job of a worker here.
func (a *Agents) dismiss(s *pb.Stop) {
	a.mu.Lock()
	w := a.workers[s.GetWorker()]
	if w == nil {
		a.mu.Unlock()
		return
	}
	delete(w.jobs, s.GetJob())
	a.mu.Unlock()
	if s.GetAbsent() {
		a.strike(w, s.GetJob(), "its agent did not join the room")
	}
	a.spawn(token.ProjectOf(w.apiKey), func(ctx context.Context) {
		_ = w.write(ctx, &livekit.ServerMessage{Message: &livekit.ServerMessage_Termination{Termination: &livekit.JobTermination{JobId: s.GetJob()}}})
	})
}

// strike notes that a worker has left a job undone.
func (a *Agents) strike(w *worker, job, why string) {
	a.mu.Lock()
	rest := w.strike(time.Now(), job)
	a.mu.Unlock()
	a.m.refused.WithLabelValues(refusedIdle).Inc()
	a.log.Warn("agent worker failed at a job", "worker", w.id, "agent", w.group.agent, "address", w.addr.String(), "job", job, "err", why)
	if rest > 0 {
		a.log.Warn("agent worker gets only the jobs that no other takes", "worker", w.id, "agent", w.group.agent, "for", rest.String())
	}
}
