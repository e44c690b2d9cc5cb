package layers

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Parameters of the layer budget.
const (
	numTemporals  = 4                      // temporal layers that are told apart; higher ones count as the last
	numUppers     = 3                      // likewise, spatial layers above the lowest
	headroom      = 0.97                   // share of the budget that a step up may fill
	slack         = 1.04                   // use of the budget that does not need a step down yet: rates vary
	stepTime      = 250 * time.Millisecond // between steps up
	maxStepTime   = 4 * time.Second        // the same after steps up that were undone
	takenBack     = 2 * time.Second        // a step down so soon after a step up undoes it
	keyframeTime  = 200 * time.Millisecond // the first keyframe of an encoding is as large as its media of this time …
	keyframesTime = 60 * time.Millisecond  // … and those of one step may take as much as the budget of this time
	guessRate     = 150e3                  // assumed bits per second of the smallest encoding before it is measured …
	guessTimes    = 4                      // … and how much larger the next one is
)

// Rates holds the bits per second of a flow's encodings, by temporal layer of the lowest spatial one.
type Rates [rtpstream.MaxEncodings][numTemporals]float64

// UpperRates holds the same for the spatial layers above, each with all temporal layers.
type UpperRates [rtpstream.MaxEncodings][numUppers]float64

// Flow is a flow as Planner sees it.
type Flow struct {
	ID        uint32
	Audio     bool
	Wanted    rtpstream.EncodingSet // existing encodings that the peer wants
	Layers    [rtpstream.MaxEncodings]rtpstream.Layers
	Encodings int // number of encodings that can be sent; a lower one may stand in for a wanted one
	Rates     Rates
	Uppers    UpperRates
}

// Limit is the most that is sent of a flow: all encodings below encoding, that one up to a spatial and a temporal
// layer, and none above. Limits are ordered.
type Limit struct {
	Encoding int8 // −1 means nothing
	Temporal uint8
	Spatial  uint8
}

// The lowest and the highest limit.
var (
	Nothing    = Limit{Encoding: -1}
	Everything = Limit{rtpstream.MaxEncodings, rtpstream.AllTemporal, rtpstream.AllSpatial}
)

// Less reports whether l lets less through than o.
func (l Limit) Less(o Limit) bool {
	return cmp.Or(cmp.Compare(l.Encoding, o.Encoding), cmp.Compare(l.Spatial, o.Spatial), cmp.Compare(l.Temporal, o.Temporal)) < 0
}

// rung is one limit that a flow can have, with the bits per second it takes.
type rung struct {
	limit Limit
	cost  float64
}

// maxRungs bounds the ladder of a flow.
const maxRungs = rtpstream.MaxEncodings * (numTemporals + numUppers)

// ladder returns the limits that a flow can have, in ascending order: the base layer of the smallest encoding, its
// further temporal layers, its further spatial layers (each with all temporal ones), then the next encoding, up to the
// largest one wanted. If a limit is below the demand, its encoding stands in for all larger ones. Smaller encodings
// that are wanted are sent as well.
func (f *Flow) ladder(out []rung) []rung {
	top := -1
	for e := range f.Encodings {
		if f.Wanted.Has(uint8(e)) {
			top = e
		}
	}
	if f.Short() { // the largest available encoding stands in for larger ones
		top = f.Encodings - 1
	}
	below := 0.0
	for e := 0; e <= top; e++ {
		cost, wanted := 0.0, StandIn(rtpstream.Demand{Layers: f.Layers}, uint8(e))
		for m := range uint8(numTemporals) {
			rate := f.rate(e, m)
			last := m == numTemporals-1 || m >= wanted.Temporal || !f.more(e, m)
			if cost += rate; rate > 0 || last {
				limit := Limit{Encoding: int8(e), Temporal: m}
				if last {
					limit.Temporal = rtpstream.AllTemporal
				}
				out = append(out, rung{limit, below + cost})
			}
			if last {
				break
			}
		}
		for i, rate := range f.Uppers[e] {
			if s := uint8(i) + 1; rate > 0 && s <= wanted.Spatial {
				cost += rate
				out = append(out, rung{Limit{int8(e), rtpstream.AllTemporal, s}, below + cost})
			}
		}
		if f.Wanted.Has(uint8(e)) {
			below += f.own(e)
		}
	}
	return out
}

// own returns the rate of an encoding at the layers that are wanted of it.
func (f *Flow) own(e int) (cost float64) {
	for m := range uint8(numTemporals) {
		if m <= f.Layers[e].Temporal {
			cost += f.rate(e, m)
		}
	}
	for i, rate := range f.Uppers[e] {
		if uint8(i) < f.Layers[e].Spatial {
			cost += rate
		}
	}
	return cost
}

// Short reports whether larger encodings are wanted than are available.
func (f *Flow) Short() bool { return f.Encodings > 0 && f.Wanted>>f.Encodings != 0 }

// Full returns the limit of a flow that sends everything available.
func (f *Flow) Full() Limit {
	if f.Short() && !f.Audio {
		return Limit{int8(f.Encodings - 1), rtpstream.AllTemporal, rtpstream.AllSpatial}
	}
	return Everything
}

// more reports whether an encoding has temporal layers above m.
func (f *Flow) more(e int, m uint8) bool {
	for _, r := range f.Rates[e][m+1:] {
		if r > 0 {
			return true
		}
	}
	return false
}

// whole returns the rate of all layers of an encoding, 0 if it was never measured.
func (f *Flow) whole(e int) (sum float64) {
	for _, r := range f.Rates[e] {
		sum += r
	}
	for _, r := range f.Uppers[e] {
		sum += r
	}
	return sum
}

// rate returns the rate of a temporal layer. It guesses if the encoding was never measured.
func (f *Flow) rate(e int, m uint8) float64 {
	if f.whole(e) > 0 || m > 0 {
		return f.Rates[e][m]
	}
	guess := 0.0
	for below := range e {
		if guess *= guessTimes; f.whole(below) > 0 {
			guess = f.whole(below)
		} else if guess == 0 {
			guess = guessRate
		}
	}
	if guess == 0 {
		return guessRate
	}
	return guess * guessTimes
}

// plan holds a limit for each flow, the rate they take together, and the rate that everything would take.
type plan struct {
	limits []Limit
	spent  float64
	all    float64
}

// planFlows divides a budget in bits per second. Audio always gets its rate. Then every flow gets the base layer of
// its smallest encoding, and then the flows go up one rung in turn while that fits. A budget of 0 is no limit.
func planFlows(flows []Flow, budget float64) plan {
	plan := plan{limits: make([]Limit, len(flows))}
	ladders := make([][]rung, len(flows))
	cost := make([]float64, len(flows))
	for i := range flows {
		f := &flows[i]
		if f.Audio {
			plan.limits[i] = Everything
			if f.Wanted != 0 {
				plan.spent += f.rate(0, 0)
				plan.all += f.rate(0, 0)
			}
			continue
		}
		ladders[i] = f.ladder(nil)
		plan.limits[i] = Nothing
		if n := len(ladders[i]); n == 0 {
			plan.limits[i] = Everything
		} else {
			plan.all += ladders[i][n-1].cost
		}
	}
	for rung := range maxRungs {
		for i, ladder := range ladders {
			if rung >= len(ladder) || rung > 0 && plan.limits[i] != ladder[rung-1].limit {
				continue
			}
			more := ladder[rung].cost - cost[i]
			if budget != 0 && plan.spent+more > budget {
				continue
			}
			plan.spent, cost[i], plan.limits[i] = plan.spent+more, ladder[rung].cost, ladder[rung].limit
		}
	}
	for i, ladder := range ladders {
		if n := len(ladder); n > 0 && plan.limits[i] == ladder[n-1].limit {
			plan.limits[i] = flows[i].Full()
		}
	}
	return plan
}

// Planner turns plans into limits. It goes down at once. It goes up one rung at a time, and only if there is room.
// It has no lock and no clock.
type Planner struct {
	limits map[uint32]Limit // by flow
	upAt   time.Duration    // latest change
	downAt time.Duration    // latest step down
	gap    time.Duration    // between steps up
	All    float64          // rate that everything would take, by the latest plan
	Next   float64          // rate after the smallest step up
	Held   int              // number of flows that are not sent in full
}

// Step takes the current flows and budget, 0 for no limit, and returns a limit for each flow.
func (p *Planner) Step(flows []Flow, budget float64, now time.Duration) []Limit {
	plan := planFlows(flows, budget)
	limits := make([]Limit, len(flows))
	spent := 0.0
	for i := range flows {
		limit, known := p.limits[flows[i].ID]
		if !known || budget == 0 {
			limit = plan.limits[i]
		}
		if full := flows[i].Full(); full.Less(limit) { // fewer encodings are available than before
			limit = full
		}
		limits[i] = limit
		spent += flows[i].Cost(limit)
	}
	switch {
	case budget == 0:
		p.gap = 0
	case spent > slack*budget:
		for i := range flows {
			if plan.limits[i].Less(limits[i]) {
				limits[i] = plan.limits[i]
			}
		}
		if now-p.upAt < takenBack && p.upAt != 0 {
			p.gap = min(max(2*p.gap, 2*stepTime), maxStepTime)
		}
		p.upAt, p.downAt = now, now
	case now-p.upAt >= max(p.gap, stepTime), now-p.upAt >= stepTime && plan.all < headroom*budget:
		if p.raise(flows, limits, headroom*budget-spent, keyframesTime.Seconds()*budget) {
			if p.upAt = now; now-p.downAt > takenBack {
				p.gap /= 2
			}
		} else if now-p.upAt > 2*maxStepTime {
			p.gap = 0
		}
	}
	p.All, p.Held, p.Next, spent = plan.all, 0, math.Inf(1), 0
	p.limits = make(map[uint32]Limit, len(flows))
	for i := range flows {
		f := &flows[i]
		p.limits[f.ID] = limits[i]
		spent += f.Cost(limits[i])
		if limits[i].Less(f.Full()) {
			p.Held++
			p.Next = min(p.Next, f.Cost(f.above(limits[i]))-f.Cost(limits[i]))
		}
	}
	p.Next += spent
	return limits
}

// raise lets flows go up one rung, the lowest first, while there is room for the rate and for the keyframes (bits) with
// which larger encodings start. All keyframes at once would fill the queue. No flow goes more than one rung beyond a
// flow that found no room.
func (p *Planner) raise(flows []Flow, limits []Limit, room, keyframes float64) (rose bool) {
	first, refused := true, Everything
	order := make([]int, len(flows))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		if limits[a] == limits[b] {
			return 0
		} else if limits[a].Less(limits[b]) {
			return -1
		}
		return 1
	})
	for _, i := range order {
		if !limits[i].Less(flows[i].Full()) {
			continue
		}
		next, keyframe := flows[i].above(limits[i]), 0.0
		if begins := min(next.Encoding, rtpstream.MaxEncodings-1); begins > limits[i].Encoding {
			keyframe = keyframeTime.Seconds() * flows[i].whole(int(begins))
		}
		more := flows[i].Cost(next) - flows[i].Cost(limits[i])
		switch {
		case refused.Less(next): // it is ahead of one that found no room
		case more > room:
			if above := flows[i].above(next); above.Less(refused) {
				refused = above
			}
		case keyframe > keyframes && !first: // the next step has room for it
			room -= more
		default:
			limits[i], rose = next, true
			room, keyframes = room-more, keyframes-keyframe
			first = first && keyframe == 0
		}
	}
	return rose
}

// Cost returns the rate of a flow at a limit.
func (f *Flow) Cost(l Limit) (cost float64) {
	if f.Audio {
		if f.Wanted != 0 {
			cost = f.rate(0, 0)
		}
		return cost
	}
	var buf [maxRungs]rung
	for _, r := range f.ladder(buf[:0]) {
		if l.Less(r.limit) {
			break
		}
		cost = r.cost
	}
	return cost
}

// above returns the next limit above l.
func (f *Flow) above(l Limit) Limit {
	var buf [maxRungs]rung
	ladder := f.ladder(buf[:0])
	for i, r := range ladder {
		if l.Less(r.limit) && i < len(ladder)-1 {
			return r.limit
		}
	}
	return f.Full()
}

// StandIn returns the layers wanted of an encoding that also stands in for the larger ones.
func StandIn(d rtpstream.Demand, encoding uint8) (l rtpstream.Layers) {
	for _, above := range d.Layers[encoding:] {
		l = l.Union(above)
	}
	return l
}
