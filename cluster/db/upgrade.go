package db

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Release 0.4 has one SQLite file, on its host. When that node runs this release, the file becomes the first copy of a
// group, and stays usable for 0.4. Further copies are made once no node of 0.4 is left.
//
// The file has a stamp, and the placement a checkpoint that the file must have. A mesh without a database has its
// timelines in the file of an interim host, which then founds the database from that.

const (
	interimHostFile = "interim.json"
	// awaitInterimFor lets the timelines outlast a restart of their machine.
	awaitInterimFor = 10 * time.Minute
)

func (d *DB) interimFile() string { return filepath.Join(d.cfg.Dir, "interim.db") }

// singleHost returns the node that has the single file, or is to found the database.
func (d *DB) singleHost(p Placement) mesh.NodeID { return cmp.Or(d.cfg.Node, p.Host.Node) }

// upgrading reports whether the mesh may still be rolled back to release 0.4.
func (d *DB) upgrading() bool { return d.deps.Upgraded != nil && !d.deps.Upgraded() }

// laterCheckpoint compares checkpoints as serial numbers (RFC 1982). 0 is none.
func laterCheckpoint(a, b int32) int32 {
	if a != 0 && (b == 0 || a-b > 0) {
		return a
	}
	return b
}

// adoptedAt returns when a file was adopted, or 0 if a node has created it. The time in a stamp is odd for the former.
func adoptedAt(l sqldb.Label) uint32 { return l.Created * (l.Created % 2) }

// disowns returns why a stamped file is not the mesh's database, or "".
func (p Placement) disowns(l sqldb.Label) string {
	switch adopted := adoptedAt(l); {
	case l.Created == 0 || p.Host.Node == "":
	case adopted == 0 && int64(l.Created) > p.Host.Since.Unix():
		return unrelated
	case p.Adopted > adopted || p.Adopted == adopted && laterCheckpoint(p.Checkpoint, l.Checkpoint) != l.Checkpoint:
		return outdated
	}
	return ""
}

// isSingleFile reports whether this node's file is the mesh's database, and not yet in a group. One that has neither a
// stamp nor a label is of an earlier release, or has been restored by 0.4.
func (d *DB) isSingleFile(p Placement, l sqldb.Label) bool {
	if p.Group != "" || l.Offered || l.Created == 0 && l.Of != "" {
		return false
	}
	return cmp.Or(d.singleHost(p), d.self) == d.self && p.disowns(l) == ""
}

// awaitedInterim returns the interim host while the mesh waits for it to found the database, or "".
func (d *DB) awaitedInterim() mesh.NodeID {
	node := d.Placement().Interim.Node
	d.mu.Lock()
	defer d.mu.Unlock()
	if node != "" && !d.cluster.Gone(node) {
		d.interimSeen = time.Now()
	}
	if time.Since(d.interimSeen) >= awaitInterimFor {
		return ""
	}
	return node
}

// reviewInterim has this node found the database if it has the timelines. It deletes those that the database lacks,
// since no erasure and no expiry would reach them.
func (d *DB) reviewInterim(p Placement) {
	if d.awaitedInterim() == d.self && hasContent(d.interimFile()) {
		d.wanted.Store(true)
	}
	if p.Placed() && p.Seats.founder() != d.self && !d.interimGone {
		d.interimGone = true
		sqldb.Remove(d.interimFile())
		_ = os.Remove(filepath.Join(d.cfg.Dir, interimHostFile))
	}
}
