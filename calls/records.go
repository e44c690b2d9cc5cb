package calls

import (
	"context"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file makes calls replicated records. A call's node is its writer. The home of its ID has the copy and is the successor. Its readers are the
// homes of its users and the nodes of their devices. A node with a participant of its room follows it.

const (
	maxDeviceNodes = 1024
	maxChecks      = 256 // It limits the calls that are compared with the database, or searched for in the background, at once.
)

// version is a call as nodes exchange it.
type version struct {
	call.Record
	notes
}

// notes are what the node of a call knows besides the call. They are not stored.
type notes struct {
	Seq     uint32        `json:"seq,omitempty"`     // It grows when only the notes change.
	Nodes   []mesh.NodeID `json:"nodes,omitempty"`   // The users have or had devices there.
	Blocked []string      `json:"blocked,omitempty"` // These users are rung, although they or their inviters have blocked the other since.
	Safe    []string      `json:"safe,omitempty"`    // The events of these milestones would outlive the call's node.
	Stored  bool          `json:"stored,omitempty"`  // The call has ended, and is in the database.
}

// AppendJSON implements cluster.Appender.
func (v *version) AppendJSON(b []byte) []byte {
	const usualBytes = 896
	b = v.AppendRecord(slices.Grow(b, usualBytes))
	if rest, _ := json.Marshal(&v.notes); len(rest) > len("{}") { // They are plain data.
		b = append(append(b[:len(b)-1], ','), rest[1:]...)
	}
	return b
}

func (v *version) replaces(old *version) bool {
	return v.Replaces(&old.Record) || sameCall(&v.Record, &old.Record) && v.Seq > old.Seq
}

func sameCall(a, b *call.Record) bool { return a.Revision() == b.Revision() && a.Node == b.Node }

func (v *version) valid() bool { return v != nil && v.ID != "" && len(v.Invitations) >= 1 }

func (s *Service) recordsConfig() cluster.RecordsConfig[version] {
	return cluster.RecordsConfig[version]{
		Lock: &s.mu, Copies: 1, PerPeer: maxCalls,
		Head: s.head, Replaces: (*version).replaces, Readers: s.readers, Changed: s.changedLocked, Inherit: s.inheritLocked,
	}
}

// head describes a version to the cluster. A call that has ended needs a successor until the events of its milestones are safe.
func (s *Service) head(v *version) (cluster.Head, bool) {
	final := v.State == call.Ended && (s.deps.Webhooks == nil || allSafe(&v.Call, v.Safe))
	return cluster.Head{Key: v.ID, Place: v.ID, Writer: mesh.NodeID(v.Node), Epoch: uint64(v.Epoch), Version: uint64(v.Version), Final: final}, v.valid()
}

func (s *Service) readers(v *version) []mesh.NodeID {
	return append(s.copiesOf(&v.Call), v.Nodes[:min(len(v.Nodes), maxDeviceNodes)]...)
}

// copiesOf returns the other nodes that have a call before its start is acknowledged: the homes of its users and of its ID. They are at least two
// in a mesh that can lose two nodes.
func (s *Service) copiesOf(c *call.Call) []mesh.NodeID {
	nodes := []mesh.NodeID{s.self}
	for n := range c.Invitations {
		if id := c.Invitations[n].User; id != "" {
			nodes = withAll(nodes, []mesh.NodeID{s.home(id)})
		}
	}
	const largeMesh = 5
	homes := s.cluster.Homes(c.ID, largeMesh)
	large := len(homes) == largeMesh
	for rank, node := range slices.DeleteFunc(homes, func(node mesh.NodeID) bool { return node == s.self }) {
		if rank == 0 || large && len(nodes) < 3 {
			nodes = withAll(nodes, []mesh.NodeID{node})
		}
	}
	return nodes[1:]
}

// changedLocked does all that follows on this node from a new version, or from the withdrawal of a call.
func (s *Service) changedLocked(_ mesh.NodeID, v, old *version) {
	if v == nil {
		s.dropLocked(s.calls[old.ID])
		return
	}
	if old != nil && (old.Node != v.Node || old.Epoch != v.Epoch) && s.reconcileLocked(&old.Record, v) {
		return
	}
	e := s.entry(v.ID)
	e.version, e.safe = v, withAll(e.safe, knownMilestones(&v.Call, v.Safe))
	s.logLocked(v.ID)
	if e.record == nil || !sameCall(&v.Record, e.record) {
		s.applyLocked(e, &v.Record, s.clock.Now())
	}
	if old == nil { // The first version may have come by way of a third node.
		if other := s.opposite(e.record); other != nil {
			s.records.Reply(e.node(), other.record.ID)
		}
	}
	if v.Stored || e.record.Outcome == call.Merged {
		s.noteStoredLocked(v.ID)
	}
	for n := range v.Invitations {
		if p := s.people[v.Invitations[n].User]; p != nil {
			s.reviewCallLocked(p, e)
		}
	}
}

// takeLocked keeps a version from an answer, and follows the call. v may be nil.
func (s *Service) takeLocked(from mesh.NodeID, v *version) {
	if v != nil {
		s.records.Take(from, v)
	}
}

// amendLocked changes the version of a call on this node alone.
func (s *Service) amendLocked(e *entry, change func(*version)) {
	v := *e.version
	change(&v)
	e.version = &v
	s.records.Amend(&v)
	s.logLocked(v.ID)
}

// noteStoredLocked notes that an ended call is in the database, or need not be.
func (s *Service) noteStoredLocked(id string) {
	if e := s.unstored[id]; e != nil {
		s.markStored(e, s.clock.Now())
		s.amendLocked(e, func(v *version) { v.Stored = true })
	}
}

// publishLocked announces a record that this node has decided.
func (s *Service) publishLocked(e *entry, r *call.Record) {
	old := e.record
	s.records.Put(&version{*r, e.notesFor(r)})
	s.metrics.count(r, old)
	s.queueMilestonesLocked(e)
	if old != nil && old.State != call.Ended {
		s.arrangeRoomLocked(e, old)
	}
}

// reviseLocked announces the notes of a call that this node decides, if they have changed.
func (s *Service) reviseLocked(e *entry) {
	n, old := e.notesFor(e.record), e.version
	if len(n.Nodes) > len(old.Nodes) || !slices.Equal(n.Blocked, old.Blocked) || len(n.Safe) > len(old.Safe) {
		s.records.Put(&version{*e.record, n})
	}
}

// notesFor returns the notes of the next version.
func (e *entry) notesFor(r *call.Record) (n notes) {
	var was notes
	if e.version != nil {
		was = e.version.notes
		n.Seq, n.Nodes, n.Stored = was.Seq+1, was.Nodes, was.Stored && r.State == call.Ended
	}
	n.Safe = e.safe
	for _, i := range r.Invitations {
		invitee, inviter := e.known[i.User], e.known[i.By]
		for _, x := range invitee.sessions {
			if len(n.Nodes) < maxDeviceNodes {
				n.Nodes = withAll(n.Nodes, []mesh.NodeID{x.Node})
			}
		}
		blocked := invitee.blocks(i.By) || inviter.blocks(i.User) || (invitee.user == nil || inviter.user == nil) && slices.Contains(was.Blocked, i.User)
		if i.State == call.Ringing && blocked {
			n.Blocked = append(n.Blocked, i.User)
		}
	}
	return n
}

// withAll returns a list with the elements of another that it lacks. It changes neither.
func withAll[T comparable](list, more []T) []T {
	for _, x := range more {
		if !slices.Contains(list, x) {
			list = append(slices.Clip(list), x)
		}
	}
	return list
}

// inheritLocked takes over a call whose node is gone.
//
// A node that returns from a long split may have calls that have ended since, and that all others have forgotten. Only the database knows of their
// end, so it is asked first about a call that is old enough.
func (s *Service) inheritLocked(v *version) {
	switch e := s.calls[v.ID]; {
	case s.ctx.Err() != nil:
	case v.State == call.Ended:
		s.publishLocked(e, &call.Record{Call: e.record.Call, Node: string(s.self), Epoch: v.Epoch + 1})
	case s.clock.Now().Sub(v.ChangedAt) <= keepEnded:
		s.changeLocked(e, func(c *changing) { c.Expire(e.guests(), s.clock.Now()) })
	default:
		s.checkLocked(v.ID, func(ctx context.Context) { s.inheritUnlessEnded(ctx, e, v) })
	}
}

func (s *Service) inheritUnlessEnded(ctx context.Context, e *entry, v *version) {
	found, err := s.db.try(ctx, &store.Request{Calls: &store.Query{ID: v.ID}})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.records.Get(v.ID) != v || s.ctx.Err() != nil:
	case err == nil && len(found.Calls) > 0 && found.Calls[0].State == call.Ended && found.Calls[0].Replaces(&v.Record):
		end := &version{found.Calls[0], notes{Nodes: v.Nodes, Stored: true}}
		for _, m := range end.Milestones() {
			end.Safe = append(end.Safe, m.Name)
		}
		s.records.Put(end)
	case s.records.Decider(v) == s.self:
		s.changeLocked(e, func(c *changing) { c.Expire(e.guests(), s.clock.Now()) })
	}
}

// handOver gives each leftover, and each call whose end is not stored, to two nodes that stay. In a scale-in, all nodes that hold a call may
// stop together.
func (s *Service) handOver() {
	var staying []mesh.NodeID
	for _, m := range s.cluster.Members() {
		if m.ID != s.self && !m.Draining && !s.cluster.Gone(m.ID) {
			staying = append(staying, m.ID)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, set := range []map[string]*entry{s.live, s.unstored} {
		for id := range set {
			for _, node := range cluster.HomesAmong(staying, id, 2) {
				s.records.Reply(node, id)
			}
		}
	}
	for id, l := range s.leftovers {
		for _, node := range cluster.HomesAmong(staying, id, 2) {
			s.sendLocked(node, &notice{Leftover: l.version})
		}
	}
}

// checkLocked runs f in the background, unless that is being done for this call or for too many. Its caller tries again later.
func (s *Service) checkLocked(id string, f func(context.Context)) {
	if _, running := s.checks[id]; running || len(s.checks) >= maxChecks {
		return
	}
	s.checks[id] = struct{}{}
	s.spawnLocked(func() {
		f(s.ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.checks, id)
	})
}

// awaitHolders waits until all nodes that get a call have what this one has decided.
func (s *Service) awaitHolders(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	s.mu.Lock()
	holders := s.records.Holders(id)
	s.mu.Unlock()
	s.records.Await(ctx, holders)
}
