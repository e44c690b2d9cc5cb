package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file ends a rolling upgrade from release 0.4. When its last node has left, the leader commits the upgrade of the
// table. A node of 0.4 would skip that and all later writes, so from then on it gets no log, no vote and no table. It
// never catches up, and lets nobody in.

const (
	storeProtocol   = 3 // the mesh.Protocol from which nodes know the upgrade
	upgradedVersion = 2 // of the snapshot of an upgraded table
)

// errMissedUpgrade ends a node whose snapshot release 0.4 has taken after the upgrade.
var errMissedUpgrade = errors.New("ownership: release 0.4 has run on this data after the mesh was upgraded")

// upgradeLoop commits the upgrade, on the leader, as soon as it may.
func (o *Ownership) upgradeLoop(ctx context.Context, r *raft.Raft) error {
	for pause := catchUpPoll; wait.For(ctx, pause); pause = min(2*pause, o.cfg.VoterInterval) {
		o.fsm.mu.Lock()
		done, missed := o.fsm.table.records.Upgraded, o.fsm.missedUpgrade
		o.fsm.mu.Unlock()
		if missed {
			return fmt.Errorf("%w: move %s away, and the node gets it from the others", errMissedUpgrade, o.store.dir)
		}
		if !done && r.State() == raft.Leader && !o.hasRelease04(r) {
			_, _ = o.submit(ctx, o.self, command{kind: opPut, write: kv.Command{Upgrade: true}}) // or the next time
		}
	}
	return nil
}

// hasRelease04 reports whether a node of release 0.4 may belong to the mesh. A server of the group that is away may be
// one, until it is replaced.
func (o *Ownership) hasRelease04(r *raft.Raft) bool {
	members := o.deps.Members()
	away := func(s raft.Server) bool {
		id := mesh.NodeID(s.ID)
		return id != o.self && !slices.ContainsFunc(members, func(m mesh.NodeInfo) bool { return m.ID == id })
	}
	return slices.ContainsFunc(members, IsRelease04) || slices.ContainsFunc(serversOf(r), away) ||
		o.deps.AwaitsRelease04 != nil && o.deps.AwaitsRelease04()
}

// IsRelease04 reports whether a node does not know the upgrade.
func IsRelease04(n mesh.NodeInfo) bool { return n.Protocol < storeProtocol }

// CheckRelease returns an error for a node that is too old for this node's group. One of another group is left to the
// rules of groups.go. It does not block.
func (o *Ownership) CheckRelease(n mesh.NodeInfo) error {
	if !IsRelease04(n) || !o.upgraded() || n.RaftCluster != "" && n.RaftCluster != o.clusterID() {
		return nil
	}
	return fmt.Errorf("node %s (version %q) runs release 0.4, but all nodes of this mesh were upgraded, "+
		"and there is no way back: upgrade that node too (docs/operations/upgrade.md)", n.ID, n.Version)
}

// upgraded reports whether this node knows of the upgrade, from its log or from a voter.
func (o *Ownership) upgraded() bool {
	o.mu.Lock()
	f := o.fsm
	o.mu.Unlock()
	f.mu.Lock()
	inLog := f.table.records.Upgraded
	f.mu.Unlock()
	return inLog || o.CaughtUp() && o.records.Upgraded()
}

// refusesRelease reports and counts a request that is too old for the group.
func (o *Ownership) refusesRelease(protocol uint32) bool {
	if protocol >= storeProtocol || !o.upgraded() {
		return false
	}
	o.refuse(refusedBad)
	return true
}

// helloFence reports whether Raft streams from and to release 0.4 are refused. Nil refuses none.
type helloFence func() bool

// stamp completes a hello.
func (up helloFence) stamp(hello *ownershippb.RaftHello) *ownershippb.RaftHello {
	if hello.Protocol = mesh.Protocol; up == nil || !up() {
		hello.Version = wireVersion
	}
	return hello
}

func (up helloFence) admits(hello *ownershippb.RaftHello) bool {
	return hello.GetProtocol() >= storeProtocol || hello.GetVersion() != 0 && (up == nil || !up())
}

// noteUpgradeLocked looks at the result of each command.
func (f *fsm) noteUpgradeLocked(c kv.Command, r result) {
	f.missedUpgrade = f.missedUpgrade || len(c.Changes) > 0 && !f.table.records.Upgraded
	if c.Upgrade && r.changed {
		f.upgradedAt = r.index
		for s := range f.subs {
			s.loseLocked()
		}
	}
}

func (f *fsm) upgradeIndex() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.upgradedAt
}

func snapshotVersion(t *table) uint32 {
	if t.records.Upgraded {
		return upgradedVersion
	}
	return wireVersion
}
