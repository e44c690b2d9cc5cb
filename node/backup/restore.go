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
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/registry"
)

// Parts selects what Restore puts back.
type Parts struct {
	Data     bool // the node's data folder, with the SQLite file if the backup has that of this node
	Database bool // the calls database
	Storage  bool // the files in recording.storage
	// AllNodes makes Data the database and the recordings of all nodes. It is implied if all parts are restored, and the
	// backup does not have the node.
	AllNodes bool
	// Pinned adds the pinned rooms and recordings of all nodes to a data folder in their regions, which may be used.
	Pinned bool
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

	info     *NodeInfo // whose files the data folder gets; nil unless that is restored
	allNodes bool
	heir     *inheritance // nil unless the node gets the recordings of all nodes
	revived  revival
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
	r.sayRevived()
	return &r.Restored, nil
}

// SharedConfig checks an archive, and returns the shared configuration that a restore gives a node, still encrypted,
// or nil.
func SharedConfig(ctx context.Context, archive io.ReaderAt, n *Node) (sealed []byte, _ *Manifest, _ error) {
	r, copies := &restore{archive: archive, node: n}, map[mesh.NodeID][]byte{}
	m, err := r.each(ctx, func(e entry, content io.Reader) (err error) {
		if e.section == inData && e.name == sharedconfig.FileName {
			copies[e.node], err = io.ReadAll(io.LimitReader(content, 2*sharedconfig.MaxBytes))
		}
		return err
	})
	if err != nil || m.standIn(n.ID) == nil {
		return nil, m, err
	}
	return copies[m.standIn(n.ID).ID], m, nil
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
	sizes := map[entry]int64{}                   // of each section of each node
	heir := &inheritance{entries: map[string]*listed{}}
	r.Manifest, err = r.each(ctx, func(e entry, content io.Reader) (err error) {
		sizes[entry{section: e.section, node: e.node}] += e.size
		switch {
		case e.section == inRooms && (parts.Data || parts.Pinned):
			_, err = rooms.ReadFrom(content)
		case e.section == inStorage && parts.Storage:
			if stored[e.node] == nil {
				stored[e.node] = map[string]int64{}
			}
			stored[e.node][e.name] = e.size
		case parts.Data || parts.Pinned:
			err = heir.note(e, content)
		}
		return err
	})
	if err != nil {
		return err
	}
	whole := parts.Database && parts.Storage
	r.allNodes = parts.Data && (parts.AllNodes || whole && r.Manifest.node(r.node.ID) == nil)
	if r.allNodes || parts.Pinned {
		r.heir = heir
		if r.Manifest.isLean() && !r.node.shares() && len(heir.entries) > 0 {
			r.say("warning: %d recordings are not restored: a backup on the nodes lacks their files", len(heir.entries))
			clear(heir.entries)
		}
		heir.choose(r.node.Region, !parts.Data)
	}
	if parts.Data {
		err = r.checkData()
	} else if parts.Pinned && r.node.Running() {
		err = r.errRunning()
	}
	if err == nil && (parts.Data || parts.Pinned) {
		r.rooms, r.pins, err = roomsFor(r.node.Region, &rooms)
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
		r.sayMissingStorageKey()
	}
	return err
}

func (r *restore) errRunning() error {
	return fmt.Errorf("a node is running with %s: stop it first", r.node.DataDir)
}

// resumes reports whether an earlier restore of the data folder was interrupted.
func (r *restore) resumes() bool { return CheckFinished(r.node.DataDir) != nil }

// checkDisk refuses a data folder that cannot take what goes there. It takes the size of the dump for that of the SQLite file.
func (r *restore) checkDisk(sizes map[entry]int64) error {
	n, sqlite := r.node, r.database && r.node.Postgres == ""
	var data, recorded int64
	if sqlite {
		if err := disk.CheckLinks(n.Database().File, n.DataDir); err != nil {
			return err
		}
		data = sizes[entry{section: inCalls}]
	}
	if r.info != nil {
		size := func(s section) int64 { return sizes[entry{section: s, node: r.info.ID}] }
		data, recorded = data+size(inData)+size(inKeys), size(inRecordings)
	}
	if r.heir != nil {
		recorded = r.heir.bytes
	}
	// The files of an interrupted restore give their space back.
	if r.info == nil && r.heir == nil && !sqlite || r.resumes() {
		return nil
	}
	// The folder of the recordings is on the same disk, unless it is a mount.
	return cmp.Or(disk.Check(n.DataDir), disk.CheckRoom(n.DataDir, data), disk.CheckRoom(n.path(recordingsFolder), data+recorded))
}

func (r *restore) checkData() error {
	n := r.node
	if r.info = r.Manifest.standIn(n.ID); r.info == nil {
		return errors.New("the backup has no node: use another one, or add --only database")
	} else if r.info.ID != n.ID && !r.allNodes {
		var ids []string
		for _, other := range r.Manifest.Nodes {
			ids = append(ids, string(other.ID))
		}
		return fmt.Errorf("the backup has no node %s: set node.id to one of %s, or add --all-nodes if all of them are "+
			"lost. A further node needs no restore", n.ID, some(ids))
	}
	switch {
	case n.Running():
		return r.errRunning()
	case r.info.Recordings > 0 && r.info.Storage == "" && n.shares():
		return fmt.Errorf("node %s kept its recordings in its data folder, where it would not find them: "+
			"leave recording.storage out", r.info.ID)
	case r.info.Recordings > 0 && r.info.Storage != "" && !n.shares():
		return fmt.Errorf("node %s kept its recordings in %s: set recording.storage to a folder or a bucket",
			r.info.ID, r.info.Storage)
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
		return how == parent || how == untouched || isStorage ||
			how.private() && (!r.info.Machine || r.info.ID != r.node.ID || !slices.Contains(r.info.Keys, name))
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
	case n.Running():
		return r.errRunning()
	}
	// Of nodes that are restored one by one, one gets the file, and the others get their copies from it.
	first := r.Manifest.Database.Node
	if r.Manifest.node(n.DatabaseNode) != nil {
		first = n.DatabaseNode
	}
	if r.allNodes && n.DatabaseNode != "" && n.DatabaseNode != n.ID {
		r.say("warning: calls.database_node names %s: remove that key, or name %s", n.DatabaseNode, n.ID)
	}
	r.database = alone || r.allNodes || first == n.ID || parts.Database && r.Manifest.node(first) == nil
	if !r.database && first != "" {
		r.say("the calls database is restored with node %s. If that is gone, restore with --all-nodes", first)
	}
	return nil
}

// write begins with PostgreSQL, because that is the only target which may still refuse.
func (r *restore) write(ctx context.Context) (err error) {
	n, postgres := r.node, r.node.Postgres != ""
	if r.database && postgres {
		if err := r.loadDatabase(ctx, n.Database()); err != nil {
			return err
		}
	}
	if r.info != nil {
		if err := r.beginData(); err != nil {
			return err
		}
	}
	if r.database && !postgres {
		if r.info == nil {
			err = r.replaceDatabase(ctx)
		} else {
			err = r.loadDatabase(ctx, n.Database())
		}
		if err := errors.Join(err, disk.GiveToOwner(n.path("calls"), n.DataDir)); err != nil {
			return err
		}
	}
	if r.database && r.info == nil && (!postgres || hasFiles(n.path("ownership"))) && !hasFiles(n.path(roomsFile)) {
		if err := r.leaveForStart(restoredRooms{Restored: time.Now()}); err != nil {
			return err
		}
	}
	if r.info == nil && r.storage == nil && r.heir == nil {
		return nil
	}
	if err := r.storage.begin(ctx); err != nil {
		return err
	}
	if err := r.writeFiles(ctx); err != nil {
		return fmt.Errorf("%w\nthe restore has not ended: run it again", err)
	}
	switch err := r.storage.end(ctx, r); {
	case err != nil:
		return err
	case r.info != nil:
		return r.endData()
	case r.heir != nil:
		return r.endPinned()
	}
	return nil
}

// errEnough ends the reading of an archive.
var errEnough = errors.New("enough")

// replaceDatabase takes the mesh back to the backup's database. The former file stays until the new one is whole.
func (r *restore) replaceDatabase(ctx context.Context) error {
	file := r.node.Database().File
	draft := file + disk.DraftExt
	sqldb.Remove(draft)
	defer sqldb.Remove(draft)
	if err := r.loadDatabase(ctx, sqldb.Config{File: draft}); err != nil {
		return err
	}
	aside, err := db.Replace(ctx, file, draft)
	if aside != "" {
		r.say("the former file is %s for 30 days, and the audit log keeps its lines", aside)
	}
	return err
}

func (r *restore) loadDatabase(ctx context.Context, into sqldb.Config) error {
	summary, err := sqldb.Load(ctx, into, func(w io.Writer) error {
		begun := false
		r.revived = revival{}
		w = &rowEditor{to: w, edit: r.revived.editRow}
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
	if r.info != nil || r.heir != nil {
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
		case r.heir != nil && e.section == inRecordings:
			return r.inherit(root, e, content)
		case r.info == nil || e.node != r.info.ID:
		case r.allNodes && (isListed(e) || e.name == keeperFile):
		case e.section == inData, e.section == inKeys && e.node == r.node.ID:
			return writeFile(root, e.name, content)
		case e.section == inRecordings:
			return writeFile(root, recordingsFolder+"/"+e.name, content)
		}
		return nil
	})
	if err == nil && r.allNodes && r.database && r.node.Postgres == "" { // Else a node that joins might begin another.
		err = writeFile(root, keeperFile, strings.NewReader(fmt.Sprintf(`{"node":%q}`, r.node.ID)))
	}
	if err == nil && r.heir != nil {
		err = r.heir.writeList(root, r.node.ID)
	}
	return err
}

// inherit writes a file of any node's recordings, if it is chosen. It replaces none in a data folder that is used.
func (r *restore) inherit(root *os.Root, e entry, content io.Reader) error {
	name, chosen := r.heir.targets[e]
	if name = recordingsFolder + "/" + name; !chosen || r.info == nil && hasFiles(r.node.path(name)) {
		return nil
	}
	draft := name + disk.DraftExt
	if err := writeFile(root, draft, content); err != nil {
		return err
	}
	return root.Rename(draft, name)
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

// leaveForStart stores what the node is to do when it has started.
func (r *restore) leaveForStart(todo restoredRooms) error {
	text, err := json.Marshal(todo)
	if err == nil {
		err = disk.Replace(r.node.path(roomsFile), text, 0o600)
	}
	if err != nil {
		return err
	}
	return disk.GiveToOwner(r.node.path(roomsFile), r.node.DataDir)
}

// endFiles leaves the rooms for the node's start, and gives the files to its user.
func (r *restore) endFiles(restored time.Time) error {
	n := r.node
	// Also without rooms, the mesh notes which backup it is from.
	if r.Manifest.Rooms > 0 || r.Manifest.Mesh != "" || len(r.revived.operators) > 0 {
		if err := r.leaveForStart(restoredRooms{r.Manifest.Mesh, r.Manifest.Created, r.rooms, restored}); err != nil {
			return err
		}
	}
	if r.heir != nil {
		r.pins = slices.Compact(slices.Sorted(slices.Values(append(r.pins, r.heir.otherPins...))))
	}
	if r.heir != nil && len(r.heir.renamed) > 0 {
		r.say("several nodes had recorded to the same path, so these files have another one: %s",
			some(r.heir.renamed))
	}
	return disk.GiveToOwner(n.DataDir, n.DataDir)
}

func (r *restore) endPinned() error {
	r.say("added %d pinned recordings to %s: start the node, which opens the pinned rooms",
		len(r.heir.entries), r.node.DataDir)
	return r.endFiles(time.Time{})
}

func (r *restore) endData() error {
	n := r.node
	if r.allNodes {
		r.say("restored the data of %d nodes into %s, with %d recordings and %d rooms",
			len(r.Manifest.Nodes), n.DataDir, len(r.heir.entries), len(r.rooms))
	} else {
		r.say("restored the data folder of node %s into %s, with %d recordings and %d rooms",
			n.ID, n.DataDir, r.info.Recordings, len(r.rooms))
		r.sayOtherRecordings()
	}
	if err := r.endFiles(time.Now()); err != nil {
		return err
	}
	records, _ := kv.ReadCopy(n.DataDir) // The node reports a damaged one.
	projects, opens := registry.Opens(&records, n.SealKey, n.OldSealKey)
	if projects {
		r.say("restored the node's copy of the projects, with their API keys, limits and settings")
	}
	if len(r.pins) > 0 && r.allNodes {
		r.say("what is pinned to %s is not restored here: join a node there, stop it, and restore with --only pinned",
			some(r.pins))
	} else if len(r.pins) > 0 {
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

func (r *restore) sayOtherRecordings() {
	for _, other := range r.Manifest.Nodes {
		if other.ID != r.node.ID && other.Recordings > 0 {
			r.say("the %d recordings of node %s are restored with that node. If it is gone, restore with --all-nodes",
				other.Recordings, other.ID)
		}
	}
}
