package calls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file chooses the node that keeps the SQLite file. Every node remembers it on disk, so that no other node begins an empty database while it is away.
// Each node compares what it knows with one home, which tells all nodes if it learns something. That happens once or twice in the life of a database.

const keeperFile = "keeper.json"

// keeper is the node with the SQLite file. If two claim it, the earlier one stays.
type keeper struct {
	Node  mesh.NodeID `json:"node"`
	Since time.Time   `json:"since,omitzero"` // zero if it is configured
}

func readKeeper(dir, file string) *keeper {
	var k keeper
	if text, err := os.ReadFile(filepath.Join(dir, file)); err != nil || json.Unmarshal(text, &k) != nil || k.Node == "" {
		return nil // the other nodes know it
	}
	return &k
}

func (k *keeper) write(dir, file string) error {
	text, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return disk.Replace(filepath.Join(dir, file), text, 0o600)
}

func (d *database) knownKeeper() *keeper {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.keeper
}

// learn takes a keeper, unless an earlier one is known or one is configured. k may be nil.
func (d *database) learn(k *keeper) {
	if k == nil || k.Node == "" || d.s.cfg.DatabaseNode != "" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.keeper
	if old != nil && (k.Since.After(old.Since) || k.Since.Equal(old.Since) && k.Node >= old.Node) {
		return
	}
	d.keeper = k
	if old != nil && old.Node == d.s.self && k.Node != old.Node {
		d.s.log.Warn("another node keeps the calls database; the file of this node is no longer used", "node", string(k.Node))
	}
	if err := k.write(d.s.deps.Dir, keeperFile); err != nil {
		d.s.log.Warn("keeper of the calls database not saved", "err", err)
	}
}

func (d *database) describe() *notice {
	return &notice{Keeper: d.knownKeeper(), Interim: d.knownInterim(), HadDatabase: d.had.Load()}
}

func (d *database) home() mesh.NodeID { return d.s.cluster.Homes("database", 1)[0] }

// compare tells the home what this node knows of the database, if the home is a new one or again is set. The home answers in kind.
func (d *database) compare(again bool) {
	home, n := d.home(), d.describe()
	d.mu.Lock()
	n.Compare, d.toldTo = again || home != d.toldTo, home
	d.mu.Unlock()
	if n.Compare {
		d.tell(n, home)
	}
}

func (d *database) takeNotice(peer mesh.NodeID, n *notice) {
	if n.Keeper == nil && n.Interim == nil && !n.HadDatabase && !n.Compare {
		return
	}
	before := d.describe()
	d.learn(n.Keeper)
	d.learnInterim(n.Interim)
	d.learnHad(n.HadDatabase)
	switch now := d.describe(); {
	case !n.Compare:
	case now.Keeper != before.Keeper || now.Interim != before.Interim || now.HadDatabase != before.HadDatabase:
		d.tellAll()
	default:
		d.tell(now, peer)
	}
}

func (d *database) tellAll() { d.tell(d.describe(), d.s.cluster.Others()...) }

func (d *database) tell(n *notice, nodes ...mesh.NodeID) {
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	for _, node := range nodes {
		d.s.sendLocked(node, n)
	}
}

// keeperOrCandidate returns the keeper, or the node that is to become it: the interim keeper if that is there, or else the first by name.
// All nodes have to choose alike.
func (d *database) keeperOrCandidate(ctx context.Context) (mesh.NodeID, error) {
	for {
		if k := d.knownKeeper(); k != nil {
			return k.Node, nil
		}
		if d.s.deps.Joined() {
			if interim := d.presentInterim(); interim != "" {
				return interim, nil
			}
			return d.s.firstMember(), nil
		}
		if !wait.For(ctx, decideRetry) {
			return "", errors.New("this node has not heard from the other nodes yet")
		}
	}
}

// firstMember returns the first member by name that is not known to be silent.
func (s *Service) firstMember() mesh.NodeID {
	members := s.members()
	return members[slices.IndexFunc(members, s.answers)]
}

// answers reports whether a member is not known to be silent.
func (s *Service) answers(member mesh.NodeID) bool {
	defer s.cluster.Watch(member)() // A member that gossip has only just listed then does not count as gone.
	return !s.cluster.Gone(member)
}

// claim makes this node the keeper if no node knows one. It fails if another node is the keeper.
func (d *database) claim(ctx context.Context) error {
	if _, err := d.keeperOrCandidate(ctx); err != nil {
		return err
	}
	if d.knownKeeper() == nil { // Of many requests at once, one asks the other nodes.
		select {
		case d.claiming <- struct{}{}:
			defer func() { <-d.claiming }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if d.knownKeeper() == nil {
		if err := d.s.askAll(ctx, new(request), func(a *answer) { d.learn(a.Keeper) }); err != nil {
			return err
		}
		if d.knownKeeper() == nil {
			d.claimed.Store(d.s.Now().UnixMilli())
			d.learn(&keeper{Node: d.s.self, Since: time.UnixMilli(d.claimed.Load()).UTC()})
			d.tellAll()
		}
	}
	if k := d.knownKeeper(); k.Node != d.s.self {
		return fmt.Errorf("it does not keep the database, node %s does: calls.database_node must be the same on all nodes", k.Node)
	}
	return nil
}
