package quota

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file limits the bit rate. The home chooses one ceiling for what each subscriber gets, so those who get most lose first. It calculates the
// ceiling from what the subscribers want, and does not search for it: video comes in steps, and a search would go up and down one of them for ever.

const (
	// measureOver is the time of which a bit rate is the mean. A keyframe hardly shows in it.
	measureOver = 3 * reportInterval
	// showsAfter is the time after which the reported rates are those of a new ceiling.
	showsAfter = measureOver + 3*reportInterval
	// noCeiling has a subscriber's rates measured, and holds nothing back.
	noCeiling = 1e12

	aim = 0.95 // A ceiling is chosen for this part of the limit.
	// leastOutgoing is the least part of a further bit that goes to subscribers. The rest comes from publishers, who send a better encoding as soon as
	// somebody gets it, beside the smaller ones.
	leastOutgoing = 0.4
	// stepUpRoom is the ceiling, relative to a subscriber's wish, at which its allocator has the margin for the last step.
	stepUpRoom = 1.25

	// A ceiling rises a quarter of the patience after it fell, by what is safe, and after the whole patience by all that is spare. The patience
	// doubles if the ceiling has to fall within relapseWithin of a rise.
	minPatience   = 4 * showsAfter
	maxPatience   = 16 * minPatience
	relapseWithin = 3 * showsAfter
)

// Bytes counts media from clients and to them.
type Bytes struct{ In, Out uint64 }

// traffic is the media of a project on one node, or on all.
type traffic struct {
	In, Out float64
	Used    float64       `json:",omitempty"` // Subscribers are given this much, without retransmissions and padding.
	Most    float64       `json:",omitempty"` // largest wish of a subscriber
	Wishes  map[int]group `json:",omitempty"` // grouped by their number of binary digits
}

// group is subscribers that want about the same.
type group struct{ Count, Wish float64 }

func (t *traffic) add(o *traffic) {
	t.In, t.Out, t.Used, t.Most = t.In+o.In, t.Out+o.Out, t.Used+o.Used, max(t.Most, o.Most)
	for size, g := range o.Wishes {
		t.addGroup(size, g)
	}
}

func (t *traffic) addSubscriber(used, wish int64) {
	if wish > 0 {
		t.Used, t.Most = t.Used+float64(used), max(t.Most, float64(wish))
		t.addGroup(bits.Len64(uint64(wish)), group{1, float64(wish)})
	}
}

func (t *traffic) addGroup(size int, g group) {
	if t.Wishes == nil {
		t.Wishes = map[int]group{}
	}
	t.Wishes[size] = group{t.Wishes[size].Count + g.Count, t.Wishes[size].Wish + g.Wish}
}

// ceilingFor returns the ceiling under which the subscribers together get at most so much more than now. There must be a subscriber.
func (t *traffic) ceilingFor(more float64) float64 {
	budget, all := min(t.Used, t.Out)+more, 0.0
	for _, g := range t.Wishes {
		all += g.Count
	}
	left := all
	for _, size := range slices.Sorted(maps.Keys(t.Wishes)) {
		g := t.Wishes[size]
		if g.Wish/g.Count > budget/left {
			return max(1, budget/left)
		}
		budget, left = budget-g.Wish, left-g.Count
	}
	return stepUpRoom*t.Most + budget/all
}

// governor chooses the ceiling of a project.
type governor struct {
	ceiling             float64 // 0: none
	patience            time.Duration
	loweredAt, raisedAt time.Time
}

func (g *governor) step(limit float64, t *traffic, now time.Time) {
	total, calm := t.In+t.Out, now.Sub(g.loweredAt)
	spare := aim*limit - total
	g.patience = max(g.patience, minPatience)
	switch {
	case len(t.Wishes) == 0 || calm < showsAfter:
	case total > limit:
		ceiling := t.ceilingFor(spare)
		if g.ceiling > 0 && ceiling >= g.ceiling {
			return
		}
		if calm > 2*maxPatience {
			g.patience = minPatience
		} else if now.Sub(g.raisedAt) < relapseWithin {
			g.patience = min(2*g.patience, maxPatience)
		}
		g.ceiling, g.loweredAt, g.raisedAt = ceiling, now, time.Time{}
	case g.ceiling > 0 && spare > 0 && calm >= g.patience/4:
		if calm < g.patience {
			spare *= max(leastOutgoing, t.Out/max(total, 1))
		}
		if ceiling := t.ceilingFor(spare); ceiling > 1.1*g.ceiling {
			g.ceiling, g.raisedAt = ceiling, now
		}
	}
}

// meter has the latest readings of Deps.Bytes, oldest first.
type meter struct {
	readings []reading
	askedAt  time.Time // An operator has last asked for a bit rate then.
}

type reading struct {
	at    time.Time
	bytes map[mesh.Project]Bytes
}

// rates returns a project's bit rates between the first and the last of some readings.
func rates(readings []reading, id mesh.Project) (t traffic) {
	if len(readings) < 2 {
		return t
	}
	first, last := readings[0], readings[len(readings)-1]
	if from, to, seconds := first.bytes[id], last.bytes[id], last.at.Sub(first.at).Seconds(); to.In >= from.In && to.Out >= from.Out && seconds > 0 {
		t.In, t.Out = 8*float64(to.In-from.In)/seconds, 8*float64(to.Out-from.Out)/seconds
	}
	return t
}

// measure notes the traffic of the projects with a limit of the bit rate, and gives their subscribers the ceilings. limited says whether there is one.
func (q *Quota) measure(limited bool, now time.Time) {
	q.mu.Lock()
	readings, watched := q.meter.readings, now.Sub(q.meter.askedAt) < watchFor
	ceilings, found := map[mesh.Project]int64{}, map[mesh.Project]*traffic{}
	for id, a := range q.accounts {
		if a.limits.Mbit > 0 {
			ceilings[id], found[id] = noCeiling, new(traffic)
			if a.ceiling > 0 && now.Sub(a.answeredAt) < rememberFor {
				ceilings[id] = int64(min(a.ceiling, noCeiling))
			}
		}
	}
	q.mu.Unlock()
	if limited || watched {
		readings = append(slices.Clone(readings[max(0, len(readings)-int(measureOver/reportInterval)):]), reading{now, q.deps.Bytes()})
	} else {
		readings = nil
	}
	if limited || q.capping {
		q.deps.Subscribers(func(id mesh.Project, used, wish int64) int64 {
			if t := found[id]; t != nil {
				t.addSubscriber(used, wish)
			}
			return ceilings[id]
		})
		q.capping = len(ceilings) > 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.meter.readings = readings
	for id, t := range found {
		if a := q.accounts[id]; a != nil && a.limits.Mbit > 0 {
			a.traffic = rates(readings, id)
			a.traffic.add(t)
		}
	}
}
