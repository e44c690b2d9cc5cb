package agents

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/dispatch"
)

// This file keeps the list of dispatches in the room's record up to date.

// add sends for further agents. A dispatch that comes again, because the answer to it was lost, counts once.
func (p *plan) add(d dispatch.Dispatch) error {
	if slices.ContainsFunc(p.list.Dispatches, func(o dispatch.Dispatch) bool { return o.ID == d.ID }) {
		return nil
	}
	next := p.list
	next.Dispatches = append(slices.Clip(next.Dispatches), d)
	if _, err := next.Text(); err != nil {
		return err
	}
	p.list, p.changed = next, true
	return nil
}

// remove deletes a dispatch. Its agents have to leave.
func (p *plan) remove(now time.Time, id string) (d dispatch.Dispatch, orders []order, ok bool) {
	all := p.current()
	i := slices.IndexFunc(all.Dispatches, func(d dispatch.Dispatch) bool { return d.ID == id })
	if i < 0 {
		return d, nil, false
	}
	d = all.Dispatches[i]
	if d.Agent == "" { // otherwise the unnamed agents would come by themselves again
		p.list.Closed = true
	}
	p.list.Dispatches = slices.Delete(slices.Clone(p.list.Dispatches), i, i+1)
	p.changed = true
	for key, t := range p.tasks {
		if t.dispatch != id {
			continue
		}
		if t.state != taken && t.state != present && t.state != leaving {
			delete(p.tasks, key)
			continue
		}
		t.state, t.due = stopping, now.Add(stopWait)
		orders = append(orders, order{what: orderStop, key: key, job: t.job})
	}
	return d, orders, true
}

// current returns the list with the jobs that workers have or had.
func (p *plan) current() dispatch.List {
	l := p.list
	l.Dispatches = slices.Clone(l.Dispatches)
	for i := range l.Dispatches {
		d := &l.Dispatches[i]
		d.Jobs = nil
		for _, t := range p.tasks {
			if t.dispatch == d.ID && !t.job.Started.IsZero() {
				d.Jobs = append(d.Jobs, t.job)
			}
		}
		slices.SortFunc(d.Jobs, func(a, b dispatch.Job) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) })
	}
	return l
}

// save returns the text for the room's record, if it has changed and is due.
func (p *plan) save(now time.Time) (text string, ok bool) {
	if !p.changed || now.Before(p.savedAt.Add(saveWait)) {
		return "", false
	}
	p.changed, p.savedAt = false, now
	text, err := p.current().Text()
	return text, err == nil // add keeps the list within its limits, and Text leaves out jobs
}

// stamp is a time with the precision that the room's record keeps.
func stamp(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }
