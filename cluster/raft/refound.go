package raft

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A group is lost when half or more of its voters have lost their logs or were revoked, and all others have answered. Then the node with the
// best copy of the table founds another group from that.

const (
	refoundEpochs   = 1000 // epochs that a lost group may have assigned without this node's knowledge
	lossReportedFor = 24 * time.Hour
)

// These errors end Raft on the node that replaces a lost group.
var (
	errRefoundsFromLog  = errors.New("ownership: the group is replaced from this node's log")
	errRefoundsFromView = errors.New("ownership: the group is replaced from this node's view")
)

// lossFile has the latest loss, so that its warning outlasts a restart.
const lossFile = "loss.json"

// loss is an event that may have undone committed entries.
type loss struct {
	What string    `json:"what"`
	At   time.Time `json:"at"`
}

// Warning tells an operator that committed changes may have been lost within the last day. It is empty otherwise.
func (o *Ownership) Warning() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.loss.At) > lossReportedFor {
		return ""
	}
	return fmt.Sprintf("%s: check the keys, projects, removals and rooms that were changed shortly before %s",
		o.loss.What, o.loss.At.UTC().Format(time.RFC3339))
}

func (o *Ownership) noteLoss(what string) {
	l := loss{what, time.Now()}
	text, _ := json.Marshal(l) // plain data
	if err := disk.Replace(filepath.Join(o.cfg.DataDir, lossFile), text, 0o600); err != nil {
		o.log.Warn("the warning of lost changes is not stored, and ends with a restart", "err", err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.loss = l
}

// recallLoss reads lossFile, before Run.
func (o *Ownership) recallLoss() {
	if text, err := os.ReadFile(filepath.Join(o.cfg.DataDir, lossFile)); err == nil {
		_ = json.Unmarshal(text, &o.loss) // A damaged file gives no warning.
	}
}

// awaitsToRefound returns what this node waits for before it may replace a lost group, or "" if it may do so now.
func (o *Ownership) awaitsToRefound(s groupStatus, c census) string {
	if len(c.silent) > 0 { // one of them may be replacing it right now
		return "an answer from " + joinIDs(c.silent)
	}
	for id, g := range c.answers {
		if other := g.GetClusterId(); other != "" && other != s.id {
			return fmt.Sprintf("%s to announce its group", id)
		}
	}
	if best := c.bestCopy(s.nodes); best != o.self {
		return fmt.Sprintf("%s to start a group in place of the lost one", best)
	}
	if o.store.recovering.Load() && o.deps.Awaits != nil { // the voters that it knows may be those of long ago
		return o.deps.Awaits()
	}
	return ""
}

// bestCopy returns the first of the nodes with the most recent table. A log counts only if none ends in a later term, because its last
// entries may never have been committed. All entries of a view were.
func (c census) bestCopy(nodes []mesh.NodeID) (best mesh.NodeID) {
	var term uint64
	for _, id := range nodes {
		term = max(term, c.answers[id].GetLastLogTerm())
	}
	for _, id := range nodes {
		g := c.answers[id]
		superseded := g.GetCouldRefound() == g.GetLastLogIndex()+1 && g.GetLastLogTerm() != 0 && g.GetLastLogTerm() < term
		if !superseded && (best == "" || g.GetCouldRefound() > c.answers[best].GetCouldRefound()) {
			best = id
		}
	}
	return best
}

// refound returns the error that has Run replace a lost group.
func (o *Ownership) refound(r *raft.Raft, s groupStatus) error {
	o.log.Warn("too few voters have the group's log: this node starts another group from the best copy", "cluster", s.id, "voters", s.voters, "logs", s.logs)
	if !s.intact() {
		o.noteLoss("most voters have lost their Raft log, and the mesh continues from this node's copy, which may lack the latest changes")
	}
	if last := r.LastIndex(); last > 0 && last >= o.view.newest(s.id) {
		return o.restart(s.id, errRefoundsFromLog)
	}
	return o.restart(s.id, errRefoundsFromView)
}

// refoundFromLog creates a group that consists of this node, from its log. Raft must not be running.
func (o *Ownership) refoundFromLog() error {
	if err := o.load(); err != nil {
		return err
	}
	return o.replaceGroup("", func(addresses raft.Transport) error {
		return raft.RecoverCluster(o.raftConfig(), refoundingFSM{newFSM(func(error) {})}, o.store.logs, o.store.bolt, o.store.snapshots, addresses, o.alone())
	})
}

// refoundFromView is like refoundFromLog, with the rooms and records as last seen. Only logs have the uses of join tokens, which are
// counted from zero.
func (o *Ownership) refoundFromView() error {
	if err := o.renew(o.store.putAside); err != nil {
		return err
	}
	t := o.view.table()
	t.records = o.records.Table()
	suffix := ""
	if t.index == 0 {
		suffix = emptySuffix
	}
	return o.replaceGroup(suffix, func(addresses raft.Transport) error {
		sink, err := o.store.snapshots.Create(raft.SnapshotVersionMax, max(t.index, 1), 1, o.alone(), 1, addresses)
		if err != nil {
			return err
		}
		return (&fsmSnapshot{table: t}).Persist(sink)
	})
}

// replaceGroup gives the store a new group ID, has its first snapshot written, and opens it again.
func (o *Ownership) replaceGroup(idSuffix string, write func(addresses raft.Transport) error) error {
	founded := time.Now()
	if earliest := foundedAt(o.clusterID()).Add(time.Second); founded.Before(earliest) { // the successor is the younger one, whatever the clocks say
		founded = earliest
	}
	if err := o.store.setCluster(newClusterID(refoundedPrefix, founded) + idSuffix); err != nil { // first, so that two groups never have the same ID
		return err
	}
	_, addresses := raft.NewInmemTransport(raft.ServerAddress(o.self))
	if err := write(addresses); err != nil {
		return fmt.Errorf("ownership: replace the group in %s: %w", o.store.dir, err)
	}
	if err := errors.Join(o.store.setRecovering(false), o.store.close()); err != nil {
		return err
	}
	return o.load()
}

// refoundingFSM skips the epochs that lost voters may have assigned.
type refoundingFSM struct{ *fsm }

// Snapshot implements raft.FSM.
func (f refoundingFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.table.clone()
	t.epoch += refoundEpochs
	return &fsmSnapshot{table: t}, nil
}

// newest returns the Raft index of the latest change of a group that is known to this node.
func (v *view) newest(cluster string) uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.cluster != cluster {
		return 0
	}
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
	t.epoch, t.index, t.entries = v.epoch+refoundEpochs, v.index, maps.Clone(v.entries)
	for room, c := range v.claimed {
		t.entries[room] = c.entry
		t.epoch, t.index = max(t.epoch, c.entry.Epoch+refoundEpochs), max(t.index, c.index)
	}
	for _, e := range t.entries {
		t.countSettings(e.Room.Project(), counted(e.Settings))
	}
	return t
}
