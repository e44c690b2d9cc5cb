package calls

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps the placement of the database, which is a record in Raft. As with projects, each node has a copy on disk, and puts back what Raft
// lacks: after an upgrade, a restore, or when its group has given way to another.

const (
	placementKey = "database"

	keeperFile        = "keeper.json"
	interimKeeperFile = "interim.json"
	hadFile           = "had-database"
)

// placement says where the database is, and which one is the mesh's.
type placement struct {
	Keeper     keeper `json:"keeper,omitzero"`       // of the SQLite file; its Since identifies the database
	Adopted    uint32 `json:"adopted,omitzero"`      // when a file of an operator last replaced it, in Unix seconds; 0 if never
	Checkpoint int32  `json:"checkpoint,omitzero"`   // the SQLite file has at least this one; wraps around; 0 if unknown
	Interim    keeper `json:"interim,omitzero"`      // of the timelines, until the mesh has a database
	Had        bool   `json:"had_database,omitzero"` // the mesh has had a database, in either engine
}

// keeper is a node with an SQLite file. The zero value is none.
type keeper struct {
	Node  mesh.NodeID `json:"node"`
	Since time.Time   `json:"since,omitzero"` // UTC
}

func (k keeper) compare(o keeper) int {
	return cmp.Or(k.Since.Compare(o.Since), cmp.Compare(k.Node, o.Node))
}

// merge joins two placements, in any order. The earlier keeper stays, because the later one was chosen by a node that had lost its disk and took
// itself for a new mesh. Of two interim keepers the later one stays.
func (p placement) merge(o placement) placement {
	switch order := o.Keeper.compare(p.Keeper); {
	case o.Keeper.Node == "":
	case p.Keeper.Node == "" || order < 0:
		p.Keeper, p.Adopted, p.Checkpoint = o.Keeper, o.Adopted, o.Checkpoint
	case order == 0 && o.outdates(p.Adopted, p.Checkpoint):
		p.Adopted, p.Checkpoint = o.Adopted, o.Checkpoint
	}
	if o.Interim.compare(p.Interim) > 0 {
		p.Interim = o.Interim
	}
	if p.Had = p.Had || o.Had; p.placed() {
		p.Interim = keeper{}
	}
	return p
}

// placed reports whether the mesh has had a database, or has chosen the node for one. A keeper must not set Had: one of release fc90cf29 announces
// itself first, and creates its file only if no node then answers with Had.
func (p placement) placed() bool { return p.Had || p.Keeper.Node != "" }

// outdates reports whether the placement names a later file, or a later checkpoint of the same one.
func (p placement) outdates(adopted uint32, checkpoint int32) bool {
	return p.Adopted > adopted || p.Adopted == adopted && isAfter(p.Checkpoint, checkpoint)
}

// isAfter compares checkpoints as serial numbers (RFC 1982).
func isAfter(a, b int32) bool { return a != 0 && (b == 0 || a-b > 0) }

// origin identifies the file in the users that were read from it, so it changes with a restore. It is 0 without a keeper.
func (p placement) origin() int64 { return cmp.Or(int64(p.Adopted), max(p.Keeper.Since.Unix(), 0)) }

func decodePlacement(data string) (p placement) {
	_ = json.Unmarshal([]byte(data), &p) // It is empty before the first Put.
	return p
}

func readPlacement(dir string) placement {
	read := func(file string) (k keeper) {
		if text, err := os.ReadFile(filepath.Join(dir, file)); err != nil || json.Unmarshal(text, &k) != nil {
			return keeper{} // Raft has it.
		}
		return k
	}
	_, err := os.Stat(filepath.Join(dir, hadFile))
	return placement{}.merge(placement{Keeper: read(keeperFile), Interim: read(interimKeeperFile), Had: err == nil})
}

// savePlacement brings the copy on disk up to date. It has no checkpoint, so it changes only a few times in the life of a mesh.
func (d *database) savePlacement() error {
	d.saving.Lock()
	defer d.saving.Unlock()
	p := d.placement()
	var err error
	write := func(file string, k, saved keeper) {
		if k.Node != "" && k != saved {
			text, _ := json.Marshal(k) // plain data
			err = errors.Join(err, disk.Replace(filepath.Join(d.s.deps.Dir, file), text, 0o600))
		}
	}
	write(keeperFile, p.Keeper, d.saved.Keeper)
	write(interimKeeperFile, p.Interim, d.saved.Interim)
	if p.Had && !d.saved.Had {
		err = errors.Join(err, disk.Replace(filepath.Join(d.s.deps.Dir, hadFile), nil, 0o600))
	}
	if err == nil {
		d.saved = p
	}
	return err
}

// placement returns what this node knows.
func (d *database) placement() placement { return d.learn(placement{}) }

// learn merges a placement with this node's and Raft's, and returns the result.
func (d *database) learn(o placement) placement {
	view := d.raft.View()
	d.mu.Lock()
	defer d.mu.Unlock()
	if view != d.view {
		d.view, o = view, o.merge(decodePlacement(view.Records[placementKey].Data))
	}
	before := d.known
	if d.known = before.merge(o); d.known.Interim != before.Interim {
		d.interimSeen = time.Now()
	}
	if at := adoptedAt(d.stamp); at > d.known.Adopted && d.keeps(d.known) {
		d.known.Adopted, d.known.Checkpoint = at, d.stamp.Checkpoint
	}
	if d.known.Adopted != before.Adopted || d.known.placed() != before.placed() {
		wait.Wake(d.placed)
	}
	return d.known
}

// place commits a change of the placement, with all that this node knows and Raft lacks.
func (d *database) place(ctx context.Context, change func(*placement)) error {
	var p placement
	err := changeRecord(ctx, d.raft, placementKey, func(data string) (string, error) {
		stored := decodePlacement(data)
		p = d.learn(stored)
		change(&p)
		if p = stored.merge(p); p == stored {
			return data, nil
		}
		text, err := json.Marshal(p)
		return string(text), err
	})
	if err == nil {
		d.learn(p)
	}
	return err
}

// keeps reports whether this node's SQLite file is the one that a placement is about.
func (d *database) keeps(p placement) bool {
	return p.Keeper.Node != "" && cmp.Or(d.s.cfg.DatabaseNode, p.Keeper.Node) == d.s.self
}

// keeperNode returns the node with the SQLite file. It is empty with PostgreSQL, and before the mesh has chosen one.
func (d *database) keeperNode() mesh.NodeID {
	if d.s.cfg.Database != "" {
		return ""
	}
	return cmp.Or(d.s.cfg.DatabaseNode, d.placement().Keeper.Node)
}

// keeperOrCandidate returns the keeper, or the node that is to become it: the interim keeper if that is there and keeps its disk, or else
// the first member.
func (d *database) keeperOrCandidate(ctx context.Context) (mesh.NodeID, error) {
	if d.keeperNode() == "" {
		if err := d.awaitCaughtUp(ctx); err != nil {
			return "", err
		}
	}
	node := d.s.SessionsNode()
	if d.keeperNode() == "" && d.s.member(node).Ephemeral && !d.raft.Mixed() {
		node = d.s.firstMember()
	}
	return node, nil
}

func (d *database) awaitCaughtUp(ctx context.Context) error {
	for until := time.Now().Add(raftTimeout); !d.s.deps.Joined() || !d.raft.View().CaughtUp; {
		if time.Now().After(until) || !wait.For(ctx, decideRetry) {
			return errNotCaughtUp
		}
	}
	return nil
}

// maintains reports whether this node does the periodic work on the database: the keeper, or with PostgreSQL the first member.
func (d *database) maintains() bool {
	return d.keeperNode() == d.s.self || d.s.cfg.Database != "" && d.s.firstMember() == d.s.self
}

// firstMember returns the first member by name that is not known to be silent. Ephemeral ones come last, unless a node of release fc90cf29
// has to make the same choice.
func (s *Service) firstMember() mesh.NodeID {
	members := s.members()
	fixed := func(id mesh.NodeID) bool { return !s.member(id).Ephemeral && s.answers(id) }
	if i := slices.IndexFunc(members, fixed); i >= 0 && !s.db.raft.Mixed() {
		return members[i]
	}
	return members[slices.IndexFunc(members, s.answers)]
}

// member returns what gossip says of a node, or the zero value.
func (s *Service) member(id mesh.NodeID) mesh.NodeInfo {
	for _, m := range s.cluster.Members() {
		if m.ID == id {
			return m
		}
	}
	return mesh.NodeInfo{}
}

// answers reports whether a member is not known to be silent.
func (s *Service) answers(member mesh.NodeID) bool {
	defer s.cluster.Watch(member)() // A member that gossip has only just listed then does not count as gone.
	return !s.cluster.Gone(member)
}

// Nodes of release fc90cf29 know the placement only from messages. The rest of this file serves them.

// learnFrom takes the placement in a message. Such a node names calls.database_node as a keeper without a time.
func (d *database) learnFrom(p placement) {
	if p.Keeper.Since.IsZero() {
		p.Keeper = keeper{}
	}
	if p != (placement{}) {
		d.learn(p)
	}
}

// askLastRelease learns what such nodes know, before this one creates a file.
func (d *database) askLastRelease(ctx context.Context) error {
	if !d.raft.Mixed() {
		return nil
	}
	return d.s.askAll(ctx, new(request), func(a *answer) { d.learnFrom(a.placement) })
}

// tellLastRelease sends the placement to some nodes. With compare they answer in kind.
func (d *database) tellLastRelease(compare bool, nodes ...mesh.NodeID) {
	if !d.raft.Mixed() {
		return
	}
	n := &notice{placement: d.placement(), Compare: compare}
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	for _, node := range nodes {
		d.s.sendLocked(node, n)
	}
}
