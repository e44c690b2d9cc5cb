package agents

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// advance takes the next step of one job.
func (p *plan) advance(now time.Time, key taskKey, t *task, inRoom map[mesh.Identity]bool, m market) (o order, ok bool) {
	here := t.job.Identity != "" && inRoom[t.job.Identity]
	_, targetHere := p.since[key.target]
	targetGone := key.target != "" && !targetHere
	due := !t.due.IsZero() && !now.Before(t.due)
	switch t.state {
	case waiting:
		if targetGone {
			delete(p.tasks, key)
			return o, false
		}
		if !due || (t.tries > 0 && !p.occupied) { // an agent that fails in an empty room is not replaced before somebody comes
			if due {
				t.due = time.Time{}
			}
			return o, false
		}
		if !m.free(t.group) {
			t.due = now.Add(retryWait)
			return o, false
		}
		t.state, t.due = offered, now.Add(offerWait)
		i := slices.IndexFunc(p.list.Dispatches, func(d dispatch.Dispatch) bool { return d.ID == t.dispatch })
		return order{what: orderOffer, key: key, job: t.job, dispatch: p.list.Dispatches[i], resuming: t.tries > 0}, true
	case offered:
		if due {
			t.state, t.due = waiting, now
		}
	case taken:
		if here {
			t.state, t.due, p.arrived = present, time.Time{}, append(p.arrived, t.job)
		} else if due {
			o = order{what: orderAbsent, key: key, job: t.job}
			p.again(now, t, "the agent did not join")
			return o, true
		}
	case present:
		if !here {
			t.state, t.due = leaving, now.Add(returnWait)
			if !t.gone.IsZero() {
				t.due = now
			}
		}
	case leaving:
		switch {
		case here:
			t.state, t.due, t.left = present, time.Time{}, false
		case due && t.left:
			o = order{what: orderStop, key: key, job: t.job}
			p.end(now, t, "")
			return o, true
		case due:
			o = order{what: orderStop, key: key, job: t.job}
			p.again(now, t, "the agent's connection was lost")
			return o, true
		}
	case stopping:
		if !here || due {
			delete(p.tasks, key)
			return order{what: orderEvict, key: key, job: t.job}, here
		}
	case ended:
		if targetGone {
			delete(p.tasks, key)
			p.changed = true
		}
	}
	return o, false
}

// again gives a job to another worker, unless it has failed too often.
func (p *plan) again(now time.Time, t *task, why string) {
	i := slices.IndexFunc(p.list.Dispatches, func(d dispatch.Dispatch) bool { return d.ID == t.dispatch })
	if t.tries >= maxTries || (i >= 0 && p.list.Dispatches[i].Once) {
		p.end(now, t, why)
		return
	}
	t.state, t.due, t.left, t.gone = waiting, now, false, time.Time{}
	if t.tries > 1 {
		t.due = now.Add(time.Second << t.tries)
	}
	t.job = dispatch.Job{ID: t.job.ID, Kind: t.job.Kind, For: t.job.For}
	p.changed = true
}

func (p *plan) end(now time.Time, t *task, why string) {
	t.state, t.due, t.job.Ended, t.job.Error = ended, time.Time{}, stamp(now), why
	p.changed = true
	p.replace(now, t)
}

// took notes the answer to an offer. It returns false if the job is no longer needed and has to be stopped.
func (p *plan) took(now time.Time, key taskKey, by dispatch.Job) bool {
	t := p.tasks[key]
	if t == nil || t.state != offered || t.job.ID != by.ID {
		return false
	}
	t.job.Node, t.job.Worker, t.job.Identity, t.job.Started = by.Node, by.Worker, by.Identity, stamp(now)
	t.state, t.due, t.gone, t.left = taken, now.Add(joinWait), time.Time{}, false
	t.tries++
	p.changed = true
	return true
}

// terminated notes that a worker has refused the job, and wants no other to get it.
func (p *plan) terminated(now time.Time, key taskKey, by dispatch.Job) {
	if p.took(now, key, by) {
		p.end(now, p.tasks[key], "")
	}
}

// refused notes that no worker took the job.
func (p *plan) refused(now time.Time, key taskKey) {
	if t := p.tasks[key]; t != nil && t.state == offered {
		t.state, t.due = waiting, now.Add(retryWait)
	}
}

// left notes why a participant left. Agents that leave by themselves or are removed have done their job.
func (p *plan) left(now time.Time, who mesh.Identity, byItself bool) {
	for _, t := range p.tasks {
		if t.job.Identity != who || (t.state != present && t.state != taken && t.state != leaving) {
			continue
		}
		t.state, t.left = leaving, byItself
		switch {
		case byItself && (t.gone.IsZero() || now.Sub(t.gone) > leaveWait):
			t.due = now.Add(leaveWait)
		case !t.gone.IsZero():
			t.left, t.due = false, now
		default:
			t.due = now.Add(returnWait)
		}
	}
}

// reported notes that a worker is gone, or that it has finished a job.
func (p *plan) reported(now time.Time, job, worker string, n news) {
	for _, t := range p.tasks {
		if t.job.ID != job || t.job.Worker != worker || t.state == ended || t.state == stopping {
			continue
		}
		if n == newsDone {
			p.end(now, t, "")
		} else {
			p.workerGone(now, t)
		}
	}
}

// workerGone gives the job to another worker, unless the agent is still in the room: then it has another process, which lives on.
func (p *plan) workerGone(now time.Time, t *task) {
	t.gone = now
	switch t.state {
	case taken:
		t.state, t.left, t.due = leaving, false, now
	case leaving: // an agent says goodbye when its worker is told to shut down
		t.left, t.due = false, now
	}
}

// hurry lets jobs that found no worker try again at once.
func (p *plan) hurry(now time.Time) {
	for _, t := range p.tasks {
		if t.state == waiting && t.tries == 0 {
			t.due = now
		}
	}
}
