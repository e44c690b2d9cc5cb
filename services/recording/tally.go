package recording

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Tally is what a node has recorded for a project. Rules do not count, only the recordings that they start.
type Tally struct {
	Running int // recordings of this node that have not been stopped
	// Started counts the new recordings that this node has accepted since its process began. A node that goes on with one does not count it.
	Started uint64
	// Recorded is the part of the recordings' Duration that this node has recorded since then. It is up to flushInterval behind.
	Recorded time.Duration
}

// Tally returns the tallies of the projects for which this node has recorded.
func (s *Service) Tally() map[mesh.Project]Tally {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[mesh.Project]Tally, len(s.shares))
	for p, share := range s.shares {
		if share.tally != (Tally{}) {
			all[p] = share.tally
		}
	}
	s.eachRunningLocked(func(r *Recording) {
		t := all[r.project()]
		t.Running++
		all[r.project()] = t
	})
	return all
}

// Running returns the room of each recording that Tally counts as running, by its ID.
func (s *Service) Running() map[string]mesh.RoomName {
	s.mu.Lock()
	defer s.mu.Unlock()
	rooms := map[string]mesh.RoomName{}
	s.eachRunningLocked(func(r *Recording) { rooms[r.ID] = r.Request.Room })
	return rooms
}

func (s *Service) eachRunningLocked(f func(*Recording)) {
	for _, j := range s.jobs {
		if j.last.counts() {
			f(j.last)
		}
	}
	for _, r := range s.paused {
		if r.counts() {
			f(r)
		}
	}
}

// counts reports whether a recording counts for the limit of its project.
func (r *Recording) counts() bool { return r.Records() && !r.Request.Kind.rule() }

func (s *Service) countStartLocked(r *Recording) {
	if r.counts() {
		s.shareLocked(r.project()).tally.Started++
	}
}

// countUntil adds the time up to a moment that is sure to be part of the recording. While its room is empty, no moment is.
func (j *job) countUntil(at time.Time) {
	j.s.mu.Lock()
	defer j.s.mu.Unlock()
	j.countUntilLocked(at)
}

// countUntilLocked counts nothing once another node has been named, because that one counts the overlap.
func (j *job) countUntilLocked(at time.Time) {
	r := j.last
	if j.s.jobs[j.id] != j || r.State != Active {
		return
	}
	if more := min(at.Sub(j.counted), at.Sub(r.StartedAt)); more > 0 {
		j.share.tally.Recorded += more
		j.counted = at
	}
}
