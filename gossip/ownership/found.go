package ownership

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	groupMentionWait = 15 * time.Second // how long a node waits for gossip after another node has mentioned a group
	refoundEpochs    = 1000             // epochs that a lost group may have assigned without this node's knowledge
	refoundTime      = 10 * time.Second // for becoming the leader of a new group, and for restoring the table
)

// awaits returns what this node waits for before it may found a group, or "" if it may do so now.
func (o *Ownership) awaits(ctx context.Context, members []mesh.NodeInfo, since time.Duration) string {
	if !o.cfg.Bootstrap {
		return "a node that knows the group of this mesh, or one that may start it (mesh.bootstrap: true)"
	}
	if o.deps.Awaits != nil {
		if who := o.deps.Awaits(); who != "" {
			return who
		}
	}
	o.mu.Lock()
	caller, called := o.member.mentionedBy, o.member.mentionedAt
	o.mu.Unlock()
	if !called.IsZero() && time.Since(called) < groupMentionWait {
		return fmt.Sprintf("gossip to find the mesh of %s, which mentioned its group", caller)
	}
	if since < o.cfg.BootstrapWait {
		return "an existing mesh to find this node, before it starts one"
	}
	ids := make([]mesh.NodeID, len(members))
	for i, m := range members {
		ids[i] = m.ID
	}
	answers := o.askAll(ctx, ids)
	for _, id := range ids {
		switch g := answers[id]; {
		case g == nil:
			return fmt.Sprintf("%s to say whether it knows a group", id)
		case g.GetClusterId() != "":
			return fmt.Sprintf("%s to announce its group", id)
		case g.GetWouldBootstrap() && id < o.self:
			return fmt.Sprintf("%s to start the mesh", id)
		}
	}
	return ""
}

// heard records that a node mentioned a group. While this node knows none, silent gossip then does not prove that the mesh has no
// group.
func (o *Ownership) heard(from mesh.NodeID, cluster string) {
	if cluster == "" || from == o.self {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.member.cluster == "" {
		o.member.mentionedBy, o.member.mentionedAt = from, time.Now()
	}
}

// found starts a new group that consists of this node, with the contents of table t unless that is nil. The group's ID is stored in
// the folder first, because Raft state without an ID could not be told from another group's.
func (o *Ownership) found(ctx context.Context, id string, t *table) error {
	r, _, err := o.running()
	if err != nil {
		return nil // Run is ending
	}
	o.mu.Lock()
	o.member.founding = true
	o.mu.Unlock()
	defer func() {
		o.mu.Lock()
		o.member.founding = false
		o.mu.Unlock()
	}()
	if err := o.bind(id); err != nil {
		return err
	}
	me := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(o.self), Address: raft.ServerAddress(o.self)}
	if err := r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{me}}).Error(); err != nil {
		return fmt.Errorf("ownership: start a group: %w", err)
	}
	if t != nil {
		if err := o.fill(ctx, r, t); err != nil {
			o.log.Warn("the new group begins with an empty table", "cluster", id, "err", err)
		}
	}
	o.log.Info("new group started", "cluster", id)
	o.adopt(id)
	return nil
}

// fill restores table t in a new group that consists of this node.
func (o *Ownership) fill(ctx context.Context, r *raft.Raft, t *table) error {
	ctx, cancel := context.WithTimeout(ctx, refoundTime)
	defer cancel()
	for r.State() != raft.Leader {
		if !wait.For(ctx, minRetry) {
			return ctx.Err()
		}
	}
	if err := r.Barrier(refoundTime).Error(); err != nil { // Restore fails until the first configuration is committed
		return err
	}
	var b bytes.Buffer
	if err := writeSnapshot(&b, t); err != nil {
		return err
	}
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: t.index, Term: r.CurrentTerm(), Size: int64(b.Len())}
	return r.Restore(meta, &b, refoundTime)
}

func (o *Ownership) isFounding() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.member.founding
}

// lost reports whether this node's group can never have a leader again, and whether this node must found the replacement because it
// knows the group's state best. A group is lost if most of its voters were removed from the mesh, or if no live voter has its log
// and the missing ones are no majority.
func (o *Ownership) lost(ctx context.Context, members []mesh.NodeInfo) (gone, mine bool) {
	r, _, err := o.running()
	if err != nil {
		return false, false
	}
	cluster, voters := o.clusterID(), o.group(r).voters
	live := map[mesh.NodeID]bool{o.self: true}
	ids := []mesh.NodeID{o.self}
	for _, m := range members {
		live[m.ID] = true
		if m.RaftCluster == cluster {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids) // every node asks the same ones
	ids = ids[:min(len(ids), 2*maxAsked)]
	var ask []mesh.NodeID
	for _, v := range voters {
		if live[v] && !slices.Contains(ids, v) {
			ask = append(ask, v)
		}
	}
	answers := o.askAll(ctx, append(ask, ids...))
	for _, id := range ids {
		if answers[id] == nil { // it may be founding a group right now
			return false, false
		}
	}
	may, empty, logs := 0, 0, 0
	for _, v := range voters {
		switch g := answers[v]; {
		case g.GetClusterId() == cluster && g.GetLastLogIndex() > 0:
			logs++
		case g != nil:
			empty++ // it votes for a candidate that has the log
		case live[v] || !o.dismissed(v):
			may++
		}
	}
	able := may
	if logs > 0 {
		able += logs + empty
	}
	if len(voters) == 0 || 2*able > len(voters) {
		return false, false
	}
	best := slices.MaxFunc(ids, func(a, b mesh.NodeID) int {
		return cmp.Or(cmp.Compare(answers[a].GetCouldRefound(), answers[b].GetCouldRefound()), strings.Compare(string(b), string(a)))
	})
	return true, best == o.self
}

func (o *Ownership) dismissed(id mesh.NodeID) bool {
	return o.deps.Dismissed != nil && o.deps.Dismissed(id)
}

// refoundIndex returns how much this node knows of its group, for founding a replacement: the Raft index of its log or of its view,
// plus one.
func (o *Ownership) refoundIndex(r *raft.Raft) uint64 {
	o.mu.Lock()
	bound := o.member.bound != ""
	o.mu.Unlock()
	switch {
	case !bound:
		return o.view.newest() + 1
	case slices.Contains(votersOf(r), o.self):
		return max(o.view.newest(), r.LastIndex()) + 1
	}
	return 0 // its log ended when it stopped being a voter
}

// errRecovers ends Raft on a voter so that it can continue without the lost ones.
var errRecovers = errors.New("ownership: most voters are gone for good")

// recover creates a group that consists of this node, from the log it has. Raft must not be running.
func (o *Ownership) recover() error {
	if err := o.load(); err != nil {
		return err
	}
	old := o.clusterID()
	if err := o.store.setCluster(newClusterID(refoundedPrefix, time.Now())); err != nil { // first, so that two groups never have the same ID
		return err
	}
	_, transport := raft.NewInmemTransport(raft.ServerAddress(o.self)) // only used to encode addresses
	me := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(o.self), Address: raft.ServerAddress(o.self)}
	err := raft.RecoverCluster(o.raftConfig(), recoveringFSM{newFSM(func(error) {})}, o.store.logs, o.store.bolt, o.store.snapshots,
		transport, raft.Configuration{Servers: []raft.Server{me}})
	if err != nil {
		return fmt.Errorf("ownership: recover the group from %s: %w", o.store.dir, err)
	}
	if err := o.store.close(); err != nil {
		return err
	}
	o.log.Warn("most voters were removed from the mesh: this node continues the group with its own log", "cluster", old)
	return o.load()
}

// recoveringFSM skips the epochs that lost voters may have assigned.
type recoveringFSM struct{ *fsm }

// Snapshot implements raft.FSM.
func (f recoveringFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.table.clone()
	t.epoch += refoundEpochs
	return &fsmSnapshot{table: t}, nil
}

// refound founds a group in place of one whose log is lost, with the rooms and records as last seen by this node. Uses of join tokens
// are known to voters only and are counted from zero.
func (o *Ownership) refound(ctx context.Context) error {
	o.log.Warn("no voter has the group's log any more: starting another group in its place", "cluster", o.clusterID())
	return o.found(ctx, newClusterID(refoundedPrefix, time.Now()), o.view.table())
}

// newest returns the Raft index of the latest change known to this node.
func (v *view) newest() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	index := v.index
	for _, c := range v.claimed {
		index = max(index, c.index)
	}
	return index
}

// table returns the contents of the view, and what this node claimed since, as the table of a new group.
func (v *view) table() *table {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := newTable()
	t.epoch, t.index, t.entries, t.records = v.epoch+refoundEpochs, v.index, maps.Clone(v.entries), maps.Clone(v.records)
	for room, c := range v.claimed {
		t.entries[room] = c.entry
		t.epoch, t.index = max(t.epoch, c.entry.Epoch+refoundEpochs), max(t.index, c.index)
	}
	for _, e := range t.entries {
		t.countSettings(e.Room.Project(), counted(e.Settings))
	}
	return t
}

// errGivesWay ends Raft on this node so that it can join the group its own gives way to.
var errGivesWay = errors.New("ownership: the group gives way to another")

// giveWay leaves this node's group for the winner. It returns false if the winner's nodes are about to leave their group too: then
// one side must stay.
func (o *Ownership) giveWay(ctx context.Context, winner standing) bool {
	leave := func(l bool) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.member.leaving = l
	}
	leave(true) // announced before asking, so that of two nodes leaving at once at least one notices the other
	for _, g := range o.askAll(ctx, winner.holders) {
		if g.GetClusterId() == winner.id && !g.GetLeaving() {
			return true
		}
	}
	leave(false)
	return false
}
