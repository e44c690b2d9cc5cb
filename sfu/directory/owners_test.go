package directory

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// publish updates every node with quorum from the table.
func (c *testMesh) publish() {
	type change struct {
		n    *node
		name mesh.RoomName
		o    Ownership
		ok   bool
	}
	var changes []change
	c.mu.Lock()
	for _, n := range c.nodes {
		if n.dead || !n.quorum || n.lags {
			continue
		}
		n.behind = false
		for name, o := range c.table {
			if n.view[name] != o {
				n.view[name] = o
				changes = append(changes, change{n, name, o, true})
			}
		}
		for name, o := range n.view {
			if _, ok := c.table[name]; !ok {
				delete(n.view, name)
				changes = append(changes, change{n, name, o, false})
			}
		}
	}
	c.mu.Unlock()
	for _, x := range changes {
		c.mu.Lock()
		watchers := slices.Clone(x.n.watchers)
		c.mu.Unlock()
		for _, w := range watchers {
			w(x.name, x.o, x.ok)
		}
	}
}

var (
	errQuorum = errors.New("no quorum")
	errStale  = errors.New("stale epoch")
)

// table runs f on the table like Raft: only with quorum, one call at a time, after 20 ms.
func (n *node) commit(ctx context.Context, name mesh.RoomName, f func(Ownership, bool) (Ownership, bool)) (Ownership, error) {
	if wait.For(ctx, 20*time.Millisecond); n.c.slowTable.Load() {
		wait.For(ctx, 2*time.Second)
	}
	n.c.mu.Lock()
	if !n.quorum || n.dead {
		n.c.mu.Unlock()
		<-ctx.Done()
		return Ownership{}, errQuorum
	}
	o, ok := n.c.table[name]
	if o, ok = f(o, ok); ok {
		n.c.table[name] = o
	} else {
		delete(n.c.table, name)
	}
	n.c.mu.Unlock()
	n.c.publish()
	return o, nil
}

var (
	_ SettingsStore = (*node)(nil)
	_ Arbiter       = (*node)(nil)
)

func (n *node) Claim(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time) (Ownership, error) {
	return n.ClaimWith(ctx, room, id, created, "")
}

func (n *node) Describe(ctx context.Context, room mesh.RoomName, epoch uint64, settings string) error {
	if n.c.fullTable.Load() {
		settings = ""
	}
	o, err := n.commit(ctx, room, func(o Ownership, ok bool) (Ownership, bool) {
		if ok && o.Epoch == epoch {
			o.Settings = settings
		}
		return o, ok
	})
	if err == nil && o.Epoch != epoch {
		return errStale
	}
	return err
}

func (n *node) ClaimWith(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time, settings string) (Ownership, error) {
	return n.commit(ctx, room, func(o Ownership, ok bool) (Ownership, bool) {
		if !ok {
			n.c.epoch++
			o = Ownership{Node: n.id, Epoch: n.c.epoch, ID: id, Created: created, Settings: settings}
		}
		return o, true
	})
}

func (n *node) Release(ctx context.Context, room mesh.RoomName, epoch uint64) error {
	o, err := n.commit(ctx, room, func(o Ownership, ok bool) (Ownership, bool) { return o, ok && o.Epoch != epoch })
	if o.Epoch != 0 && o.Epoch != epoch {
		return errStale
	}
	return err
}

func (n *node) Reassign(ctx context.Context, room mesh.RoomName, epoch uint64, to mesh.NodeID) (Ownership, error) {
	return n.commit(ctx, room, func(o Ownership, ok bool) (Ownership, bool) {
		if ok && o.Epoch == epoch {
			n.c.epoch++
			o.Node, o.Epoch = to, n.c.epoch
		}
		return o, ok
	})
}

func (n *node) Lookup(room mesh.RoomName) (Ownership, bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	o, ok := n.view[room]
	return o, ok
}

func (n *node) Watch(f func(mesh.RoomName, Ownership, bool)) func() {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.watchers = append(n.watchers, f)
	return func() {}
}

func (n *node) Current(ctx context.Context, room mesh.RoomName) (Ownership, bool, error) {
	o, err := n.commit(ctx, room, func(o Ownership, ok bool) (Ownership, bool) { return o, ok })
	return o, o.Epoch != 0, err
}

func (n *node) MarkDeleted(ctx context.Context, id mesh.RoomID) error {
	_, _, err := n.Current(ctx, "")
	if err == nil {
		n.c.deleted.Store(id, true)
	}
	return err
}

func (n *node) Deleted(id mesh.RoomID) bool {
	_, ok := n.c.deleted.Load(id)
	return ok
}

func (*node) Tombstones(mesh.RoomID) (added, dropped uint64) { return 0, 0 }

func (n *node) CaughtUp() bool {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return !n.behind
}
