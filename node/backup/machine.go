package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Machine is the node on whose machine a backup is made.
type Machine struct {
	Node
	Config []string // its configuration file, and the files outside the data folder that this names
}

// AddMachine checks the archive that a node sends while it copies it, and adds the keys and the configuration of a machine, unless that is nil.
// Errors: those of an archive, of the reader and of the writer.
func AddMachine(to io.Writer, from io.Reader, local *Machine) (*Manifest, error) {
	r, err := newReader(from)
	if err != nil {
		return nil, err
	}
	w, err := newWriter(to, r.header)
	if err != nil {
		return nil, err
	}
	m, err := w.merge(r, func(e entry) bool { return e.section != inKeys && e.section != inConfig })
	if err == nil && local != nil {
		err = local.writePrivate(w, m)
	}
	if err != nil {
		return nil, err
	}
	return m, w.finish(m)
}

// FromDisk writes an archive of one node without asking it. The node may be stopped, or run any release.
func FromDisk(ctx context.Context, to io.Writer, local *Machine, withoutRecordings bool) (*Manifest, error) {
	if _, err := os.ReadDir(local.DataDir); err != nil {
		return nil, fmt.Errorf("data_dir: %w", err)
	}
	w, err := newWriter(to, newHeader(local.Release))
	if err != nil {
		return nil, err
	}
	m := &Manifest{By: local.ID, Zone: local.Zone}
	m.leaveOut("the other nodes, and the open rooms", "--from-disk was given")
	m.noteExtent(extent{WithoutRecordings: withoutRecordings})
	if keeper := cmp.Or(local.DatabaseNode, local.chosenKeeper()); local.hasDatabase(keeper) {
		err = w.try(m, "the calls database", func() error {
			return local.writeDatabase(w, m, func(out io.Writer) (sqldb.Summary, error) { return sqldb.Dump(ctx, local.Database(), true, out) })
		})
	} else if keeper != "" {
		m.leaveOut("the calls database", "this node has no copy of it")
	} else {
		local.noteUnplaced(m)
	}
	if err == nil {
		err = local.writeData(ctx, w, m, extent{WithoutRecordings: withoutRecordings})
	}
	if err == nil && local.shares() && !withoutRecordings {
		err = w.try(m, "the recordings in "+m.Nodes[0].Storage, func() error { return local.writeStorage(ctx, w, m, nil, m.Nodes[0].Running) })
	}
	if err == nil {
		err = cmp.Or(local.writePrivate(w, m), ctx.Err())
	}
	if err != nil {
		return nil, err
	}
	return m, w.finish(m)
}

// hasDatabase reports whether the node reaches PostgreSQL, has a replica, or has the single file of release 0.4.
func (l *Machine) hasDatabase(keeper mesh.NodeID) bool {
	return l.Postgres != "" || keeper == l.ID || hasFiles(l.path(replicaFolder)) && hasFiles(l.path(databaseFile))
}

func (l *Machine) writePrivate(w *writer, m *Manifest) error {
	what, info := "the keys and the configuration of node "+string(l.ID), m.node(l.ID)
	if info == nil {
		m.fail(what, errors.New("the backup does not have this node"))
		return nil
	}
	return w.try(m, what, func() error {
		_, err := l.walk(l.keeps, func(name string, size int64, content io.Reader) error {
			info.add(size)
			return w.add(entry{inKeys, l.ID, name, size}, content)
		})
		if err != nil {
			return err
		}
		info.Machine = true
		return l.writeConfig(w, m, info)
	})
}

// writeConfig names the files from the folder of the configuration on. Those elsewhere are under "other", with their whole path.
func (l *Machine) writeConfig(w *writer, m *Manifest, info *NodeInfo) error {
	for _, file := range l.Config {
		name, err := filepath.Rel(filepath.Dir(l.Config[0]), file)
		if err != nil || !filepath.IsLocal(name) {
			name = filepath.Join("other", file[len(filepath.VolumeName(file)):])
		}
		text, err := os.ReadFile(file) // #nosec G304 -- named by the caller
		e := entry{inConfig, l.ID, filepath.ToSlash(name), int64(len(text))}
		if err = cmp.Or(err, storage.CheckName(e.name)); errors.Is(err, fs.ErrNotExist) { // A join token may be removed when it is spent.
			continue
		} else if err != nil {
			m.fail(file, err)
			continue
		}
		info.add(e.size)
		if err := w.add(e, bytes.NewReader(text)); err != nil {
			return err
		}
	}
	return nil
}
