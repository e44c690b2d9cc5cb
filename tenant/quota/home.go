package quota

import (
	"context"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	// forgetAfter is the silence after which a node's places are free. Until then the clients of a failed node find theirs on any other.
	forgetAfter = 4 * time.Second
	// gatherFor is the time within which all nodes have found a new home.
	gatherFor = 3 * time.Second
)

// home has the books of the projects whose nodes report to this one.
type home struct {
	mu    sync.Mutex
	books map[mesh.Project]*book // guarded by mu
}

// book is what the nodes have reported of one project.
type book struct {
	limits         project.Limits
	version        uint64
	began, heardAt time.Time

	nodes    map[mesh.NodeID]*entry
	places   places // Their holders are nodes.
	former   counts // totals of the former home, plus the places granted since; valid for gatherFor
	requests bucket
	governor governor
}

// entry is what one node has reported.
type entry struct {
	number  uint64
	heardAt time.Time
	keys    map[key]bool
	demand  float64
	traffic traffic
}

func (h *home) answer(_ context.Context, node mesh.NodeID, r *report) (*answer, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	b := h.books[r.Project]
	if b == nil {
		b = &book{limits: r.Limits, began: now, heardAt: now, nodes: map[mesh.NodeID]*entry{}, places: newPlaces()}
		h.books[r.Project] = b
	}
	return b.take(node, r, now), nil
}

// tick forgets silent nodes and unused books, and sets the ceilings.
func (h *home) tick(now time.Time, isHome func(mesh.Project) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, b := range h.books {
		var sum traffic
		for node, e := range b.nodes {
			if now.Sub(e.heardAt) < forgetAfter {
				sum.add(&e.traffic)
				continue
			}
			b.dropAll(e)
			delete(b.nodes, node)
		}
		if b.limits.Mbit > 0 {
			b.governor.step(b.limits.Mbit*1e6, &sum, now)
		}
		if len(b.nodes) == 0 && (now.Sub(b.heardAt) > rememberFor || !isHome(id)) {
			delete(h.books, id)
		}
	}
}

// take enters a report, and answers it.
func (b *book) take(node mesh.NodeID, r *report, now time.Time) *answer {
	e, known := b.nodes[node]
	if !known {
		e = &entry{keys: map[key]bool{}}
	}
	if r.Number <= e.number || r.After != 0 && r.After != e.number {
		return &answer{Lacking: true}
	}
	b.nodes[node], b.heardAt = e, now
	e.number, e.heardAt, e.demand, e.traffic = r.Number, now, r.Demand, r.Traffic
	if r.Version >= b.version {
		if r.Limits.Mbit > b.limits.Mbit || r.Limits.Mbit == 0 {
			b.governor = governor{}
		}
		b.limits, b.version = r.Limits, r.Version
	}
	if now.Sub(b.began) >= gatherFor {
		b.former = counts{}
	} else if !known {
		b.inherit(r, now)
	}
	if r.After == 0 {
		b.dropAll(e)
	}
	for _, k := range r.Drop {
		b.drop(e, k)
	}
	for _, k := range r.Add {
		b.add(e, k)
	}
	a := &answer{Ceiling: b.governor.ceiling}
	for _, x := range r.Asks {
		a.Verdicts = append(a.Verdicts, b.judge(e, x))
	}
	a.Totals = b.taken()
	if rate := float64(b.limits.Requests); rate > 0 {
		demand := 0.0
		for _, other := range b.nodes {
			demand += other.demand
		}
		b.requests.refill(rate, now)
		b.requests.spent += float64(r.Served)
		a.Spent, a.Share = b.requests.spent, shareOf(e.demand, demand, rate)
	}
	return a
}

// inherit takes what the former home has told a node.
func (b *book) inherit(r *report, now time.Time) {
	for kind, total := range r.Totals {
		b.former[kind] = max(b.former[kind], total)
	}
	if b.governor.ceiling == 0 && r.Ceiling > 0 {
		b.governor = governor{ceiling: r.Ceiling, loweredAt: now}
	}
}

// taken returns the places that count against the limits.
func (b *book) taken() (taken counts) {
	for kind := range taken {
		taken[kind] = max(b.places.counts[kind], b.former[kind])
	}
	return taken
}

func (b *book) judge(e *entry, x ask) verdict {
	if full := b.places.lacks(x.Keys, b.taken(), b.limits); full != 0 {
		return verdict{Full: full, Guess: b.former[full] > b.places.counts[full]}
	}
	for _, k := range x.Keys {
		if x.Take && b.add(e, k) && b.former[k.kind()] > 0 {
			b.former[k.kind()]++
		}
	}
	return verdict{}
}

// add enters a place of a node, and reports whether no other node has it.
func (b *book) add(e *entry, k key) bool {
	if e.keys[k] {
		return false
	}
	e.keys[k] = true
	return b.places.add(k)
}

func (b *book) drop(e *entry, k key) {
	if e.keys[k] {
		delete(e.keys, k)
		b.places.remove(k)
	}
}

func (b *book) dropAll(e *entry) {
	for k := range e.keys {
		b.drop(e, k)
	}
}
