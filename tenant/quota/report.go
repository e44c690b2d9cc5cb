package quota

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	maxAsks = 1024 // in one report
	// rememberFor is how long a node goes by the totals of an answer, and a home keeps a book to which nobody reports.
	rememberFor = 10 * time.Second
)

// report is what a node tells a project's home.
type report struct {
	Project mesh.Project
	Limits  project.Limits
	Version uint64 // of the project with these limits

	Number uint64 // grows with each report of a node
	After  uint64 // Add and Drop change the report with this number. With 0, Add has all places.
	Add    []key  `json:",omitempty"`
	Drop   []key  `json:",omitempty"`
	Asks   []ask  `json:",omitempty"`

	Served  int     `json:",omitempty"` // requests since the report before
	Demand  float64 `json:",omitempty"` // requests a second, also refused ones
	Traffic traffic `json:",omitzero"`

	// A new home starts from what the former one has last answered.
	Totals  counts
	Ceiling float64 `json:",omitempty"`
}

// ask is the question for some places: all or none.
type ask struct {
	Keys []key
	Take bool
}

// answer is the home's to a report.
type answer struct {
	Lacking  bool      `json:",omitempty"` // The home lacks the report before, and has ignored this one.
	Verdicts []verdict `json:",omitempty"` // one for each ask
	Totals   counts
	Spent    float64 `json:",omitempty"` // of the bucket of requests
	Share    float64 `json:",omitempty"` // the node's, of that bucket
	Ceiling  float64 `json:",omitempty"`
}

// verdict answers an ask.
type verdict struct {
	Full  Kind `json:",omitempty"` // The limit of this kind is reached. With 0 the places are granted.
	Guess bool `json:",omitempty"` // rests on totals, which do not say whether the places are counted already
}

// account is what this node has and knows of one project. Its fields are guarded by Quota.mu.
type account struct {
	id      mesh.Project
	limits  project.Limits
	version uint64

	held    places
	changed map[key]bool // places that have come or gone since the latest report
	waiting []*question
	share   share
	traffic traffic

	sending bool
	home    mesh.NodeID // recipient of the latest report
	after   uint64      // number of the report that the home has, or 0
	stale   bool        // The limits have changed since then, and with them the kinds of places that are reported.

	answeredAt     time.Time
	totals, others counts // others is totals without this node's places.
	ceiling        float64
}

// active reports whether the node has something that counts for a limit.
func (a *account) active(now time.Time) bool {
	for kind := Participant; kind <= Recording; kind++ {
		if kind.limit(a.limits) > 0 && a.held.counts[kind] > 0 {
			return true
		}
	}
	return len(a.waiting) > 0 || a.limits.Requests > 0 && now.Sub(a.share.askedAt) < 2*reportInterval || a.traffic.In+a.traffic.Out > 0
}

// send reports for as long as the account has news.
func (q *Quota) send(ctx context.Context, a *account) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.due[a] && ctx.Err() == nil {
		delete(q.due, a)
		if a.limits == (project.Limits{}) {
			a.guessAll(a.waiting)
			a.after, a.waiting, a.changed = 0, nil, map[key]bool{}
			break
		}
		home := q.homeOf(a.id)
		q.number++
		r, asked := a.compose(home, q.number, time.Now())
		q.mu.Unlock()
		got, err := q.reports.Call(ctx, home, r)
		q.mu.Lock()
		switch {
		case err == nil && got.Lacking && r.After != 0:
			a.after, a.waiting, a.share.served = 0, append(asked, a.waiting...), a.share.served+r.Served
			q.due[a] = true
		case err != nil || got.Lacking || len(got.Verdicts) != len(asked): // The cluster counts the failure, and the next tick tries again.
			a.after = 0
			a.guessAll(asked)
		default:
			a.conclude(r, asked, got, time.Now())
		}
		if len(a.waiting) > 0 || len(a.changed) > 0 {
			q.due[a] = true
		}
	}
	a.sending = false
}

// compose returns the next report, and the questions in it.
func (a *account) compose(home mesh.NodeID, number uint64, now time.Time) (*report, []*question) {
	if home != a.home || a.stale {
		a.home, a.after, a.stale = home, 0, false
	}
	r := &report{
		Project: a.id, Limits: a.limits, Version: a.version, Number: number, After: a.after,
		Served: a.share.served, Demand: a.share.demandAt(now), Traffic: a.traffic,
	}
	if now.Sub(a.answeredAt) < rememberFor {
		r.Totals, r.Ceiling = a.totals, a.ceiling
	}
	if r.After == 0 {
		for k := range a.held.holders {
			a.changed[k] = true
		}
	}
	for k := range a.changed {
		if a.held.has(k) && k.kind().limit(a.limits) > 0 {
			r.Add = append(r.Add, k)
		} else if r.After != 0 {
			r.Drop = append(r.Drop, k)
		}
	}
	a.changed, a.share.served = map[key]bool{}, 0
	a.waiting = slices.DeleteFunc(a.waiting, func(x *question) bool { return x.decided })
	n := min(len(a.waiting), maxAsks)
	asked := slices.Clone(a.waiting[:n])
	a.waiting = slices.Delete(a.waiting, 0, n)
	for _, x := range asked {
		counted := slices.DeleteFunc(slices.Clone(x.Keys), func(k key) bool { return k.kind().limit(a.limits) == 0 })
		r.Asks = append(r.Asks, ask{counted, x.Take})
	}
	return r, asked
}

// conclude takes the answer to a report.
func (a *account) conclude(r *report, asked []*question, got *answer, now time.Time) {
	for i, x := range asked {
		a.decide(x, got.Verdicts[i])
		for _, k := range r.Asks[i].Keys {
			if x.Take && got.Verdicts[i].Full == 0 && !a.held.has(k) { // It was granted too late.
				a.changed[k] = true
			}
		}
	}
	a.after, a.answeredAt, a.totals = r.Number, now, got.Totals
	for kind, total := range got.Totals {
		a.others[kind] = max(0, total-a.held.counts[kind])
	}
	if a.limits.Mbit > 0 {
		a.ceiling = got.Ceiling
	}
	a.share.set(got.Spent, got.Share, now)
	if !a.active(now) && len(a.changed) == 0 { // The home will forget this node.
		a.after, a.share.part = 0, 0
	}
}
