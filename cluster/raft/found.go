package raft

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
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
	caller := o.member.mentionedBy
	o.mu.Unlock()
	if caller != "" {
		return fmt.Sprintf("gossip to find the mesh of %s, which mentioned its group. "+
			"If that mesh is permanently lost, stop this node and remove %s", caller, o.groupPath())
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
	if o.member.cluster == "" && o.member.mentionedBy == "" {
		o.member.mentionedBy = from
		// It has to outlast a restart. On a disk that cannot store it, no group can be founded either.
		_ = o.writeGroupFile(remembered{MentionedBy: from})
	}
}

// found starts a new group that consists of this node. The group's ID is stored in
// the folder first, because Raft state without an ID could not be told from another group's.
func (o *Ownership) found(r *raft.Raft) error {
	id := newClusterID(foundedPrefix, time.Now())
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
	if err := r.BootstrapCluster(o.alone()).Error(); err != nil {
		return fmt.Errorf("ownership: start a group: %w", err)
	}
	if err := o.endRecovery(r); err != nil {
		return err
	}
	o.log.Info("new group started", "cluster", id)
	o.adopt(id)
	return nil
}

// alone returns the configuration of a new group.
func (o *Ownership) alone() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(o.self), Address: raft.ServerAddress(o.self)}}}
}

func (o *Ownership) isFounding() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.member.founding
}
