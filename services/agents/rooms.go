package agents

import (
	"context"
	"maps"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
)

// This file executes the plans of the rooms that this node owns.

// A step looks at everybody in its room. So a large room rests after it, the longer the larger it is.
const (
	restAbove     = 1000 // people
	restPerPerson = 100 * time.Microsecond
	maxRest       = 2 * time.Second
)

// Changed is called when somebody joined or published in a room that this node owns, or when the room started. It does not block.
func (a *Agents) Changed(room mesh.RoomName) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.plans[room] != nil || len(a.supply.nodes) > 0 { // otherwise there are no workers: most meshes never have any
		a.due[room] = time.Time{} // with the next tick, so that a crowd that joins a large room is looked at once
	}
}

// reasons for which an agent does not come back; the numbers are those of LiveKit's DisconnectReason.
func final(reason int32) bool {
	switch livekit.DisconnectReason(reason) {
	case livekit.DisconnectReason_CLIENT_INITIATED, livekit.DisconnectReason_PARTICIPANT_REMOVED, livekit.DisconnectReason_ROOM_DELETED:
		return true
	}
	return false
}

// Left is called when a participant left a room that this node owns. It does not block. reason is the number of a LiveKit DisconnectReason.
func (a *Agents) Left(room mesh.RoomName, who mesh.Identity, reason int32) {
	a.mu.Lock()
	if p := a.plans[room]; p != nil {
		p.left(time.Now(), who, final(reason))
	}
	a.mu.Unlock()
	a.Changed(room)
}

// scan finds rooms that this node has taken over.
func (a *Agents) scan(now time.Time) {
	a.mu.Lock()
	a.arrivals.Sweep(now)
	idle := len(a.supply.nodes) == 0 && len(a.plans) == 0
	a.mu.Unlock()
	if idle {
		return
	}
	owned := a.deps.Rooms.Owned()
	a.mu.Lock()
	defer a.mu.Unlock()
	still := make(map[mesh.RoomName]bool, len(owned))
	for i := range owned {
		still[owned[i].Name] = true
		if owned[i].Agents != "" && a.plans[owned[i].Name] == nil {
			a.due[owned[i].Name] = now
		}
	}
	for room := range a.plans {
		if !still[room] {
			delete(a.plans, room)
		}
	}
}

func (a *Agents) stepDue(now time.Time) {
	var rooms []mesh.RoomName
	a.mu.Lock()
	maps.DeleteFunc(a.resting, func(_ mesh.RoomName, until time.Time) bool { return !now.Before(until) })
	for room, at := range a.due {
		if _, rests := a.resting[room]; !rests && !now.Before(at) {
			rooms = append(rooms, room)
			delete(a.due, room)
		}
	}
	a.mu.Unlock()
	for _, room := range rooms {
		a.step(room)
	}
}

// step lets the plan of a room continue, and does what it says.
func (a *Agents) step(room mesh.RoomName) {
	meta, people, ok := a.deps.Rooms.View(room)
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !ok {
		delete(a.plans, room)
		return
	}
	if len(people) > restAbove {
		a.resting[room] = now.Add(min(time.Duration(len(people))*restPerPerson, maxRest))
	}
	v := view{meta, people}
	p := a.planLocked(meta, now)
	orders, next := p.step(now, v, &a.supply)
	if !next.IsZero() {
		a.due[room] = next
	}
	if text, ok := p.save(now); ok {
		a.saveLocked(room, meta.Epoch, text)
	}
	a.doLocked(orders, v)
	for _, job := range p.arrived {
		a.spawnLocked(room.Project(), func(ctx context.Context) {
			_, _ = a.call(ctx, job.Node, &pb.Call{Body: &pb.Call_Joined{Joined: &pb.Joined{Worker: job.Worker}}}) // It only affects which worker is asked first.
		})
	}
	if len(p.tasks) == 0 && len(p.list.Dispatches) == 0 && !p.list.Closed && !p.changed {
		delete(a.plans, room)
	}
}

func (a *Agents) planLocked(meta mesh.Room, now time.Time) *plan {
	p := a.plans[meta.Name]
	if p == nil || p.id != meta.ID || p.epoch != meta.Epoch {
		p = newPlan(meta, now)
		a.plans[meta.Name] = p
	}
	return p
}

func (a *Agents) saveLocked(room mesh.RoomName, epoch uint64, text string) {
	if !a.spawnLocked(room.Project(), func(ctx context.Context) { a.deps.Rooms.SetAgents(ctx, room, epoch, text) }) {
		if p := a.plans[room]; p != nil {
			p.changed = true // again with the next step
		}
	}
}

func (a *Agents) doLocked(orders []order, v view) {
	room := v.room.Name
	for _, o := range orders {
		switch o.what {
		case orderOffer:
			job := a.describe(o, v)
			if !a.spawnLocked(room.Project(), func(ctx context.Context) { a.offer(ctx, room, v.room.Regions, o, job) }) {
				a.plans[room].refused(time.Now(), o.key)
			}
		case orderStop, orderAbsent:
			if o.what == orderAbsent {
				a.m.jobs.WithLabelValues(jobAbsent).Inc()
				a.log.Warn("agent did not join, its job goes to another worker", "room", room, "job", o.job.ID, "worker", o.job.Worker, "node", string(o.job.Node))
			}
			a.spawnLocked(room.Project(), func(ctx context.Context) { a.stop(ctx, o.job, o.what == orderAbsent) })
		case orderEvict:
			a.spawnLocked(room.Project(), func(ctx context.Context) { a.deps.Rooms.Remove(ctx, room, o.job.Identity) })
		}
	}
}

// describe returns a job for the node of a worker. Its room has the name that is unique in the mesh, which that node replaces.
func (a *Agents) describe(o order, v view) *livekit.Job {
	job := &livekit.Job{
		Id: o.job.ID, DispatchId: o.dispatch.ID, Type: livekit.JobType(o.job.Kind), Room: a.deps.RoomInfo(v.room),
		AgentName: o.dispatch.Agent, Metadata: o.dispatch.Metadata, Deployment: o.dispatch.Deployment, Attributes: o.dispatch.Attributes,
	}
	job.Room.Name = string(v.room.Name)
	for i := range v.people {
		if v.people[i].ID == o.job.For {
			job.Participant = a.deps.ParticipantInfo(&v.people[i])
		}
		if !v.people[i].Helper() {
			job.Room.NumParticipants++
		}
	}
	return job
}

// offer gives a job to a worker, at any node of the room's regions. A node whose remaining workers are not reliable is asked again after all others.
func (a *Agents) offer(ctx context.Context, room mesh.RoomName, pin mesh.Pin, o order, job *livekit.Job) {
	a.mu.Lock()
	nodes := a.supply.choose(group{room.Project(), o.job.Kind, o.dispatch.Agent, o.dispatch.Deployment})
	a.mu.Unlock()
	nodes = a.cluster.Among(pin, nodes)
	ctx, cancel := context.WithTimeout(ctx, offerWait-time.Second)
	defer cancel()
	encoded, err := proto.Marshal(job)
	if err != nil {
		a.log.Error("job not encoded", "room", room, "err", err)
		return
	}
	for i, once := 0, len(nodes); i < len(nodes); i++ {
		node, first := nodes[i], i < once
		out, err := a.call(ctx, node, &pb.Call{Body: &pb.Call_Offer{Offer: &pb.Offer{Job: encoded, Resuming: o.resuming, OnlyReliable: first}}})
		taken := dispatch.Job{ID: o.job.ID, Node: node, Worker: out.GetWorker(), Identity: mesh.Identity(out.GetIdentity())}
		if out.GetTerminated() {
			a.terminated(room, o.key, taken)
			return
		}
		if first && out.GetPassedOver() {
			nodes = append(nodes, node)
		}
		if err != nil {
			a.log.Debug("job not taken", "room", room, "job", job.GetId(), "node", string(node), "err", err)
			continue
		}
		a.mu.Lock()
		p := a.plans[room]
		ok := p != nil && p.took(time.Now(), o.key, taken)
		a.mu.Unlock()
		if !ok {
			a.stop(ctx, taken, false) // the room has ended meanwhile, or the dispatch was deleted
			return
		}
		a.m.jobs.WithLabelValues(jobTaken).Inc()
		a.log.Info("agent sent for", "room", room, "agent", job.GetAgentName(), "job", job.GetId(), "worker", taken.Worker, "node", string(node))
		a.Changed(room)
		return
	}
	a.m.jobs.WithLabelValues(jobRefused).Inc()
	a.mu.Lock()
	if p := a.plans[room]; p != nil {
		p.refused(time.Now(), o.key)
		a.due[room] = time.Now().Add(retryWait)
	}
	a.mu.Unlock()
}

// terminated ends a job that a worker has refused for all.
func (a *Agents) terminated(room mesh.RoomName, key taskKey, by dispatch.Job) {
	a.mu.Lock()
	if p := a.plans[room]; p != nil {
		p.terminated(time.Now(), key, by)
	}
	a.mu.Unlock()
	a.m.jobs.WithLabelValues(jobTerminated).Inc()
	a.log.Info("job ended by the worker that it was offered to", "room", room, "job", by.ID, "worker", by.Worker, "node", string(by.Node))
	a.Changed(room)
}

// stop ends a job at its worker.
func (a *Agents) stop(ctx context.Context, job dispatch.Job, absent bool) {
	if _, err := a.call(ctx, job.Node, &pb.Call{Body: &pb.Call_Stop{Stop: &pb.Stop{Job: job.ID, Worker: job.Worker, Absent: absent}}}); err != nil {
		a.log.Debug("job not stopped", "job", job.ID, "node", string(job.Node), "err", err)
	}
}
