package cascade

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// linkProven is how long a link has to last to reset the back-off of the next attempts.
const linkProven = 5 * time.Second

// unusedIdle replaces Config.LinkIdle for a node with which no media was exchanged. The link only watched that node, and its probes cost more than
// opening it again.
const unusedIdle = 3 * time.Second

// banTime is how long links from a peer that violated the protocol are refused.
const banTime = 5 * time.Second

// maxInbox bounds the answers that wait for a peer's goroutine. Further answers are dropped: there are not so many
// flows.
const maxInbox = 2 * wire.MaxFlowIDs

// peer is another node of the mesh. It outlives the links to that node and holds the incoming flows, the counters and
// the number of Keep calls. Its goroutine opens links and drives the incoming flows. Other goroutines change a field
// and call signal.
type peer struct {
	c     *Cascade
	id    mesh.NodeID
	wake  chan struct{} // capacity 1
	stats stats.Counters
	path  atomic.Pointer[fec.Plan] // loss on the path to the node, kept from link to link

	reception reception

	// Guarded by Cascade.mu.
	link       *link // the current link, opening or established
	keeps      int   // calls of Keep that were not released
	inFlows    map[*inFlow]struct{}
	inbox      []peerEvent   // answers for the peer's goroutine
	banned     time.Duration // links from the peer are refused until then
	retries    retryTimer    // of links
	opening    bool          // open runs
	linkStates *peerLinks    // what the peer reports about its links

	// Used by the peer's goroutine only.
	using     bool // value of the last LinkUse sent on usingLink
	usingLink *link
	idleAt    time.Duration // since when neither side needs the link; 0 while one does
	steps     []flowStep    // scratch
}

// peerEvent is the peer's answer to a flow that this node pulls.
type peerEvent struct {
	link   *link
	flow   uint32
	kind   eventKind
	reason cascadepb.RefuseReason
}

type eventKind uint8

const (
	eventAccepted eventKind = iota
	eventRefused
	eventEnded
)

// flowStep is an incoming flow with what its next step needs to know about its source.
type flowStep struct {
	inFlow    *inFlow
	path      []mesh.NodeID // this node and those the source reaches through it, to detect loops
	hops      uint32        // number of links to the farthest of them
	standby   bool          // the flow has no demand until the primary flow fails
	relayed   bool          // other nodes pull the source from here, or have a standby flow from here
	duplicate bool          // another flow carries the same packets all the time

	switchID uint64 // the switch to this flow that is in progress; 0 if none
}

func newPeer(c *Cascade, id mesh.NodeID) *peer {
	return &peer{c: c, id: id, wake: make(chan struct{}, 1), inFlows: make(map[*inFlow]struct{})}
}

func (p *peer) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// run drives the peer until nobody needs it or the cascade stops.
func (p *peer) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-p.c.ctx.Done():
			p.closeMedia()
			return
		case <-p.wake:
		case <-timer.C:
		}
		now := p.c.now()
		due, gone := p.step(now)
		if gone {
			return
		}
		if due == never {
			timer.Stop()
		} else {
			timer.Reset(max(due-now, time.Millisecond))
		}
	}
}

// step does everything that is due. It returns when to run again, and whether the peer was removed.
func (p *peer) step(now time.Duration) (due time.Duration, gone bool) {
	l, events, released, keeps := p.collect()
	p.handle(now, l, events)
	for _, f := range released {
		f.close(now)
	}
	wanted := keeps > 0
	for _, s := range p.steps {
		wanted = wanted || s.inFlow.needed() || s.relayed // a node that may pull from here must not wait for a link
	}
	due = never
	for _, s := range p.steps {
		due = min(due, s.inFlow.step(now, l, s))
	}
	if l != nil {
		return min(due, p.use(now, l, wanted)), false
	}
	p.idleAt, p.usingLink = 0, nil
	if wanted {
		return min(due, p.connect(now)), false
	}
	again, gone := p.retire(now)
	return min(due, again), gone
}

// collect reads what other goroutines left for this one, and fills p.steps. The link is nil until it is established.
func (p *peer) collect() (l *link, events []peerEvent, released []*inFlow, keeps int) {
	c := p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.link != nil && p.link.established {
		l = p.link
	}
	events, p.inbox = p.inbox, nil
	p.steps = p.steps[:0]
	for f := range p.inFlows {
		if !f.remote.usesLocked(f) {
			delete(p.inFlows, f)
			released = append(released, f)
			continue
		}
		path, hops := f.remote.reachLocked()
		r := f.remote
		p.steps = append(p.steps, flowStep{f, path, hops, r.onStandbyLocked(f), len(r.relayedTo) > 0, r.duplicatedLocked(f), r.switchLocked(f)})
	}
	return l, events, released, p.keeps
}

// handle passes answers of the peer to their flows. Answers on an earlier link are dropped.
func (p *peer) handle(now time.Duration, l *link, events []peerEvent) {
	for _, e := range events {
		if e.link != l || l == nil {
			continue
		}
		f := l.inFlow(e.flow)
		if f == nil || f.link != l || f.id != e.flow {
			continue
		}
		switch e.kind {
		case eventAccepted:
			f.accepted()
		case eventRefused:
			f.refused(now, e.reason)
		case eventEnded:
			f.ended(now)
		}
	}
}

// use tells the peer whether this side needs the link. It closes the link when neither side has needed it for
// Config.LinkIdle.
func (p *peer) use(now time.Duration, l *link, wanted bool) time.Duration {
	if p.usingLink != l || p.using != wanted {
		p.usingLink, p.using = l, wanted
		l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_LinkUse{
			LinkUse: &cascadepb.LinkUse{Wanted: wanted},
		}})
	}
	if wanted || l.peerWants.Load() {
		p.idleAt = 0
		return never
	}
	if p.idleAt == 0 {
		p.idleAt = now
	}
	idle := p.c.cfg.LinkIdle
	if in, out := &p.stats.In.Packets, &p.stats.Out.Packets; in[0].Load()+in[1].Load()+out[0].Load()+out[1].Load() == 0 {
		idle = min(idle, unusedIdle)
	}
	if end := p.idleAt + idle; now < end {
		return end
	}
	l.close(cascadepb.CloseReason_CLOSE_REASON_IDLE)
	return never
}

// connect starts to open a link if that is due.
func (p *peer) connect(now time.Duration) time.Duration {
	c := p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	at := max(p.retries.at, p.banned)
	switch {
	case p.id == c.self || p.opening || p.link != nil:
		return never
	case now < at:
		return at
	}
	p.opening = true
	c.spawnLocked(p.open)
	return never
}

// retire removes a peer that nobody needs, with its counters. A banned peer stays until the ban ends.
func (p *peer) retire(now time.Duration) (again time.Duration, gone bool) {
	c := p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case p.link != nil || p.opening || p.keeps > 0 || len(p.inFlows) > 0:
		return never, false
	case now < p.banned:
		return p.banned, false
	}
	delete(c.peers, p.id)
	return never, true
}

// push hands an event to the peer's goroutine.
func (p *peer) push(e peerEvent) {
	p.c.mu.Lock()
	if len(p.inbox) < maxInbox {
		p.inbox = append(p.inbox, e)
	}
	p.c.mu.Unlock()
	p.signal()
}

// linkEnded clears the current link and schedules the next attempt.
func (p *peer) linkEnded(l *link, now time.Duration) {
	p.c.mu.Lock()
	if p.link == l {
		p.link = nil
		p.failedLocked(now, now-l.born >= linkProven)
	}
	p.c.mu.Unlock()
	p.signal()
	p.signalStandbys()
}

// signalStandbys wakes the peers with standby flows for the sources pulled from this peer: these flows have to start or
// stop.
func (p *peer) signalStandbys() {
	p.c.mu.Lock()
	var others []*peer
	for f := range p.inFlows {
		if standby := f.remote.standby; standby != nil && f.remote.primary == f && !slices.Contains(others, standby.peer) {
			others = append(others, standby.peer)
		}
	}
	p.c.mu.Unlock()
	for _, o := range others {
		o.signal()
	}
}

// failedLocked schedules the next attempt to open a link. Cascade.mu is held.
func (p *peer) failedLocked(now time.Duration, proven bool) {
	if proven {
		p.retries.backoff.Reset()
	}
	p.retries.failed(now)
}

// closeMedia closes every source pulled from the peer when the cascade stops.
func (p *peer) closeMedia() {
	p.c.mu.Lock()
	media := slices.Collect(maps.Keys(p.inFlows))
	p.c.mu.Unlock()
	for _, f := range media {
		f.media.Close()
	}
}

// open opens a link as the side that sends Hello, and runs it. It has its own goroutine.
func (p *peer) open() {
	c := p.c
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.OpenTimeout)
	defer cancel()
	l, err := p.handshake(ctx)
	c.mu.Lock()
	p.opening = false
	if err != nil {
		p.stats.Failed.Add(1)
		p.failedLocked(c.now(), false)
	}
	c.mu.Unlock()
	p.signal()
	if err != nil {
		if c.ctx.Err() == nil {
			c.log.Debug("link not opened", "node", p.id, "err", err)
		}
		return
	}
	if l != nil {
		l.run()
	}
}
