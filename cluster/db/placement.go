package db

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps the placement of the database, which is a record in Raft. As with projects, each node has a copy on disk, and puts back what Raft
// lacks: after an upgrade, a restore, or when its group has given way to another.

const (
	placementKey = "database"

	hostFile        = "keeper.json"
	interimHostFile = "interim.json"
	hadFile         = "had-database"
)

// Placement says where the database is, and which one is the mesh's.
type Placement struct {
	Host       host   `json:"keeper,omitzero"`       // of the SQLite file; its Since identifies the database
	Adopted    uint32 `json:"adopted,omitzero"`      // when a file of an operator last replaced it, in Unix seconds; 0 if never
	Checkpoint int32  `json:"checkpoint,omitzero"`   // the SQLite file has at least this one; wraps around; 0 if unknown
	Interim    host   `json:"interim,omitzero"`      // of the timelines, until the mesh has a database
	Had        bool   `json:"had_database,omitzero"` // the mesh has had a database, in either engine
}

// host is a node with an SQLite file. The zero value is none.
type host struct {
	Node  mesh.NodeID `json:"node"`
	Since time.Time   `json:"since,omitzero"` // UTC
}

func (k host) compare(o host) int {
	return cmp.Or(k.Since.Compare(o.Since), cmp.Compare(k.Node, o.Node))
}

// merge joins two placements, in any order. The earlier host stays, because the later one was chosen by a node that had lost its disk and took
// itself for a new mesh. Of two interim hosts the later one stays.
func (p Placement) merge(o Placement) Placement {
	switch order := o.Host.compare(p.Host); {
	case o.Host.Node == "":
	case p.Host.Node == "" || order < 0:
		p.Host, p.Adopted, p.Checkpoint = o.Host, o.Adopted, o.Checkpoint
	case order == 0 && o.outdates(p.Adopted, p.Checkpoint):
		p.Adopted, p.Checkpoint = o.Adopted, o.Checkpoint
	}
	if o.Interim.compare(p.Interim) > 0 {
		p.Interim = o.Interim
	}
	if p.Had = p.Had || o.Had; p.Placed() {
		p.Interim = host{}
	}
	return p
}

// Placed reports whether the mesh has had a database, or has chosen the node for one.
func (p Placement) Placed() bool { return p.Had || p.Host.Node != "" }

// outdates reports whether the placement names a later file, or a later checkpoint of the same one.
func (p Placement) outdates(adopted uint32, checkpoint int32) bool {
	return p.Adopted > adopted || p.Adopted == adopted && isAfter(p.Checkpoint, checkpoint)
}

// isAfter compares checkpoints as serial numbers (RFC 1982).
func isAfter(a, b int32) bool { return a != 0 && (b == 0 || a-b > 0) }

// Origin identifies the file in the users that were read from it, so it changes with a restore. It is 0 without a host.
func (p Placement) Origin() int64 { return cmp.Or(int64(p.Adopted), max(p.Host.Since.Unix(), 0)) }

func decodePlacement(data string) (p Placement) {
	_ = json.Unmarshal([]byte(data), &p) // It is empty before the first Put.
	return p
}

func readPlacement(dir string) Placement {
	read := func(file string) (k host) {
		if text, err := os.ReadFile(filepath.Join(dir, file)); err != nil || json.Unmarshal(text, &k) != nil {
			return host{} // Raft has it.
		}
		return k
	}
	_, err := os.Stat(filepath.Join(dir, hadFile))
	return Placement{}.merge(Placement{Host: read(hostFile), Interim: read(interimHostFile), Had: err == nil})
}

// savePlacement brings the copy on disk up to date. It has no checkpoint, so it changes only a few times in the life of a mesh.
func (d *DB) savePlacement() error {
	p := d.Placement()
	var err error
	write := func(file string, k, saved host) {
		if k.Node != "" && k != saved {
			text, _ := json.Marshal(k) // plain data
			err = errors.Join(err, disk.Replace(filepath.Join(d.cfg.Dir, file), text, 0o600))
		}
	}
	write(hostFile, p.Host, d.saved.Host)
	write(interimHostFile, p.Interim, d.saved.Interim)
	if p.Had && !d.saved.Had {
		err = errors.Join(err, disk.Replace(filepath.Join(d.cfg.Dir, hadFile), nil, 0o600))
	}
	if err == nil {
		d.saved = p
	}
	return err
}

// Placement returns what this node knows.
func (d *DB) Placement() Placement { return d.learn(Placement{}) }

// learn merges a placement with this node's and Raft's, and returns the result.
func (d *DB) learn(o Placement) Placement {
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
	if at := adoptedAt(d.stamp); at > d.known.Adopted && d.hosts(d.known) {
		d.known.Adopted, d.known.Checkpoint = at, d.stamp.Checkpoint
	}
	if d.known.Adopted != before.Adopted || d.known.Placed() != before.Placed() {
		wait.Wake(d.placed)
	}
	return d.known
}

// place commits a change of the placement, with all that this node knows and Raft lacks.
func (d *DB) place(ctx context.Context, change func(*Placement)) error {
	var p Placement
	err := ChangeRecord(ctx, d.raft, placementKey, func(data string) (string, error) {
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
