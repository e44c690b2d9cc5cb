package db

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file chooses the node that hosts the SQLite file.

// hosts reports whether this node's SQLite file is the one that a placement is about.
func (d *DB) hosts(p Placement) bool {
	return p.Host.Node != "" && cmp.Or(d.cfg.Node, p.Host.Node) == d.self
}

// Host returns the node with the SQLite file. It is empty with PostgreSQL, and before the mesh has chosen one.
func (d *DB) Host() mesh.NodeID {
	if d.IsPostgres() {
		return ""
	}
	return cmp.Or(d.cfg.Node, d.Placement().Host.Node)
}

// hostOrCandidate returns the host, or the node that is to become it: the interim host if that is there and keeps its disk, or else
// the first member.
func (d *DB) hostOrCandidate(ctx context.Context) (mesh.NodeID, error) {
	if d.Host() == "" {
		if err := d.awaitCaughtUp(ctx); err != nil {
			return "", err
		}
	}
	node := d.TimelinesNode()
	if d.Host() == "" && d.member(node).Ephemeral {
		node = d.firstMember()
	}
	return node, nil
}

func (d *DB) awaitCaughtUp(ctx context.Context) error {
	for until := time.Now().Add(RaftTimeout); !d.deps.Joined() || !d.raft.View().CaughtUp; {
		if time.Now().After(until) || !wait.For(ctx, pollInterval) {
			return errNotCaughtUp
		}
	}
	return nil
}

// Maintains reports whether this node does the periodic work on the database: the host, or with PostgreSQL the first member.
func (d *DB) Maintains() bool {
	return d.Host() == d.self || d.IsPostgres() && d.firstMember() == d.self
}

// firstMember returns the first member by name that is not known to be silent. Ephemeral ones come last.
func (d *DB) firstMember() mesh.NodeID {
	members := d.cluster.MemberIDs()
	fixed := func(id mesh.NodeID) bool { return !d.member(id).Ephemeral && d.answers(id) }
	if i := slices.IndexFunc(members, fixed); i >= 0 {
		return members[i]
	}
	return members[slices.IndexFunc(members, d.answers)]
}

// member returns what gossip says of a node, or the zero value.
func (d *DB) member(id mesh.NodeID) mesh.NodeInfo {
	for _, m := range d.cluster.Members() {
		if m.ID == id {
			return m
		}
	}
	return mesh.NodeInfo{}
}

// answers reports whether a member is not known to be silent.
func (d *DB) answers(member mesh.NodeID) bool {
	defer d.cluster.Watch(member)() // A member that gossip has only just listed then does not count as gone.
	return !d.cluster.Gone(member)
}

// hostRestarted reports once for each process of the host that it is there.
func (d *DB) hostRestarted() bool {
	process := d.member(d.Host()).Incarnation
	return process != 0 && d.cluster.Quorum() && d.probed.Swap(process) != process
}

// Unverified reports whether a request should test the database before anybody needs it: this node has yet to open it, or its host has restarted.
func (d *DB) Unverified() bool {
	return d.Opened() == nil && (d.IsPostgres() || d.Host() == d.self || d.hostRestarted())
}
