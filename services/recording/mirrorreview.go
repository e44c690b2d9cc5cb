package recording

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps each ended recording on two nodes. A recording's node and its mirror compare what they have after
// either has come or gone, and every ten minutes. If that differs, they ask all live nodes:
//
//	some node has its tombstone        │ each deletes its files
//	the mirror is lost or behind       │ the recording's node sends it, to another node after five minutes
//	the recording's node has lost it   │ the mirror adopts it, after five minutes if that node is gone
//	two nodes list it                  │ the earlier edition becomes the mirror of the later
//	the mirror is of a running leg     │ it stays until the recording has a whole one, or nobody knows that

const (
	mirrorInterval = 30 * time.Second
	idsAtOnce      = 2000
)

// check is what the reviews have found of a recording.
type check struct {
	vetted   bool        // This process has had a chance to learn of its deletion.
	settled  bool        // Nothing is to be done.
	partner  mesh.NodeID // has the same files, if settled; "" if no node has any
	followed bool        // This process has written the growing files. Those of another may have lost their ends.
	measured bool
	bytes    int64
}

func (c *check) size() int64 { return cmp.Or(c, new(check)).bytes }

// edition orders the states that the files of an ended recording go through.
type edition struct {
	Leg      int
	Node     mesh.NodeID
	Revision int `json:",omitempty"`
}

func (r *Recording) edition() edition { return edition{r.Leg, r.Node, r.Revision} }

func (e edition) after(o edition) bool {
	return cmp.Or(cmp.Compare(e.Leg, o.Leg), cmp.Compare(e.Node, o.Node), cmp.Compare(e.Revision, o.Revision)) > 0
}

// holding is what a node has of a recording.
type holding struct {
	Deleted bool      `json:",omitempty"`
	Edition edition   `json:",omitzero"`
	EndedAt time.Time `json:",omitzero"`  // differs if two nodes have each ended the recording in their own way
	LastLeg int       `json:",omitempty"` // that the node knows of
	Files   bool      `json:",omitempty"`
	Own     bool      `json:",omitempty"`
	Wanted  bool      `json:",omitempty"` // It is its own, and the node that asks is among its mirrors.
	Safe    bool      `json:",omitempty"` // It is its own, and has a whole mirror.
	Open    bool      `json:",omitempty"` // It is its own, and has not ended.
	Awaits  bool      `json:",omitempty"` // It lacks a leg that the node that asks may have.
}

type (
	holdingsRequest struct{ IDs []string }
	holdings        map[string]holding      // by ID
	survey          map[mesh.NodeID]holding // of one recording
)

func (s *Service) answerHoldings(ctx context.Context, peer mesh.NodeID, q *holdingsRequest) (*holdings, error) {
	all := holdings{}
	for _, id := range q.IDs {
		s.mu.Lock()
		known := s.records.Get(id)
		stored, own := s.ended[id], s.ended[id] != nil
		if h := s.mirror.held[id]; h != nil && h.Ended() && s.ownLocked(id) == nil {
			stored = h
		}
		r, open := cmp.Or(stored, s.ownLocked(id), known), !own && s.ownLocked(id) != nil
		safe := own && !s.lacksMirrorLocked(r)
		s.mu.Unlock()
		if r != nil {
			known = cmp.Or(known, r)
			all[id] = holding{
				Deleted: known.deleted(), Edition: r.edition(), EndedAt: r.EndedAt, LastLeg: max(r.Leg, known.Leg),
				Files: stored != nil && s.hasFiles(ctx, r), Own: own, Safe: safe,
				Wanted: own && slices.Contains(r.Mirrors, peer), Open: open, Awaits: r.awaits(peer),
			}
		}
	}
	return &all, ctx.Err()
}

// survey asks some nodes about some recordings. It reports whether all have answered.
func (s *Service) survey(ctx context.Context, nodes []mesh.NodeID, ids []string, into map[string]survey) (whole bool) {
	whole = true
	for some := range slices.Chunk(ids, idsAtOnce) {
		for _, result := range s.methods.holdings.CallAll(ctx, nodes, &holdingsRequest{some}) {
			if result.Err != nil {
				whole = false
				continue
			}
			for id, h := range *result.Answer {
				if into[id] == nil {
					into[id] = survey{}
				}
				into[id][result.Node] = h
			}
		}
	}
	return whole
}

func (s *Service) nodeChanged(change cluster.Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mirror.changed[change.Node] = true
	wait.Wake(s.mirror.wake)
}

// reviewMirrors runs until ctx ends.
func (s *Service) reviewMirrors(ctx context.Context) {
	goneSince, reviewedAll := map[mesh.NodeID]time.Time{}, time.Now()
	awaited := func(node mesh.NodeID) bool {
		if !s.away(node) || s.leavesForGood() {
			return false
		}
		if goneSince[node].IsZero() {
			goneSince[node] = time.Now()
		}
		return time.Since(goneSince[node]) < giveUpAfter
	}
	select {
	case <-s.spool.Resumed():
	case <-ctx.Done():
	}
	for ; ctx.Err() == nil; wait.ForWake(ctx, mirrorInterval, s.mirror.wake) {
		all := time.Since(reviewedAll) >= expireInterval
		if all {
			reviewedAll = time.Now()
		}
		due, changed := s.dueForReview(all)
		maps.DeleteFunc(goneSince, func(node mesh.NodeID, _ time.Time) bool { return changed[node] })
		due = s.compareWithPartners(ctx, due)
		errands, again := s.decide(ctx, due, awaited)
		slices.SortFunc(errands, func(a, b errand) int { return a.r.EndedAt.Compare(b.r.EndedAt) })
		s.mu.Lock()
		s.mirror.due = errands
		clear(s.mirror.refusals)
		s.mu.Unlock()
		wait.Wake(s.mirror.work)
		s.measure(ctx, due)
		if wait.For(ctx, watchInterval); again && wait.For(ctx, time.Second) {
			wait.Wake(s.mirror.wake)
		}
	}
}

// subject is a recording under review.
type subject struct {
	*Recording
	own, vetted bool
	partner     mesh.NodeID // the latest one, if known
}

// expected returns the nodes whose return would settle the recording.
func (r subject) expected() []mesh.NodeID {
	if r.own && r.partner != "" {
		return []mesh.NodeID{r.partner}
	}
	return r.partners()
}

func (r subject) partners() []mesh.NodeID {
	if r.own {
		return r.Mirrors
	}
	return []mesh.NodeID{r.Node}
}

func (s *Service) dueForReview(all bool) (due []subject, changed map[mesh.NodeID]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed, s.mirror.changed = s.mirror.changed, map[mesh.NodeID]bool{}
	add := func(r subject) {
		c := s.checkLocked(r.ID)
		if slices.ContainsFunc(r.partners(), func(node mesh.NodeID) bool { return changed[node] }) {
			c.settled = false
		}
		busy := s.transfersLocked(r.ID) || s.mirror.offers[lane{id: r.ID}] != nil
		if r.vetted, r.partner = c.vetted, c.partner; !busy && (all || !c.settled) {
			due = append(due, r)
		}
	}
	for _, r := range s.ended {
		if r.hasMirror() {
			add(subject{Recording: r, own: true})
		}
	}
	for id, h := range s.mirror.held {
		if known := s.records.Get(id); s.ownLocked(id) == nil && (h.Ended() || known == nil || known.Ended()) {
			add(subject{Recording: h})
		}
	}
	return due, changed
}

func (s *Service) checkLocked(id string) *check {
	if s.mirror.checks[id] == nil {
		s.mirror.checks[id] = new(check)
	}
	return s.mirror.checks[id]
}

// ifUnchanged calls a function with the lock and the recording's check, unless its edition or role has changed.
func (s *Service) ifUnchanged(r subject, f func(*check)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.mirror.held[r.ID]
	if r.own {
		now = s.ended[r.ID]
	}
	if now != nil && now.edition() == r.edition() && now.Partial == r.Partial && !s.transfersLocked(r.ID) {
		f(s.checkLocked(r.ID))
	}
}

// compareWithPartners settles the recordings of which exactly one partner is live, and has the same. It returns
// the rest.
func (s *Service) compareWithPartners(ctx context.Context, due []subject) []subject {
	partnerOf, asked := map[string]mesh.NodeID{}, map[mesh.NodeID][]string{}
	for _, r := range due {
		there := slices.DeleteFunc(slices.Clone(r.partners()), s.away)
		if len(there) == 1 && there[0] != s.self {
			partnerOf[r.ID], asked[there[0]] = there[0], append(asked[there[0]], r.ID)
		}
	}
	surveys := map[string]survey{}
	for node, ids := range asked {
		s.survey(ctx, []mesh.NodeID{node}, ids, surveys)
	}
	return slices.DeleteFunc(due, func(r subject) bool {
		node := partnerOf[r.ID]
		h := surveys[r.ID][node]
		same := h.Files && !h.Deleted && h.Edition == r.edition() && h.Own != r.own && s.hasFiles(ctx, r.Recording)
		if same = same && (h.Wanted || r.own && s.mayMirror(r.Recording, node)); same {
			s.ifUnchanged(r, func(c *check) { c.vetted, c.settled, c.partner = true, true, node })
		} else {
			s.ifUnchanged(r, func(c *check) { c.settled = false })
		}
		return same
	})
}

// decide acts on what all live nodes have of some recordings. awaited reports whether a node that is gone may yet
// return. It returns those that need a mirror, and whether the next review should follow soon.
func (s *Service) decide(ctx context.Context, due []subject, awaited func(mesh.NodeID) bool) (_ []errand, again bool) {
	var errands []errand
	var open []subject
	var ids []string
	var nodes []mesh.NodeID
	for _, m := range s.mirrorNodes() {
		nodes = append(nodes, m.ID)
	}
	notAwaited := func(node mesh.NodeID) bool { return !awaited(node) }
	for _, r := range due {
		waits := len(r.expected()) > 0 && !slices.ContainsFunc(r.expected(), notAwaited)
		switch {
		case r.own && len(nodes) == 0:
		case r.own && len(r.Mirrors) == 0 && s.hasFiles(ctx, r.Recording):
			errands = append(errands, errand{r: r.Recording})
		case !waits || !r.vetted:
			open, ids = append(open, r), append(ids, r.ID)
		}
	}
	if len(open) == 0 {
		return errands, false
	}
	surveys, heard := map[string]survey{}, map[mesh.NodeID]bool{}
	whole := s.survey(ctx, nodes, ids, surveys)
	quorum := s.cluster.Quorum()
	for _, r := range open {
		v := judge(r, s.self, s.hasFiles(ctx, r.Recording), surveys[r.ID], awaited)
		s.ifUnchanged(r, func(c *check) { c.vetted = c.vetted || whole && quorum })
		if v.step == stepAdopt || v.step == stepAbandon {
			_, known := heard[r.Node]
			if !known && r.Node != s.self && !slices.Contains(nodes, r.Node) {
				// It may have release 0.4, or only the path to it may have failed.
				heard[r.Node] = !s.away(r.Node) || s.cluster.HeardByOthers(ctx, r.Node, r.ID)
			}
			if !whole || !quorum || heard[r.Node] {
				again = again || slices.Contains(nodes, r.Node) && !quorum // It has restarted without its disk.
				continue
			}
		}
		if v.step == stepSend {
			errands = append(errands, errand{r.Recording, v.nodes})
		}
		s.apply(ctx, r, v)
	}
	return errands, again
}

type step int

const (
	stepAwait   step = iota
	stepSend         // to the nodes that have files already, or else another
	stepYield        // to the node
	stepFollow       // as a mirror of the node
	stepAdopt        // as the leg, with the nodes as its mirrors
	stepDrop         // a mirror that is not needed
	stepAbandon      // a part of a mirror that nobody can complete
	stepBury         // It is deleted.
	stepLost         // No live node has its files.
)

type verdict struct {
	step  step
	node  mesh.NodeID
	nodes []mesh.NodeID
	leg   int
}

// judge decides the next step for a recording, given what the other live nodes have.
func judge(r subject, self mesh.NodeID, hasFiles bool, others survey, awaited func(mesh.NodeID) bool) verdict {
	var (
		keepers     []mesh.NodeID // of the same files, the latest edition first
		owner       mesh.NodeID   // the first of them that lists it
		endedAgain  bool
		needed      bool // A node has yet to make the outputs, and may read these legs for that.
		safe        bool
		lastLeg, me = r.Leg, r.edition()
	)
	for node, h := range others {
		same := h.EndedAt.Equal(r.EndedAt)
		if h.Deleted {
			return verdict{step: stepBury}
		} else if same && h.Files {
			keepers = append(keepers, node)
		}
		needed, safe = needed || h.Open && h.Edition.Leg >= r.Leg || h.Awaits && !same, safe || h.Safe && h.Files
		endedAgain, lastLeg = endedAgain || !same && h.Edition.Leg > r.Leg, max(lastLeg, h.LastLeg)
	}
	ahead := func(a edition, ofA mesh.NodeID, b edition, ofB mesh.NodeID) bool {
		return a.after(b) || a == b && ofA > ofB
	}
	slices.SortFunc(keepers, func(a, b mesh.NodeID) int {
		if ahead(others[a].Edition, a, others[b].Edition, b) {
			return -1
		}
		return 1
	})
	if i := slices.IndexFunc(keepers, func(node mesh.NodeID) bool { return others[node].Own }); i >= 0 {
		owner = keepers[i]
	}
	best := others[first(keepers)].Edition
	switch o := others[owner]; {
	case r.own && best.after(me):
		return verdict{step: stepYield, node: best.Node}
	case r.own && !hasFiles && len(keepers) == 0:
		return verdict{step: stepLost}
	case r.own && (!hasFiles || len(keepers) == 0 && slices.ContainsFunc(r.expected(), awaited)):
		return verdict{step: stepAwait}
	case r.own:
		return verdict{step: stepSend, nodes: keepers}

	case needed && owner == "", !r.Ended() && !safe && len(others) > 0:
		return verdict{step: stepAwait}
	case !r.Ended() && safe:
		return verdict{step: stepDrop}
	case owner != "" && (!hasFiles || !me.after(o.Edition)) && !o.Wanted && o.Safe, endedAgain && owner == "" && r.Apart:
		return verdict{step: stepDrop}
	case owner != "" && (!hasFiles || !me.after(o.Edition)):
		return verdict{step: stepFollow, node: owner}
	case awaited(r.Node) || endedAgain:
		return verdict{step: stepAwait}
	case !hasFiles:
		return verdict{step: stepAbandon}
	case len(keepers) > 0 && ahead(best, keepers[0], me, self):
		return verdict{step: stepAwait}
	}
	return verdict{step: stepAdopt, nodes: keepers, leg: lastLeg + 1}
}

func (s *Service) apply(ctx context.Context, r subject, v verdict) {
	unchanged := false
	s.ifUnchanged(r, func(c *check) {
		unchanged = true
		switch {
		case v.step == stepLost:
			if !c.settled || c.partner != "" {
				s.log.Warn("no node has the files of a recording: restore a backup, or delete it", "recording", r.ID)
			}
			c.settled, c.partner = true, ""
		case v.step == stepYield:
			s.yieldLocked(s.ended[r.ID], v.node)
		case v.step == stepFollow && r.Node != v.node:
			next := *r.Recording
			next.Node = v.node
			s.mirror.held[r.ID] = &next
			s.storeSoonLocked(r.ID)
		case v.step == stepAdopt:
			s.adoptMirrorLocked(r.Recording, v)
		case v.step == stepBury && r.own:
			tombstone := r.tombstone(s.self)
			tombstone.FilesAt = s.ended[r.ID].Mirrors
			s.records.Put(tombstone)
		}
	})
	if unchanged && !r.own && (v.step == stepDrop || v.step == stepAbandon || v.step == stepBury) {
		_ = s.dropMirror(ctx, r.Recording) // The next review tries again.
	}
}

// adoptMirrorLocked makes a mirror an own recording. Its former node stays among its mirrors, in case it returns.
func (s *Service) adoptMirrorLocked(h *Recording, v verdict) {
	if known := s.records.Get(h.ID); known != nil {
		if known.deleted() {
			return
		}
		v.leg = max(v.leg, known.Leg+1)
	}
	next := *h
	next.Node, next.Leg, next.Adoptions, next.Mirrors = s.self, v.leg, h.Adoptions+v.leg-h.Leg, nil
	for _, node := range slices.Concat([]mesh.NodeID{h.Node}, h.Mirrors, v.nodes) {
		if node != s.self && !slices.Contains(next.Mirrors, node) {
			next.Mirrors = append(next.Mirrors, node)
		}
	}
	s.ended[h.ID] = &next
	s.forgetMirrorLocked(h.ID)
	s.mirror.checks[h.ID] = &check{partner: h.Node}
	if s.storeSoonLocked(h.ID); next.recent() {
		s.records.Put(&next)
	}
	s.mirror.adoptions++
	s.log.Info("recording adopted from its copy", "recording", h.ID, "from", h.Node)
	wait.Wake(s.mirror.wake)
}

// adoptNow adopts some of the mirrors whose node is gone, for a request that cannot wait for its return.
func (s *Service) adoptNow(ctx context.Context, selected func(*Recording) bool) {
	var due []subject
	s.mu.Lock()
	for id, h := range s.mirror.held {
		if selected(h) && s.standsInLocked(id) != nil {
			due = append(due, subject{Recording: h})
		}
	}
	s.mu.Unlock()
	s.decide(ctx, due, func(mesh.NodeID) bool { return false })
}

// measure finds the size of recordings that may be on this node alone, until there is something else to do.
func (s *Service) measure(ctx context.Context, due []subject) {
	for _, r := range due {
		needed := false
		s.ifUnchanged(r, func(c *check) { needed = !c.measured && !c.settled })
		if !needed || !r.Ended() || s.cfg.shared() {
			continue
		}
		files, err := s.filesOf(ctx, r.Recording)
		s.ifUnchanged(r, func(c *check) {
			c.measured, c.bytes = err == nil, 0
			for _, e := range files {
				c.bytes += e.Size
			}
		})
		if len(s.mirror.wake) > 0 || ctx.Err() != nil {
			return
		}
	}
}

// endedLocked is told each version of a recording that has ended or is deleted.
func (s *Service) endedLocked(r *Recording) {
	if c := s.mirror.checks[r.ID]; c != nil && s.mirror.held[r.ID] != nil && r.deleted() {
		c.settled, c.vetted = false, false
	} else if r.Node != s.self {
		return
	}
	wait.Wake(s.mirror.wake)
}
