package sim

import (
	"context"
	"net/http"
	"time"
)

// usageInterval is how often a node stores its usage.
const usageInterval = 10 * time.Second

// usage is the participants' time.
type usage struct {
	sessions []session
	failed   time.Duration // of joins without an answer, which a node may have counted
	reported time.Duration // the most that the mesh has reported
}

// session is a participant's time as its client has counted it.
type session struct {
	node       *life
	start, end time.Time
	cutOff     bool // its node may have been paused or alone
}

// bounds returns what the mesh may report. Nodes count by the second. A killed node may lose its last ten, or with its disk all that it could not
// pass on. A paused one does not notice a client leave.
func (u *usage) bounds() (least, most time.Duration) {
	most = u.failed
	for _, s := range u.sessions {
		most += s.end.Sub(s.start) + time.Second
		if s.cutOff {
			most += 2 * time.Minute
		}
		counted := s.end.Sub(s.start)
		if stopped := s.node.stopped.Load(); stopped != nil {
			counted = min(counted, stopped.Sub(s.start)-usageInterval-time.Duration(s.node.unsaved.Load()))
		}
		if !s.node.diskLost.Load() {
			least += max(0, counted-time.Second)
		}
	}
	return least, most
}

// checkUsage requires that the reported usage is complete, agrees with the clients, and never shrinks.
func (r *run) checkUsage(ctx context.Context) (found findings) {
	var report struct {
		Complete bool
		Usage    []struct {
			Minutes float64 `json:"participant_minutes"`
		}
	}
	today := time.Now().UTC()
	path := "/v1/projects/default/usage?from=" + r.began.UTC().Format(time.DateOnly) + "&to=" + today.Format(time.DateOnly)
	if a := r.send(ctx, r.nodes[len(r.nodes)-1], asOperator(http.MethodGet, path, nil)); !a.decode(&report) || !report.Complete {
		found.add(ruleUsage, "no complete report at %s: %v", a.node, a)
		return found
	}
	var sum time.Duration
	for _, row := range report.Usage {
		sum += time.Duration(row.Minutes * float64(time.Minute))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if sum < r.usage.reported {
		found.add(ruleUsage, "it has shrunk from %v to %v", r.usage.reported, sum)
	} else if least, most := r.usage.bounds(); sum < least || sum > most {
		found.add(ruleUsage, "the mesh has counted %v, and the clients %v to %v", sum, least, most)
	}
	r.usage.reported = max(sum, r.usage.reported)
	return found
}
