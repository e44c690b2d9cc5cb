package db

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file stops a node's copy.

const (
	// lastWritesTime is how long a voter stays for the nodes that stop with it.
	lastWritesTime = 5 * time.Second
	// sharedFile is beside the log, unless the node has stopped with every acknowledged write.
	sharedFile = "shared"
)

// HandOver prepares this node's stop. It returns when the node's leadership and seat are passed on, as far as other
// nodes can take them.
func (d *DB) HandOver(ctx context.Context) error {
	if c := d.local.Load(); c != nil {
		return c.replica.HandOver(ctx)
	}
	return nil
}

// awaitLastWrites keeps the majority while the whole mesh stops, until each node has written what it has.
func (d *DB) awaitLastWrites(ctx context.Context, c *localCopy) {
	d.closing.Store(true)
	ctx, cancel := context.WithTimeout(ctx, lastWritesTime)
	defer cancel()
	stays := func(m mesh.NodeInfo) bool { return m.ID != d.self && !m.Draining && d.cluster.Alive(m.ID) }
	for writing := true; writing && !slices.ContainsFunc(d.cluster.Members(), stays); {
		writing = false
		for _, s := range d.survey(ctx, slices.DeleteFunc(d.cluster.Others(), d.cluster.Gone), c.Group) {
			writing = writing || !s.Closing
		}
		writing = writing && d.lead(ctx, c, c.replica.Standing()) == nil && wait.For(ctx, pollInterval)
	}
}

func (d *DB) markShared() {
	_ = os.WriteFile(filepath.Join(d.cfg.Dir, logDir, sharedFile), nil, 0o600) // On a full disk it is empty too.
}

func (d *DB) unmarkShared() { _ = os.Remove(filepath.Join(d.cfg.Dir, logDir, sharedFile)) }

// CheckLast returns an error if other nodes may have acknowledged writes that the SQLite file of a stopped node lacks.
func CheckLast(file string) error {
	if _, err := os.Stat(filepath.Join(filepath.Dir(file), logDir, sharedFile)); err != nil {
		return nil //nolint:nilerr // no node has shared the file
	}
	return fmt.Errorf("other nodes may have written more than %s has: start the mesh, and stop all nodes, "+
		"last the one that 'meridian status' names as the database's leader; then copy there", file)
}
