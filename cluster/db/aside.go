package db

import (
	"context"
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
func moveAside(file, why string) (to string, _ error) {
	dir := filepath.Dir(file)
	to = filepath.Join(dir, asideDir, time.Now().UTC().Format("20060102-150405.000-")+why+".db")
	if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.RemoveAll(filepath.Join(dir, logDir))); err != nil {
		return "", err
	}
	return to, sqldb.Move(file, to)
}

// Replace puts an SQLite file that sqldb.Load has filled in the place of a stopped node's. At the node's start it
// replaces the mesh's database. Replace returns where the former file is kept, or "" if there was none.
func Replace(ctx context.Context, file, with string) (aside string, err error) {
	if err := sqldb.Impose(ctx, with); err != nil {
		return "", err
	}
	if _, missing := os.Lstat(file); missing == nil {
		dir := filepath.Dir(file)
		if err := disk.CheckLinks(filepath.Join(dir, asideDir), dir); err != nil {
			return "", err
		}
		if aside, err = moveAside(file, outdated); err != nil {
			return "", err
		}
	}
	return aside, sqldb.Move(with, file)
}

func (d *DB) moveAside(why string) error {
	to, err := moveAside(d.cfg.file(), why)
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
