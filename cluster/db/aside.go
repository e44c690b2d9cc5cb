package db

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps SQLite files that are no copy of the database for the operator. No erasure reaches them, so they
// expire.

const (
	asideDir = "aside"
	// expiryExt ends the name of the file that has the time at which a file expires.
	expiryExt = ".expires"
	keepAside = 30 * 24 * time.Hour

	// Why a file is moved aside.
	outdated  = "outdated"
	unrelated = "unrelated"
	damaged   = "damaged"
	unneeded  = "unneeded"
)

// moveAside keeps a closed file for the operator, and deletes its log.
func (d *DB) moveAside(why string) error {
	to := filepath.Join(d.cfg.Dir, asideDir, time.Now().UTC().Format("20060102-150405-")+why+".db")
	err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.RemoveAll(filepath.Join(d.cfg.Dir, logDir)))
	if err == nil {
		err = sqldb.Move(d.cfg.file(), to)
	}
	if err == nil {
		d.log.Error("this node's SQLite file is no copy of the calls database, and is moved aside",
			"reason", why, "file", to)
		wait.Wake(d.changed)
	}
	return err
}

// asideFiles returns the paths of the files, oldest first.
func (d *DB) asideFiles() []string {
	names, _ := fs.Glob(os.DirFS(d.cfg.Dir), asideDir+"/*.db") // The pattern is valid.
	for i, name := range names {
		names[i] = filepath.Join(d.cfg.Dir, name)
	}
	return names
}

// expireAside looks at the files once an hour, and only while the database has a leader: until then one of them may be
// all that is left.
func (d *DB) expireAside() {
	if time.Now().Before(d.asideDue) {
		return
	}
	if leader := d.Placement().Seats.Leader; d.Opened() != nil || leader != d.self && d.answers(leader) {
		d.asideDue = time.Now().Add(time.Hour)
		for _, file := range d.asideFiles() {
			if expired(file, d.now()) {
				sqldb.Remove(file)
				_, _ = os.Remove(file+expiryExt), os.Remove(file+rescuedExt) // They have nothing of a user.
				d.log.Info("a SQLite file that was moved aside has expired", "file", file)
			}
		}
	}
}

// expired reports whether a file's time has come. The first call sets that time.
func expired(file string, now time.Time) bool {
	text, _ := os.ReadFile(file + expiryExt) // #nosec G304 -- in the node's own folder
	at, err := time.Parse(time.RFC3339, string(text))
	if err != nil { // A failure is repeated by the next call.
		_ = disk.Replace(file+expiryExt, now.Add(keepAside).UTC().AppendFormat(nil, time.RFC3339), 0o600)
	}
	return err == nil && now.After(at)
}
