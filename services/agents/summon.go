package agents

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
)

// This file gives a room one job of each agent that the token of a joining participant names.

// summonWait is how long an agent may take to leave after its room was empty. If it leaves within that time after a summons, it is replaced.
const summonWait = 10 * time.Second

// Summon sends the agents of a token, given as Room.Agents, into a room that may have been open before. It does not block.
func (a *Agents) Summon(room mesh.RoomName, list string) {
	a.spawn(room.Project(), func(ctx context.Context) {
		if _, err := a.change(ctx, &pb.Change{Room: string(room), Summon: []byte(list)}); err != nil && ctx.Err() == nil {
			a.log.Warn("the agents of a token were not sent for", "room", room, "err", err)
		}
	})
}

// summon adds a dispatch unless the room has one for that agent. If the job of that one is over, or about to be, the agent gets another.
func (p *plan) summon(now time.Time, d dispatch.Dispatch) error {
	same := func(o dispatch.Dispatch) bool { return o.Agent == d.Agent && o.Deployment == d.Deployment }
	var done *task
	found := false
	for _, o := range p.list.Dispatches {
		if !same(o) {
			continue
		}
		found = true
		t := p.tasks[taskKey{o.ID, dispatch.ForRoom, ""}]
		if t == nil || t.state != ended && !t.deserted && (t.state != leaving || !t.left) { // It works, or is on its way.
			return nil
		}
		if done == nil || t.state != ended {
			done = t
		}
	}
	if !found {
		return p.add(d)
	}
	done.successor, done.summoned, done.deserted = &d, now, false
	if done.state == ended {
		p.replace(now, done)
	}
	return nil
}

// replace turns a job that has ended into a new one, if the agent was summoned just before.
func (p *plan) replace(now time.Time, t *task) {
	i := slices.IndexFunc(p.list.Dispatches, func(d dispatch.Dispatch) bool { return d.ID == t.dispatch })
	if t.successor == nil || now.Sub(t.summoned) > summonWait || i < 0 {
		return
	}
	next := p.list
	next.Dispatches = slices.Clone(next.Dispatches)
	next.Dispatches[i].Metadata, next.Dispatches[i].Attributes = t.successor.Metadata, t.successor.Attributes
	if _, err := next.Text(); err == nil {
		p.list = next
	}
	*t = task{job: dispatch.Job{ID: mesh.NewID("AJ_")}, dispatch: t.dispatch, group: t.group, due: now}
	p.changed = true
}
