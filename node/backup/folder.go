package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
)

// treatment is what a backup does with a file or folder in a node's data folder.
type treatment int

const (
	unknown    treatment = iota // named as left out
	parent                      // directory with entries in the table below
	copied                      // copied unchanged
	secret                      // Only a backup on the node's machine has it.
	identity                    // So it is with this, and only if the node cannot get a new one.
	recordings                  // read as a storage, which knows the files that still grow
	anew                        // not copied, for the reason in the table
	untouched                   // neither copied nor replaced
)

func (t treatment) private() bool { return t == secret || t == identity }

// Folder is the directory in a node's data directory that has the backups of a mesh which names no storage.
const Folder = "backups"

const (
	listFolder       = "recorder/list"
	recordingsFolder = "recordings"
	webhooksFile     = "webhooks/queue.jsonl"
	keeperFile       = "calls/keeper.json"
	hadFile          = "calls/had-database"
	databaseFile     = "calls/calls.db"
	replicaFolder    = "calls/raft"
	interimFile      = "calls/interim.db"
	interimKeeper    = "calls/interim.json"
	roomsFile        = "restored-rooms.json"
	// markerFile is in a data folder, and in a storage, from the first change of a restore until its end.
	markerFile = ".restoring"
)

// dataFolder has all that a node writes into its data folder. The tests of whole meshes fail if a backup meets anything else.
var dataFolder = map[string]treatment{
	"revoked": copied, "revoked.kept": copied,
	"networks": copied, "usage.json": copied, "meter.json": copied, "key-uses.json": copied,
	"projects.json": copied, "ingresses": copied, "revocations": copied, // in place of the store, from release 0.4
	kv.FileName: copied, sharedconfig.FileName: copied, // encrypted at rest; the node puts their records into Raft again
	"webhooks": parent, "webhooks/signer": copied,
	webhooksFile: copied, // A node drops a last line that is not whole.
	"calls":      parent, keeperFile: copied, hadFile: copied,
	"recorder": parent, listFolder: copied, recordingsFolder: recordings,
	"mesh-ca": secret, "acme": secret,
	"node.key": identity, "node.crt": identity, "ca.crt": identity,
	Folder: untouched,

	databaseFile: anew, databaseFile + "-journal": anew, // The dump has the rows.
	interimFile: anew, interimFile + "-journal": anew, interimKeeper: anew, // The manifest names these timelines as left out.
	"ownership": anew, roomsFile: anew, // The archive has the rooms. A voter that returned with an old log would break Raft's promises.
	"peers.json":          anew,                        // A new mesh would wait for the nodes of the old one.
	"calls/restart.json":  anew,                        // Its calls end within minutes.
	"calls/pending.jsonl": anew,                        // Its calls are running, or about to reach the database.
	replicaFolder:         anew,                        // The dump has what its log has committed.
	"calls/aside":         anew,                        // These files are not the mesh's database.
	"public-address":      anew,                        // The machine may be another one.
	"recorder/spool":      anew, "recorder/work": anew, // They belong to recordings that have not ended.
	"recorder/copies":  anew, // The nodes that list these recordings send them again.
	"recorder/mirrors": anew, // So they do these, with their files.
	"audit-outbox":     anew, // Its lines are about to reach the database.
}

// treatmentOf returns the treatment of the table's entry that a path is, or is in.
func treatmentOf(name string) treatment {
	for end := 0; end <= len(name); end++ {
		if end == len(name) || name[end] == '/' {
			if how := dataFolder[name[:end]]; how != parent || end == len(name) {
				return how
			}
		}
	}
	return unknown
}

// Knows reports whether a path within a data folder is one that a node writes.
func Knows(path string) bool {
	return treatmentOf(filepath.ToSlash(path)) != unknown
}

// isTemporary reports whether a file is one that a node is writing, to rename or remove it.
func isTemporary(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, ".new") || name == "lost+found"
}

// hasFiles reports whether a path is a file, or a folder with a file somewhere in it.
func hasFiles(path string) (found bool) {
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if found = err == nil && !d.IsDir() || err != nil && !errors.Is(err, fs.ErrNotExist); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// CheckFinished returns an error if a restore into a data folder has begun and not ended.
func CheckFinished(dataDir string) error {
	if _, err := os.Stat(filepath.Join(dataDir, markerFile)); err == nil {
		return fmt.Errorf("data_dir: a restore into %s has not ended: run 'meridian restore' again, or empty the folder", dataDir)
	}
	return nil
}
