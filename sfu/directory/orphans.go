package directory

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file handles empty rooms whose owner has failed. They have no edge that would replace the owner and end them. So after orphanTimeout the
// home of each takes it over. A request for such a room takes it over immediately; see callOnce.

const (
	orphanCheckInterval    = 10 * time.Second
	orphanTimeout          = time.Minute // a node that restarts within this time keeps its rooms
	maxConcurrentAdoptions = 16
)

// entries is an index of the ownership table.
type entries struct {
	owner map[mesh.RoomName]mesh.NodeID
	rooms map[mesh.NodeID]int       // number of rooms by owner
	gone  map[mesh.NodeID]time.Time // owners that are not alive, and since when
}

func newEntries() entries {
	return entries{owner: make(map[mesh.RoomName]mesh.NodeID), rooms: make(map[mesh.NodeID]int), gone: make(map[mesh.NodeID]time.Time)}
}

func (e *entries) update(name mesh.RoomName, o Ownership, ok bool) {
	if before, known := e.owner[name]; known {
		if e.rooms[before]--; e.rooms[before] == 0 {
			delete(e.rooms, before)
			delete(e.gone, before)
		}
		delete(e.owner, name)
	}
	if ok {
		e.owner[name] = o.Node
		e.rooms[o.Node]++
	}
}

// orphans returns the rooms of owners that have been dead for longer than orphanTimeout.
func (e *entries) orphans(now time.Time, alive func(mesh.NodeID) bool) (rooms []mesh.RoomName) {
	for node := range e.rooms {
		since, gone := e.gone[node]
		switch {
		case alive(node):
			delete(e.gone, node)
		case !gone:
			e.gone[node] = now
		case now.Sub(since) >= orphanTimeout:
			for name, owner := range e.owner {
				if owner == node {
					rooms = append(rooms, name)
				}
			}
		}
	}
	return rooms
}

// adoptOrphans takes over rooms of failed owners until ctx ends.
func (d *Directory) adoptOrphans(ctx context.Context) {
	tick := time.NewTicker(orphanCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			d.mu.Lock()
			rooms := d.entries.orphans(now, func(id mesh.NodeID) bool { return id == d.self || d.cluster.Alive(id) })
			own := d.unopenedLocked()
			d.mu.Unlock()
			for _, name := range own {
				d.adopt(name)
			}
			d.adoptAll(ctx, rooms)
		}
	}
}

// unopenedLocked returns the rooms that this node owns but has not open, so that nobody would end them. That happens if an entry arrives while its
// room is finishing here, or while the node has too many rooms.
func (d *Directory) unopenedLocked() (rooms []mesh.RoomName) {
	for name, owner := range d.entries.owner {
		if owner == d.self && d.rooms[name] == nil {
			rooms = append(rooms, name)
		}
	}
	return rooms
}

// Orphans returns the rooms of failed owners that this node will take over unless they return.
func (d *Directory) Orphans() (rooms []mesh.RoomName) {
	if !d.cluster.Quorum() {
		return nil
	}
	d.mu.Lock()
	if len(d.entries.gone) > 0 {
		for name, owner := range d.entries.owner {
			if _, gone := d.entries.gone[owner]; gone && !d.cluster.Alive(owner) {
				rooms = append(rooms, name)
			}
		}
	}
	d.mu.Unlock()
	return d.homedHere(rooms)
}

// homedHere filters rooms in place for those whose home this node is.
func (d *Directory) homedHere(rooms []mesh.RoomName) []mesh.RoomName {
	if len(rooms) == 0 {
		return nil
	}
	nodes := slices.DeleteFunc(slices.Clone(d.cluster.Live()), func(id mesh.NodeID) bool {
		return id != d.self && !d.cluster.Alive(id)
	})
	return slices.DeleteFunc(rooms, func(name mesh.RoomName) bool {
		o, _ := d.deps.Owners.Lookup(name)
		return !slices.Contains(cluster.HomesAmong(d.cluster.Among(pinOf(o), nodes), string(name), 1), d.self)
	})
}

// adoptAll takes over the rooms whose home this node is.
func (d *Directory) adoptAll(ctx context.Context, rooms []mesh.RoomName) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentAdoptions)
	for _, name := range d.homedHere(rooms) {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if o, ok := d.deps.Owners.Lookup(name); ok {
				d.takeOver(ctx, name, o)
			}
		})
	}
	wg.Wait()
}

// takeOver makes this node the owner of a room if its owner has failed, and the room may be here. It returns the resulting entry.
func (d *Directory) takeOver(ctx context.Context, name mesh.RoomName, o Ownership) Ownership {
	if o.Node == d.self || d.cluster.Alive(o.Node) || ctx.Err() != nil || !d.cluster.Inside(pinOf(o), d.self) {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	now, err := d.deps.Owners.Reassign(ctx, name, o.Epoch, d.self)
	if err != nil { // another node was faster, or there is no quorum
		d.log.Debug("room not taken over", "room", name, "err", err)
		return o
	}
	return now
}
