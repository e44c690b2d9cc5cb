package raft

import (
	"fmt"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file shares the table between projects. The leader refuses a command before it is in the log, so the tables of
// all releases stay the same. A command that adds nothing is never refused.

const (
	maxAllBytes       = 320 << 20 // of all rooms
	maxBytesOfProject = 64 << 20  // the same for each project but the default one
	entryBytes        = 40        // what a snapshot has of an entry besides its strings
)

// load is what some rooms take of the table.
type load struct {
	rooms int
	long  int // bytes of long settings
	bytes int // with those
}

func loadOf(e Entry) load {
	if e.Room == "" {
		return load{}
	}
	names := len(e.Room) + len(e.ID) + len(e.Owner) + len(e.ConfigDigest)
	return load{1, counted(e.Settings), entryBytes + names + len(e.Settings)}
}

func (l load) plus(m load) load { return load{l.rooms + m.rooms, l.long + m.long, l.bytes + m.bytes} }

func (l load) minus(m load) load { return load{l.rooms - m.rooms, l.long - m.long, l.bytes - m.bytes} }

// usage is the load of a table. The zero value is that of an empty one.
type usage struct {
	all      load
	projects map[mesh.Project]load
	records  int // bytes
}

func usageOf(t *table) (u usage) {
	for _, e := range t.entries {
		u.replace(Entry{}, e)
	}
	u.records = t.records.Bytes()
	return u
}

func (u *usage) bytes() int { return u.all.bytes + u.records }

// replace notes a change of one room. An entry is zero if the room is not open.
func (u *usage) replace(before, after Entry) {
	u.add(max(before.Room, after.Room).Project(), loadOf(after).minus(loadOf(before)))
}

func (u *usage) add(p mesh.Project, l load) {
	if l == (load{}) {
		return
	}
	if u.projects == nil {
		u.projects = map[mesh.Project]load{}
	}
	u.all, u.projects[p] = u.all.plus(l), u.projects[p].plus(l)
	if u.projects[p] == (load{}) {
		delete(u.projects, p)
	}
}

// growthOf returns what a command adds to the load, given its room's entry.
func growthOf(c command, current Entry) load {
	next := current
	switch {
	case c.kind == opClaim && current.Room == "":
		next = Entry{Room: c.room, ID: c.id, Owner: c.node, ConfigDigest: c.digest, Settings: c.settings}
	case c.kind == opDescribe && c.epoch == current.Epoch:
		next.Settings = c.settings
	}
	l := loadOf(next).minus(loadOf(current))
	return load{l.rooms, max(l.long, 0), max(l.bytes, 0)}
}

// spaceError says why a project may not grow. It matches ErrTableFull.
type spaceError string

var errNoSpace error = spaceError("the project's space for rooms is used up")

// Error implements error.
func (e spaceError) Error() string { return string(e) }

// Is reports whether target is ErrTableFull.
func (e spaceError) Is(target error) bool { return target == ErrTableFull }

// checkShare returns an error if a project with a load may not grow, in a table with the load all. A project gets at
// most as much as remains free. The default one gets seven times that, and everything while it is alone.
func checkShare(p mesh.Project, own, all, growth load, multiTenant bool) error {
	for _, r := range []struct {
		what             string
		own, all, growth int
		total, ofProject int
		unit             int
	}{
		{"open rooms", own.rooms, all.rooms, growth.rooms, MaxEntries, MaxEntries, 1},
		{"MiB of room metadata", own.long, all.long, growth.long, maxAllSettings, maxOfProject, 1 << 20},
		{"MiB of rooms and metadata", own.bytes, all.bytes, growth.bytes, maxAllBytes, maxBytesOfProject, 1 << 20},
	} {
		limit := max(r.total-(r.all-r.own), 0) // what the other projects leave
		switch {
		case p != mesh.DefaultProject:
			limit = min(limit/2, r.ofProject)
		case multiTenant:
			limit -= limit / 8
		}
		if r.growth > 0 && r.own+r.growth > limit {
			return spaceError(fmt.Sprintf("project %s has space for %d %s, and that is used up",
				p, limit/r.unit, r.what))
		}
	}
	return nil
}

// reserve returns what a command adds to its project, or to its space of the key-value store, and counts that as used
// until unreserve. It returns an error if there is no room for it.
func (f *fsm) reserve(c command, multiTenant bool) (load, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c.kind == opPut {
		bytes, err := f.table.records.Growth(c.write, f.writing[c.write.Space()])
		f.writing[c.write.Space()] += bytes
		return load{bytes: bytes}, err
	}
	p, growth := c.room.Project(), growthOf(c, f.table.entries[c.room])
	own, all := f.usage.projects[p].plus(f.growing.projects[p]), f.usage.all.plus(f.growing.all)
	if err := checkShare(p, own, all, growth, multiTenant); err != nil {
		return load{}, err
	}
	f.growing.add(p, growth)
	return growth, nil
}

func (f *fsm) unreserve(c command, growth load) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c.kind == opPut {
		f.writing[c.write.Space()] -= growth.bytes
		return
	}
	f.growing.add(c.room.Project(), load{}.minus(growth))
}

// CheckSpace returns an error wrapping ErrTableFull if, as far as this node knows, the room's project has no space to
// open it with these settings or to change it to them. It does not block.
func (o *Ownership) CheckSpace(room mesh.RoomName, settings string) error {
	if e, open := o.Lookup(room); open {
		return o.checkSpace(command{kind: opDescribe, room: room, epoch: e.Epoch, settings: settings})
	}
	return o.checkSpace(command{kind: opClaim, room: room, node: o.self, settings: settings})
}

func (o *Ownership) checkSpace(c command) error {
	p, multiTenant, v := c.room.Project(), o.multiTenant(), o.view
	v.mu.Lock()
	defer v.mu.Unlock()
	return checkShare(p, v.usage.projects[p], v.usage.all, growthOf(c, v.entries[c.room]), multiTenant)
}

func (o *Ownership) multiTenant() bool { return o.deps.MultiTenant != nil && o.deps.MultiTenant() }
