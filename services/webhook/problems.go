package webhook

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file tells the operator of receivers that take no events.

const (
	stuckAfter   = 5 * time.Minute // longer than the restart of an application takes
	dropsToldFor = 24 * time.Hour
	maxProblems  = 10
)

// Problem is a receiver whose events have waited for long, or were dropped.
type Problem struct {
	Text string
	// Urgent is set while the default project loses events. The receiver of another project is not the operator's.
	Urgent bool
}

// drops counts the events that a receiver has lost since it last went dropsToldFor without a loss.
type drops struct {
	count  int
	latest time.Time
}

func (d *drops) add(now time.Time) { d.count, d.latest = d.at(now)+1, now }

func (d *drops) at(now time.Time) int {
	if now.Sub(d.latest) > dropsToldFor {
		return 0
	}
	return d.count
}

// Problems returns the problems of this node's queues, those of the default project first.
func (w *Webhooks) Problems(now time.Time) (list []Problem) {
	w.mu.Lock()
	defer w.mu.Unlock()
	byProject := func(a, b *receiver) int { return cmp.Compare(a.project, b.project) }
	for _, r := range slices.SortedStableFunc(w.allReceivers(), byProject) {
		if p, ok := r.problemAt(w.self, now); ok && len(list) < maxProblems {
			list = append(list, p)
		}
	}
	return list
}

func (r *receiver) problemAt(self mesh.NodeID, now time.Time) (p Problem, ok bool) {
	oldest := now
	for _, q := range r.rooms {
		if e := q.next(self); e != nil && e.created.Before(oldest) && !r.keepsWills() {
			oldest = e.created
		}
	}
	waited, dropped := now.Sub(oldest), r.dropped.at(now)
	if waited < stuckAfter && dropped == 0 {
		return p, false
	}
	p.Text = fmt.Sprintf("the webhook receiver %.100q", r.host)
	if r.project != mesh.DefaultProject {
		p.Text += " of project " + r.project.String()
	}
	if dropped > 0 {
		latest := r.dropped.latest.UTC().Format(time.DateTime)
		p.Text += fmt.Sprintf(" has lost %d events, the latest at %s UTC", dropped, latest)
	} else {
		p.Text += fmt.Sprintf(" has not taken %d events, the oldest for %s", r.count, waited.Truncate(time.Minute))
	}
	p.Text += ": 'meridian webhooks' shows what waits, and why"
	p.Urgent = r.project == mesh.DefaultProject && dropped > 0 && (r.problem != "" || waited >= stuckAfter) && r.count > 0
	return p, true
}
