package quota

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// watchFor is how long a node goes on measuring bit rates after it was asked for one.
const watchFor = time.Minute

// Totals is what a project has on all nodes.
type Totals struct {
	Participants, Rooms, Recordings int
	Mbit                            float64 // a second
}

// holdings is what a project has on one node.
type holdings struct {
	Keys []key `json:",omitempty"`
	Bits float64
}

// Now asks all nodes what a project has, whether it has limits or not, and names those that it lacks. It takes a
// second if nobody has asked lately, because the nodes then have to measure the bit rate.
func (q *Quota) Now(ctx context.Context, id mesh.Project) (Totals, []mesh.Missing) {
	all, bits := newPlaces(), 0.0
	answered, missing := q.census.Gather(ctx, &id)
	for _, r := range answered {
		bits += r.Answer.Bits
		for _, k := range r.Answer.Keys {
			all.add(k)
		}
	}
	return Totals{all.counts[Participant], all.counts[Room], all.counts[Recording], bits / 1e6}, missing
}

func (q *Quota) answerCensus(ctx context.Context, _ mesh.NodeID, id *mesh.Project) (*holdings, error) {
	if q.deps.Projects.Current().Of(*id).State.Gone() { // There is nothing to measure.
		return new(holdings), nil
	}
	q.mu.Lock()
	readings := q.meter.readings
	q.meter.askedAt = time.Now()
	q.mu.Unlock()
	if len(readings) < 2 {
		readings = []reading{{time.Now(), q.deps.Bytes()}}
		wait.For(ctx, reportInterval)
		readings = append(readings, reading{time.Now(), q.deps.Bytes()})
	}
	t := rates(readings, *id)
	h := &holdings{Bits: t.In + t.Out}
	q.followRecordings()
	q.mu.Lock()
	defer q.mu.Unlock()
	if a := q.accounts[*id]; a != nil {
		for k := range a.held.holders {
			h.Keys = append(h.Keys, k)
		}
	}
	return h, nil
}
