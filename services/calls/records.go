package calls

import (
	"context"
	"encoding/json/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file makes calls replicated records. A call's node is its writer. The home of its ID has the copy and is the successor. Its readers are the
// homes of its users and the nodes of their devices. A node with a participant of its room follows it.

const (
	maxDeviceNodes = 1024
	maxChecks      = 256 // limits the calls that are compared with the database, or searched for in the background, at once
)

// replicator keeps the board in step with the other nodes, and passes each new version of a call to the other parts.
type replicator struct {
	*tenant
	board    *board
	decider  *decider
	delivery *delivery
	follower *follower
	journal  *journal
	limits   *rateLimits
	peers    *messenger
	presence *presenceHub
	push     *pushSender
	quality  *qualityTracker
	recovery *recovery
	rooms    *roomReconciler
	users    *userTable
	webhooks *webhookOutbox

	records *cluster.Records[version] // guarded by mu
}

// version is a call as nodes exchange it.
type version struct {
	call.Record
	notes
}

// notes are what the node of a call knows besides the call. They are not stored.
type notes struct {
	Seq     uint32        `json:"seq,omitempty"`     // grows when only the notes change
	Nodes   []mesh.NodeID `json:"nodes,omitempty"`   // where the users have or had devices
	Blocked []string      `json:"blocked,omitempty"` // users who are rung despite a later block, by them or their inviters
	Safe    []string      `json:"safe,omitempty"`    // milestones whose events would outlive the call's node
	Stored  bool          `json:"stored,omitempty"`  // ended, and in the database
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

func (rp *replicator) recordsConfig() cluster.RecordsConfig[version] {
	return cluster.RecordsConfig[version]{
		Lock: &rp.mu, Copies: 1, PerPeer: maxCalls,
		Head: rp.head, Replaces: (*version).replaces, Readers: rp.readers, Changed: rp.changedLocked, Inherit: rp.inheritLocked,
	}
}

// head describes a version to the cluster. A call that has ended needs a successor until the events of its milestones are safe.
func (rp *replicator) head(v *version) (cluster.Head, bool) {
	final := v.State == call.Ended && (!rp.deps.sendsWebhooks() || allSafe(&v.Call, v.Safe))
	return cluster.Head{Key: v.ID, Place: v.ID, Writer: mesh.NodeID(v.Node), Epoch: uint64(v.Epoch), Version: uint64(v.Version), Final: final}, v.valid()
}

func (rp *replicator) readers(v *version) []mesh.NodeID {
	return append(rp.copiesOf(&v.Call), v.Nodes[:min(len(v.Nodes), maxDeviceNodes)]...)
}

// copiesOf returns the other nodes that have a call before its start is acknowledged: the homes of its users and of its ID. They are at least two
// in a mesh that can lose two nodes.
func (rp *replicator) copiesOf(c *call.Call) []mesh.NodeID {
	nodes := []mesh.NodeID{rp.self}
	for n := range c.Invitations {
		if id := c.Invitations[n].User; id != "" {
			nodes = withAll(nodes, []mesh.NodeID{rp.home(id)})
		}
	}
	const largeMesh = 5
	homes := rp.cluster.Homes(c.ID, largeMesh)
	large := len(homes) == largeMesh
	for rank, node := range slices.DeleteFunc(homes, func(node mesh.NodeID) bool { return node == rp.self }) {
		if rank == 0 || large && len(nodes) < 3 {
			nodes = withAll(nodes, []mesh.NodeID{node})
		}
	}
	return nodes[1:]
}

// changedLocked does all that follows on this node from a new version, or from the withdrawal of a call.
func (rp *replicator) changedLocked(_ mesh.NodeID, v, old *version) {
	if v == nil {
		rp.dropLocked(rp.board.calls[old.ID])
		return
	}
	if old != nil && (old.Node != v.Node || old.Epoch != v.Epoch) && rp.recovery.reconcileLocked(&old.Record, v) {
		return
	}
	e := rp.board.entry(v.ID)
	e.version, e.safe = v, withAll(e.safe, knownMilestones(&v.Call, v.Safe))
	rp.recovery.logLocked(v.ID)
	if e.record == nil || !sameCall(&v.Record, e.record) {
		rp.applyLocked(e, &v.Record, rp.clock.Now())
	}
	if old == nil { // The first version may have come by way of a third node.
		if other := rp.board.opposite(e.record); other != nil {
			rp.records.Reply(e.node(), other.record.ID)
		}
	}
	if v.Stored || e.record.Outcome == call.Merged {
		rp.noteStoredLocked(v.ID)
	}
	for n := range v.Invitations {
		if p := rp.users.people[v.Invitations[n].User]; p != nil {
			rp.users.reviewCallLocked(p, e)
		}
	}
}

// takeLocked keeps a version from an answer, and follows the call. v may be nil.
func (rp *replicator) takeLocked(from mesh.NodeID, v *version) {
	if v != nil {
		rp.records.Take(from, v)
	}
}

// amendLocked changes the version of a call on this node alone.
func (rp *replicator) amendLocked(e *entry, change func(*version)) {
	v := *e.version
	change(&v)
	e.version = &v
	rp.records.Amend(&v)
	rp.recovery.logLocked(v.ID)
}

// noteStoredLocked notes that an ended call is in the database, or need not be.
func (rp *replicator) noteStoredLocked(id string) {
	if e := rp.board.unstored[id]; e != nil {
		rp.board.markStored(e, rp.clock.Now())
		rp.amendLocked(e, func(v *version) { v.Stored = true })
	}
}

// publishLocked announces a record that this node has decided.
func (rp *replicator) publishLocked(e *entry, r *call.Record) {
	old := e.record
	rp.records.Put(&version{*r, e.notesFor(r)})
	rp.metrics.count(r, old)
	rp.webhooks.queueMilestonesLocked(e)
	if old != nil && old.State != call.Ended {
		rp.rooms.arrangeRoomLocked(e, old)
	}
}

// reviseLocked announces the notes of a call that this node decides, if they have changed.
func (rp *replicator) reviseLocked(e *entry) {
	n, old := e.notesFor(e.record), e.version
	if len(n.Nodes) > len(old.Nodes) || !slices.Equal(n.Blocked, old.Blocked) || len(n.Safe) > len(old.Safe) {
		rp.records.Put(&version{*e.record, n})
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
func (rp *replicator) inheritLocked(v *version) {
	switch e := rp.board.calls[v.ID]; {
	case rp.ctx.Err() != nil:
	case v.State == call.Ended:
		rp.publishLocked(e, &call.Record{Call: e.record.Call, Node: string(rp.self), Epoch: v.Epoch + 1})
	case rp.clock.Now().Sub(v.ChangedAt) <= keepEnded:
		rp.decider.changeLocked(e, func(c *changing) { c.Expire(e.guests(), rp.clock.Now()) })
	default:
		rp.checkLocked(v.ID, func(ctx context.Context) { rp.inheritUnlessEnded(ctx, e, v) })
	}
}

func (rp *replicator) inheritUnlessEnded(ctx context.Context, e *entry, v *version) {
	found, err := rp.db.try(ctx, &store.Request{Calls: &store.Query{ID: v.ID}})
	rp.mu.Lock()
	defer rp.mu.Unlock()
	switch {
	case rp.records.Get(v.ID) != v || rp.ctx.Err() != nil:
	case err == nil && len(found.Calls) > 0 && found.Calls[0].State == call.Ended && found.Calls[0].Replaces(&v.Record):
		end := &version{found.Calls[0], notes{Nodes: v.Nodes, Stored: true}}
		for _, m := range end.Milestones() {
			end.Safe = append(end.Safe, m.Name)
		}
		rp.records.Put(end)
	case rp.records.Decider(v) == rp.self:
		rp.decider.changeLocked(e, func(c *changing) { c.Expire(e.guests(), rp.clock.Now()) })
	}
}

// handOver gives each leftover, and each call whose end is not stored, to two nodes that stay. In a scale-in, all nodes that hold a call may
// stop together.
func (rp *replicator) handOver() {
	staying := rp.staying()
	rp.mu.Lock()
	defer rp.mu.Unlock()
	for _, set := range []map[string]*entry{rp.board.live, rp.board.unstored} {
		for id := range set {
			for _, node := range cluster.HomesAmong(staying, id, 2) {
				rp.records.Reply(node, id)
			}
		}
	}
	rp.copyLeftoversLocked(staying)
}

func (rp *replicator) staying() (staying []mesh.NodeID) {
	for _, m := range rp.cluster.Members() {
		if m.ID != rp.self && !m.Draining && !rp.cluster.Gone(m.ID) {
			staying = append(staying, m.ID)
		}
	}
	return staying
}

func (rp *replicator) copyLeftoversLocked(staying []mesh.NodeID) {
	for id, l := range rp.recovery.leftovers {
		for _, node := range cluster.HomesAmong(staying, id, 2) {
			rp.peers.sendLocked(node, &notice{Leftover: l.version})
		}
	}
}

// awaitHolders waits until all nodes that get a call have what this one has decided.
func (rp *replicator) awaitHolders(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	rp.mu.Lock()
	holders := rp.records.Holders(id)
	rp.mu.Unlock()
	rp.records.Await(ctx, holders)
}

// follow keeps calls that the home of a user has named.
func (rp *replicator) follow(user string, calls ...*version) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	for _, v := range calls {
		rp.takeLocked(rp.home(user), v)
	}
}

// forgetCallsLocked drops ended calls that are stored. If too many wait for the database, some are lost for history, so that new calls can ring.
func (rp *replicator) forgetCallsLocked(now time.Time) {
	for len(rp.board.stored) > 0 {
		e := rp.board.stored[0]
		if !e.storedAt.IsZero() && rp.board.calls[e.record.ID] == e {
			if len(rp.board.stored) <= maxEndedStored && now.Sub(e.storedAt) < keepEnded {
				break
			}
			rp.dropLocked(e)
		}
		rp.board.stored[0], rp.board.stored = nil, rp.board.stored[1:]
	}
	for _, e := range rp.board.unstored {
		if len(rp.board.unstored) <= maxCalls/2 {
			break
		}
		rp.dropLocked(e)
		rp.metrics.historyLost.Inc()
	}
}

// dropLocked removes a call from this node.
func (rp *replicator) dropLocked(e *entry) {
	rp.board.remove(e)
	rp.records.Forget(e.record.ID)
	rp.recovery.logLocked(e.record.ID)
	rp.journal.calls.Delete(e.record.ID)
	if e.record.State == call.Ended {
		return
	}
	for n := range e.record.Invitations {
		if p := rp.users.people[e.record.Invitations[n].User]; p != nil {
			rp.presence.showPresenceLocked(p)
		}
	}
}

// applyLocked makes r the record of its call, and tells the devices on this node.
func (rp *replicator) applyLocked(e *entry, r *call.Record, now time.Time) {
	old := rp.board.put(e, r)
	for n := range r.Invitations {
		i := &r.Invitations[n]
		var was *call.Invitation
		if old != nil {
			was = old.Of(i.User)
		}
		if i.User != "" && i.By != "" && (was == nil || was.Round != i.Round) && now.Sub(i.RangAt) < time.Minute {
			rp.limits.rings.Take(i.By, 1, time.Now())
		}
		if p := rp.users.people[i.User]; p != nil {
			rp.delivery.deliverLocked(p, e, old)
		}
	}
	if len(e.measured) > 0 {
		rp.quality.followMetersLocked(e, old)
	}
	if e.node() == rp.self {
		if rp.journal.add(r.ID); rp.deps.sendsWebhooks() {
			rp.board.unsure[r.ID] = e
		}
	}
	rp.push.pushLocked(e)
}
