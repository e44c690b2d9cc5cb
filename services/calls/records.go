package calls

import (
	"context"
	"encoding/json/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/wal"
)

// This file makes calls replicated records. A call's node is its writer. The primary of its ID has the copy and is the
// successor. Its readers are the shard nodes of its users and the nodes of their devices. A node with a participant of
// its room follows it.

const (
	maxDeviceNodes = 1024
	maxChecks      = 256 // limits the calls that are compared with the database, or searched for in the background, at once
)

// replicator keeps the copies of calls in step: on the board, on other nodes, and in the WAL.
type replicator struct {
	*scope
	wal       *wal.Log[version] // the calls of all projects whose end is not stored yet
	board     *board
	messenger *messenger
	observer  callObserver

	records   *cluster.Records[version] // guarded by mu
	leftovers map[string]leftover       // guarded by mu; by the ID of the call
}

// callObserver is told what happens to the calls on the board. It breaks a cycle: the parts that follow a call
// also change it, by the replicator.
type callObserver interface {
	// callChangedLocked takes e.version, whose record the board may not have yet. first is set for a new call.
	callChangedLocked(e *entry, first bool)
	// callDroppedLocked takes a call that has left the board.
	callDroppedLocked(e *entry)
	// callOrphanedLocked takes, again and again, a call whose node is gone and whose successor this node is.
	callOrphanedLocked(v *version)
}

func newReplicator(sc *scope, log *wal.Log[version], b *board, ms *messenger, o callObserver) *replicator {
	rp := &replicator{scope: sc, wal: log, board: b, messenger: ms, observer: o, leftovers: leftoversOf(log, sc.project)}
	rp.records = cluster.NewRecords(ms.service, "calls", cluster.RecordsConfig[version]{
		Lock: &sc.mu, Copies: 1, PerPeer: maxCalls,
		Head: rp.head, Replaces: (*version).replaces, Readers: rp.readers,
		Changed: rp.changedLocked, Inherit: o.callOrphanedLocked,
	})
	return rp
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

// head describes a version to the cluster. A call that has ended needs a successor until the events of its milestones are safe.
func (rp *replicator) head(v *version) (cluster.Head, bool) {
	final := v.State == call.Ended && (!rp.sendsWebhooks() || allSafe(&v.Call, v.Safe))
	return cluster.Head{Key: v.ID, Place: v.ID, Writer: mesh.NodeID(v.Node), Epoch: uint64(v.Epoch), Version: uint64(v.Version), Final: final}, v.valid()
}

func (rp *replicator) readers(v *version) []mesh.NodeID {
	return append(rp.copiesOf(&v.Call), v.Nodes[:min(len(v.Nodes), maxDeviceNodes)]...)
}

// copiesOf returns the other nodes that have a call before its start is acknowledged: the shard nodes of its users and
// of its ID. They are at least two in a mesh that can lose two nodes.
func (rp *replicator) copiesOf(c *call.Call) []mesh.NodeID {
	nodes := []mesh.NodeID{rp.self}
	for n := range c.Invitations {
		if id := c.Invitations[n].User; id != "" {
			nodes = withAll(nodes, []mesh.NodeID{rp.primaryOf(id)})
		}
	}
	const largeMesh = 5
	shard := rp.cluster.Homes(c.ID, largeMesh)
	large := len(shard) == largeMesh
	for rank, node := range slices.DeleteFunc(shard, func(node mesh.NodeID) bool { return node == rp.self }) {
		if rank == 0 || large && len(nodes) < 3 {
			nodes = withAll(nodes, []mesh.NodeID{node})
		}
	}
	return nodes[1:]
}

// changedLocked takes a new version, or the withdrawal of a call.
func (rp *replicator) changedLocked(_ mesh.NodeID, v, old *version) {
	if v == nil {
		rp.dropLocked(rp.board.calls[old.ID])
		return
	}
	if old != nil && (old.Node != v.Node || old.Epoch != v.Epoch) && rp.reconcileLocked(&old.Record, v) {
		return
	}
	e := rp.board.entry(v.ID)
	e.version, e.safe = v, withAll(e.safe, knownMilestones(&v.Call, v.Safe))
	rp.logLocked(v.ID)
	rp.observer.callChangedLocked(e, old == nil)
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
	rp.logLocked(v.ID)
}

// noteStoredLocked notes that an ended call is in the database, or need not be.
func (rp *replicator) noteStoredLocked(id string) {
	if e := rp.board.unstored[id]; e != nil {
		rp.board.markStored(e, rp.clock.Now())
		rp.amendLocked(e, func(v *version) { v.Stored = true })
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

// awaitHolders waits until all nodes that get a call have what this one has decided.
func (rp *replicator) awaitHolders(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	rp.mu.Lock()
	holders := rp.records.Holders(id)
	rp.mu.Unlock()
	rp.records.Await(ctx, holders)
}

// follow keeps calls that the primary of a user has named.
func (rp *replicator) follow(user string, calls ...*version) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	for _, v := range calls {
		rp.takeLocked(rp.primaryOf(user), v)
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
	rp.logLocked(e.record.ID)
	rp.observer.callDroppedLocked(e)
}

// reconcileLocked announces a further version of a call if the one that has won lacks an answer or an end that was
// acknowledged. That happens when two nodes have decided the call, as in a partition. It reports whether it has.
func (rp *replicator) reconcileLocked(lost *call.Record, won *version) bool {
	c, changed := call.Reconcile(&lost.Call, &won.Call)
	if changed {
		rp.overruleLocked(&c, max(lost.Epoch, won.Epoch), notes{Nodes: won.Nodes, Safe: won.Safe})
	}
	return changed
}

// overruleLocked makes this node decide a call, under the epoch after the given one.
func (rp *replicator) overruleLocked(c *call.Call, epoch uint32, n notes) {
	rp.records.Put(&version{call.Record{Call: *c, Node: string(rp.self), Epoch: epoch + 1}, n})
}
