package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/registry"
)

// Parts selects what Restore puts back.
type Parts struct {
	Data     bool // the node's data folder, with the SQLite file if the node keeps that
	Database bool // the calls database
	Storage  bool // the files in recording.storage
}

// Restored is the outcome of Restore.
type Restored struct {
	Manifest *Manifest
	Done     []string // a sentence for each part
}

// restore is one call of Restore.
type restore struct {
	Restored
	archive io.ReaderAt
	node    *Node

	info     *NodeInfo // nil unless the data folder is restored
	rooms    []Room
	pins     []string // of the rooms that this node may not open
	database bool
	storage  *storageRestore // nil unless files go there
	present  *StorageInfo    // the storage whose files recording.storage has afterwards, or nil
}

// Restore puts parts of an archive where a node's configuration says. It first checks the whole archive and all targets. If it is interrupted, it
// can be called again, and the node does not start until then. Errors: those of an archive, and refusals that name the way out.
func Restore(ctx context.Context, archive io.ReaderAt, n *Node, parts Parts) (*Restored, error) {
	r := &restore{archive: archive, node: n}
	if err := r.check(ctx, parts); err != nil {
		return nil, err
	}
	if err := r.write(ctx); err != nil {
		return nil, err
	}
	return &r.Restored, nil
}

// SharedConfig returns a node's copy of the shared configuration in an archive, still encrypted, or nil.
func SharedConfig(ctx context.Context, archive io.ReaderAt, n *Node) (sealed []byte, err error) {
	r := &restore{archive: archive, node: n}
	_, err = r.each(ctx, func(e entry, content io.Reader) (err error) {
		if e.section == inData && e.node == n.ID && e.name == sharedconfig.FileName {
			sealed, err = io.ReadAll(io.LimitReader(content, 2*sharedconfig.MaxBytes))
		}
		return err
	})
	return sealed, err
}

func (r *restore) say(format string, args ...any) {
	r.Done = append(r.Done, fmt.Sprintf(format, args...))
}

// each reads the archive from its beginning.
func (r *restore) each(ctx context.Context, f func(entry, io.Reader) error) (*Manifest, error) {
	return verify(contextReader{ctx, io.NewSectionReader(r.archive, 0, math.MaxInt64)}, r.node.Release, f)
}

type contextReader struct {
	ctx  context.Context //nolint:containedctx // ends the reading
	from io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.from.Read(p)
}

func (r *restore) check(ctx context.Context, parts Parts) (err error) {
	var rooms bytes.Buffer
	stored := map[mesh.NodeID]map[string]int64{} // the sizes of the files in each storage
	sizes := map[section]int64{}                 // of this node's files, and of the dump
	r.Manifest, err = r.each(ctx, func(e entry, content io.Reader) (err error) {
		if e.node == r.node.ID || e.section == inCalls {
			sizes[e.section] += e.size
		}
		switch {
		case e.section == inRooms && parts.Data:
			_, err = rooms.ReadFrom(content)
		case e.section == inStorage && parts.Storage:
			if stored[e.node] == nil {
				stored[e.node] = map[string]int64{}
			}
			stored[e.node][e.name] = e.size
		}
		return err
	})
	if err == nil && parts.Data {
		if err = r.checkData(); err == nil {
			r.rooms, r.pins, err = roomsFor(r.node.Region, &rooms)
		}
	}
	if err == nil {
		err = r.checkDatabase(parts)
	}
	if err == nil {
		err = r.checkDisk(sizes)
	}
	if err == nil && parts.Storage {
		err = r.checkStorage(ctx, parts, stored)
	}
	if err == nil && (parts.Data || parts.Storage) {
		r.sayOtherStorages()
	}
	return err
}

// resumes reports whether an earlier restore of the data folder was interrupted.
func (r *restore) resumes() bool { return CheckFinished(r.node.DataDir) != nil }

// checkDisk refuses a data folder that cannot take what goes there. It takes the size of the dump for that of the SQLite file.
func (r *restore) checkDisk(sizes map[section]int64) error {
	n, sqlite := r.node, r.database && r.node.Postgres == ""
	var data, recorded int64
	if sqlite {
		if err := disk.CheckLinks(n.Database().File, n.DataDir); err != nil {
			return err
		}
		data = sizes[inCalls]
	}
	if r.info != nil {
		data, recorded = data+sizes[inData]+sizes[inKeys], sizes[inRecordings]
	}
	if r.info == nil && !sqlite || r.resumes() { // The files of an interrupted restore give their space back.
		return nil
	}
	// The folder of the recordings is on the same disk, unless it is a mount.
	return cmp.Or(disk.Check(n.DataDir), disk.CheckRoom(n.DataDir, data), disk.CheckRoom(n.path(recordingsFolder), data+recorded))
}

func (r *restore) checkData() error {
	n := r.node
	if r.info = r.Manifest.node(n.ID); r.info == nil {
		var ids []string
		for _, other := range r.Manifest.Nodes {
			ids = append(ids, string(other.ID))
		}
		return fmt.Errorf("the backup has no node %s: set node.id to one of %s. A further node needs no restore", n.ID, some(ids))
	}
	switch {
	case n.Running():
		return fmt.Errorf("a node is running with %s: stop it first", n.DataDir)
	case r.info.Recordings > 0 && r.info.Storage == "" && n.shares():
		return fmt.Errorf("node %s kept its recordings in its data folder, where it would not find them: leave recording.storage out", n.ID)
	case r.info.Recordings > 0 && r.info.Storage != "" && !n.shares():
		return fmt.Errorf("node %s kept its recordings in %s: set recording.storage to a folder or a bucket", n.ID, r.info.Storage)
	case r.info.Recordings > 0 && r.info.Encrypted && n.Storage.Key == "":
		return errors.New("the recordings are encrypted: set recording.storage.key as it was")
	case r.resumes():
		return nil
	}
	if used := slices.DeleteFunc(r.replaced(), func(name string) bool { return !hasFiles(n.path(name)) }); len(used) > 0 {
		return fmt.Errorf("%s is not empty, it has %s: move its contents away first", n.DataDir, some(used))
	}
	return nil
}

// replaced returns the entries of the data folder that have to be empty. Keys that the backup lacks may be there.
func (r *restore) replaced() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(dataFolder)), func(name string) bool {
		how := dataFolder[name]
		isStorage := how == recordings && r.node.shares() && filepath.Clean(r.node.Storage.Folder) == r.node.path(name)
		return how == parent || isStorage || how.private() && (!r.info.Machine || !slices.Contains(r.info.Keys, name))
	})
}

func (r *restore) checkDatabase(parts Parts) error {
	n, alone := r.node, !parts.Data
	switch {
	case r.Manifest.Database == nil && parts.Database && alone:
		return errors.New("the backup has no calls database")
	case r.Manifest.Database == nil || !parts.Database && (alone || n.Postgres != ""):
		return nil
	case n.Postgres != "":
		r.database = true
		return nil
	}
	keeper := n.DatabaseNode
	if alone {
		keeper = cmp.Or(keeper, n.chosenKeeper())
	}
	for _, other := range r.Manifest.Nodes {
		keeper = cmp.Or(keeper, other.Keeper)
	}
	switch {
	case keeper == "":
		return errors.New("no node is named for the calls database: set calls.database_node on all nodes to the one that is to keep the SQLite file, or set calls.database")
	case keeper != n.ID && alone:
		return fmt.Errorf("node %s keeps the calls database: run this there, or first set calls.database_node to %s on all nodes", keeper, n.ID)
	case keeper != n.ID:
		r.say("the calls database is not restored here, but with node %s", keeper)
	case n.Running():
		return fmt.Errorf("a node is running with %s: stop it first", n.DataDir)
	default:
		r.database = true
	}
	return nil
}

// write begins with PostgreSQL, because that is the only target which may still refuse.
func (r *restore) write(ctx context.Context) (err error) {
	n, postgres := r.node, r.node.Postgres != ""
	if r.database && postgres {
		if err := r.loadDatabase(ctx); err != nil {
			return err
		}
	}
	if r.info != nil {
		if err := r.beginData(); err != nil {
			return err
		}
	}
	if r.database && !postgres {
		err := r.loadDatabase(ctx)
		if err == nil && r.info == nil { // The database alone is restored to go back to it.
			err = sqldb.Impose(ctx, n.Database().File)
		}
		if err := errors.Join(err, disk.GiveToOwner(n.path("calls"), n.DataDir)); err != nil {
			return err
		}
	}
	if r.info == nil && r.storage == nil {
		return nil
	}
	if err := r.storage.begin(ctx); err != nil {
		return err
	}
	if err := r.writeFiles(ctx); err != nil {
		return fmt.Errorf("%w\nthe restore has not ended: run it again", err)
	}
	if err := r.storage.end(ctx, r); err != nil || r.info == nil {
		return err
	}
	return r.endData()
}

// errEnough ends the reading of an archive.
var errEnough = errors.New("enough")

func (r *restore) loadDatabase(ctx context.Context) error {
	summary, err := sqldb.Load(ctx, r.node.Database(), func(w io.Writer) error {
		begun := false
		_, err := r.each(ctx, func(e entry, content io.Reader) (err error) {
			if e.section == inCalls {
				begun = true
				_, err = io.Copy(w, content)
			} else if begun {
				err = errEnough
			}
			return err
		})
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	})
	where := r.node.Database().File
	if r.node.Postgres != "" {
		where = "PostgreSQL"
	}
	switch {
	case errors.Is(err, sqldb.ErrNotEmpty) && r.node.Postgres != "":
		return fmt.Errorf("calls.database: %w\nto keep it as it is, add --only data. To go back to the backup, set calls.database to an empty database", err)
	case errors.Is(err, sqldb.ErrNotEmpty):
		return fmt.Errorf("%s: %w: move the file away first", where, err)
	case err != nil:
		return fmt.Errorf("the calls database is not restored: %w", err)
	}
	r.say("restored the calls database into %s: %d rows, read back and compared", where, summary.Total())
	r.say("users' blocks are rolled back to the backup: blocks and erasures made since then must be repeated")
	return nil
}

// beginData marks the data folder, and removes what an interrupted restore has left, which may be of another backup.
func (r *restore) beginData() error {
	if err := disk.Replace(r.node.path(markerFile), nil, 0o600); err != nil {
		return err
	}
	for _, name := range r.replaced() {
		if err := os.RemoveAll(r.node.path(name)); err != nil && hasFiles(r.node.path(name)) { // An empty folder may be a mount.
			return err
		}
	}
	return nil
}

func (r *restore) writeFiles(ctx context.Context) error {
	var root *os.Root
	if r.info != nil {
		var err error
		if root, err = os.OpenRoot(r.node.DataDir); err != nil {
			return err
		}
		defer func() { _ = root.Close() }()
	}
	_, err := r.each(ctx, func(e entry, content io.Reader) error {
		switch {
		case e.section == inStorage && r.storage != nil && e.node == r.storage.info.Nodes[0]:
			return r.storage.to.PutStored(ctx, e.name, content, e.size)
		case root == nil || e.node != r.node.ID:
		case e.section == inData, e.section == inKeys:
			return writeFile(root, e.name, content)
		case e.section == inRecordings:
			return writeFile(root, recordingsFolder+"/"+e.name, content)
		}
		return nil
	})
	return err
}

func writeFile(root *os.Root, name string, content io.Reader) error {
	if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close())
}

func (r *restore) endData() error {
	n := r.node
	if r.Manifest.Rooms > 0 || r.Manifest.Mesh != "" { // Also without rooms, the mesh notes which backup it is from.
		text, err := json.Marshal(restoredRooms{r.Manifest.Mesh, r.Manifest.Created, r.rooms})
		if err == nil {
			err = disk.Replace(n.path(roomsFile), text, 0o600)
		}
		if err != nil {
			return err
		}
	}
	if err := disk.GiveToOwner(n.DataDir, n.DataDir); err != nil {
		return err
	}
	r.say("restored the data folder of node %s into %s, with %d recordings and %d rooms", n.ID, n.DataDir, r.info.Recordings, len(r.rooms))
	records, _ := kv.ReadCopy(n.DataDir) // The node reports a damaged one.
	projects, opens := registry.Opens(&records, n.SealKey, n.OldSealKey)
	if projects {
		r.say("restored the node's copy of the projects, with their API keys, limits and settings")
	}
	if len(r.pins) > 0 {
		r.say("the rooms pinned to %s are not restored here, but with a node there, which may be an ephemeral one", some(r.pins))
	}
	if slices.Contains(r.info.Keys, "mesh-ca") && !hasFiles(n.path("mesh-ca")) {
		r.say("warning: the backup lacks the mesh's CA. Put the folder mesh-ca back, or the node creates a new one, which no other node trusts")
	}
	if projects && (!n.Seals || n.SealKey != "" && !opens) {
		r.say("warning: the backup has projects, which are encrypted with a key that this node lacks. Set projects.seal_key as it was, or the node refuses their API keys")
	}
	if records.Count("ingress") > 0 && !n.Seals {
		r.say("warning: the backup has ingresses, which are encrypted. Set projects.seal_key as it was, or the node refuses their stream keys")
	}
	return os.Remove(n.path(markerFile))
}
