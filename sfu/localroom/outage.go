package localroom

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu"
)

// This file finds the outages of clients: their own silences, and the time that they need to come from a node that has failed.

const (
	// A client answers a check of ICE every two seconds. These are the silences from which one with media, and one without, has an outage.
	outageWithMedia    = 3 * time.Second
	outageWithoutMedia = 7 * time.Second

	// addressDelay is how long after a silence ICE may take to choose the client's new address.
	addressDelay = 2 * time.Second
	// lossDelay is how long after an outage its lost packets are counted.
	lossDelay = time.Second
	// failureMemory is how long after its node has failed a client counts as coming from there.
	failureMemory = time.Minute
	// orphanedFor is longer than a room keeps the participants of a node that has restarted.
	orphanedFor = 10 * time.Second
	// mergeTime is longer than the two sides of a room need to merge after a partition.
	mergeTime = 15 * time.Second
	// clockSkew is allowed between the clocks of two nodes.
	clockSkew = 2 * time.Second
)

// outages is what a session has made of its client's silences.
type outages struct {
	judged    time.Time     // The silences that ended by then have been judged.
	movedAt   time.Time     // The client's address last changed then.
	stalledAt time.Time     // The latest stall of its downlink ended then.
	latest    session.Event // latest outage
	lost      failure       // latest failure noted
	cuts      []cut         // failures that may turn out to be partitions
}

// cut is the failure of a node that may have kept its clients, whose media this session then lacked.
type cut struct {
	failure
	totals session.Totals // of the leg when the node was lost
	goneAt time.Time      // the node was last found gone then
	noted  bool           // the timeline says how long the node was unreachable
	// elsewhere has the sources that came from other nodes when the node returned. Their senders may move back to it, but were not missing.
	elsewhere map[mesh.SourceID]bool
}

// findOutages notes the outages that are over, and writes the samples that no outage can overlap any more. With last the leg ends.
func (s *Session) findOutages(now time.Time, last bool) {
	t := &s.timeline
	if t.former != "" {
		s.followFormerNode(now, last)
	}
	s.followCuts(now, last)
	if t.connectedAt.IsZero() || s.endpoint == nil {
		return
	}
	h := s.endpoint.Hearing()
	if h.MovedAt.After(t.outages.movedAt) {
		t.outages.movedAt = h.MovedAt
		s.note(session.Event{At: h.MovedAt, Kind: session.NetworkChanged})
	}
	if from, to := s.endpoint.LatestStall(); to.After(t.outages.stalledAt) {
		t.outages.stalledAt = to
		s.noteStall(from, to, "downlink")
	}
	clearUntil := now
	for i := range len(h.Past) + 1 {
		silence, present := h.Present, i == len(h.Past)
		if !present {
			silence = h.Past[i]
		}
		switch {
		case silence.Lasted < sfu.MinSilence || !silence.To.After(t.outages.judged):
		case present && s.endpoint.HandedOver(): // The client is heard by another node.
		case last || !present && now.Sub(silence.To) >= addressDelay:
			t.outages.judged = silence.To
			s.judge(silence)
		case silence.From.Before(clearUntil):
			clearUntil = silence.From
		}
	}
	s.writeSamples(clearUntil)
}

// judge notes a silence if it was an outage.
func (s *Session) judge(silence sfu.Silence) {
	t := &s.timeline
	since := slices.MaxFunc([]time.Time{silence.From, t.connectedAt, t.began}, time.Time.Compare)
	lasted := silence.Lasted - since.Sub(silence.From)
	switch movedAt := t.outages.movedAt; {
	case lasted < sfu.MinSilence:
	case movedAt.After(since) && movedAt.Sub(silence.To) <= addressDelay:
		s.noteOutage(since, silence.To, session.NetworkChanged)
	case lasted >= outageWithoutMedia, lasted >= outageWithMedia && s.hasMedia():
		s.noteOutage(since, silence.To, "")
	case slices.ContainsFunc(s.record.Sources, func(source mesh.Source) bool { return source.Type == mesh.SourceMicrophone && !source.Muted }):
		s.noteStall(since, silence.To, "uplink")
	}
}

func (s *Session) noteStall(from, to time.Time, direction string) {
	s.note(session.Event{At: from, Kind: session.Stall, Detail: direction, LastedMs: milliseconds(to.Sub(from))})
}

// hasMedia reports whether the client sends or receives a source that is not muted.
func (s *Session) hasMedia() bool {
	for id := range s.media {
		if source, ok := s.room.state.Source(id); ok && !source.Muted {
			return true
		}
	}
	return slices.ContainsFunc(s.record.Sources, func(source mesh.Source) bool { return !source.Muted })
}

func (s *Session) noteOutage(from, to time.Time, cause session.EventKind) {
	t := &s.timeline
	e := session.Event{At: from, Kind: session.Outage, Detail: string(cause), LastedMs: int(to.Sub(from).Milliseconds())}
	if t.outages.latest.End().Before(to) {
		t.outages.latest = e
	}
	s.note(e)
	t.held = slices.DeleteFunc(t.held, t.outages.overlaps)
}

// overlaps reports whether a sample is spoilt by the latest outage.
func (o *outages) overlaps(sample session.Sample) bool {
	return sample.At.After(o.latest.At) && sample.From().Before(o.latest.End().Add(lossDelay))
}

// findPredecessor looks for the client's earlier connection before it joins.
func (s *Session) findPredecessor() {
	t, r := &s.timeline, s.room
	namesake, _ := r.state.ByIdentity(s.record.Identity)
	if old := r.sessions[namesake.ID]; old != nil && s.req.Claims.Participant == namesake.ID && old.req.RemoteAddr != s.req.RemoteAddr {
		old.timeline.outages.movedAt = time.Now()
		old.noteNow(session.NetworkChanged, "")
	}
	if t.former == "" && namesake.Node != "" {
		s.comesFrom(&namesake)
	} else if t.former == "" {
		t.former = cmp.Or(s.req.Claims.Node, r.rooms.departures.lostAt(r.name, s.record.Identity))
	}
}

// comesFrom takes the former node from the client's record in the room, which proves that the node has worked recently.
func (s *Session) comesFrom(record *mesh.Participant) {
	t, c := &s.timeline, s.room.rooms.deps.Cluster
	t.former, t.formerUp = record.Node, record.JoinedAt.Add(-clockSkew)
	if recently := time.Now().Add(-orphanedFor); c != nil && !c.Gone(record.Node) && recently.After(t.formerUp) {
		t.formerUp = recently
	}
}

// followFormerNode notes the outage of a client whose former node has failed. The client may be here before that is known.
func (s *Session) followFormerNode(now time.Time, last bool) {
	t := &s.timeline
	back := t.connectedAt
	if back.IsZero() {
		if back = now; !last {
			return
		}
	}
	heardAt, failed := s.room.rooms.failures.lastHeard(t.former)
	switch {
	case failed && heardAt.After(t.formerUp) && heardAt.Before(back) && t.began.Sub(heardAt) < failureMemory:
		s.noteLostNode(t.former, heardAt)
		s.noteOutage(heardAt, back, session.NodeLost)
		t.former = ""
	case now.Sub(back) > failureMemory:
		t.former = ""
	}
}

func (s *Session) noteLostNode(node mesh.NodeID, heardAt time.Time) {
	if t := &s.timeline; t.open() && t.outages.lost != (failure{node, heardAt}) {
		t.outages.lost = failure{node, heardAt}
		s.note(session.Event{At: heardAt, Kind: session.NodeLost, Detail: string(node)})
		if !slices.ContainsFunc(t.outages.cuts, func(c cut) bool { return c.node == node && !c.noted }) {
			t.outages.cuts = append(t.outages.cuts, cut{failure: t.outages.lost, totals: t.log.Totals()})
		}
	}
}

// followCuts notes how long nodes were unreachable, which samples do not show because a room drops the participants of a lost node. It counts
// that time as bad once the session receives somebody again who was on the other side throughout.
func (s *Session) followCuts(now time.Time, last bool) {
	t := &s.timeline
	kept := t.outages.cuts[:0]
	for _, c := range t.outages.cuts {
		gone := s.room.rooms.deps.Cluster.Gone(c.node)
		if !c.noted && (last || !gone) {
			c.noted = true
			s.note(session.Event{At: c.heardAt, Kind: session.NodeUnreachable, Detail: string(c.node), LastedMs: milliseconds(now.Sub(c.heardAt))})
		}
		switch {
		case gone:
			c.goneAt, c.elsewhere = now, nil
		case now.Sub(c.goneAt) > mergeTime:
			continue
		case s.receivesAgain(&c):
			t.log.BadSince(c.totals, now)
			continue
		}
		kept = append(kept, c)
	}
	t.outages.cuts = kept
}

// receivesAgain reports whether the session has an unmuted source of a participant who has been on the node since before the cut.
func (s *Session) receivesAgain(c *cut) bool {
	if c.elsewhere == nil {
		c.elsewhere = map[mesh.SourceID]bool{}
	}
	for id := range s.media {
		switch p, source, ok := s.room.state.Publisher(id); {
		case !ok:
		case p.Node != c.node:
			c.elsewhere[id] = true
		case !source.Muted && !c.elsewhere[id] && p.JoinedAt.Before(c.heardAt):
			return true
		}
	}
	return false
}

// NodeFailed notes the failure of another node in the sessions of the rooms that had participants there, and in those that come from it. It does not block.
func (g *Registry) NodeFailed(node mesh.NodeID, heardAt time.Time) {
	g.failures.add(node, heardAt)
	for _, r := range g.All() {
		r.post(func() {
			if r.nodes.had(node, heardAt) {
				for _, s := range r.sessions {
					s.noteLostNode(node, heardAt)
				}
			}
		})
	}
}

// NodeReturned says that a node has only been cut off or suspended, so that clients which come from it from now on have had no outage.
func (g *Registry) NodeReturned(node mesh.NodeID) {
	g.failures.mu.Lock()
	defer g.failures.mu.Unlock()
	g.failures.list = slices.DeleteFunc(g.failures.list, func(o failure) bool { return o.node == node })
}

// failure is that of a node, which was last heard at a time.
type failure struct {
	node    mesh.NodeID
	heardAt time.Time
}

// failures has the nodes that have failed recently. It is safe for concurrent use; the zero value is empty.
type failures struct {
	mu   sync.Mutex
	list []failure // guarded by mu; each node once
}

func (f *failures) add(node mesh.NodeID, heardAt time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = slices.DeleteFunc(f.list, func(o failure) bool { return o.node == node || heardAt.Sub(o.heardAt) > 2*failureMemory })
	f.list = append(f.list, failure{node, heardAt})
}

func (f *failures) lastHeard(node mesh.NodeID) (at time.Time, failed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.IndexFunc(f.list, func(o failure) bool { return o.node == node }); i >= 0 {
		return f.list[i].heardAt, true
	}
	return at, false
}

// nodeHistory has the other nodes with participants in a room, and those that have had some recently.
type nodeHistory struct {
	present []mesh.NodeID // sorted
	until   map[mesh.NodeID]time.Time
}

func (h *nodeHistory) update(present []mesh.NodeID) {
	for _, node := range h.present {
		if _, stays := slices.BinarySearch(present, node); stays {
			continue
		}
		if h.until == nil {
			h.until = map[mesh.NodeID]time.Time{}
		}
		maps.DeleteFunc(h.until, func(_ mesh.NodeID, at time.Time) bool { return time.Since(at) > failureMemory })
		h.until[node] = time.Now()
	}
	h.present = present
}

// had reports whether a node has had participants since a moment.
func (h *nodeHistory) had(node mesh.NodeID, since time.Time) bool {
	return slices.Contains(h.present, node) || h.until[node].After(since)
}
