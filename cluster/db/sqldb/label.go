package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"

	"github.com/pressly/goose/v3"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// replicaTable has one row, with the label of an SQLite file and its position in the log. No dump carries it.
const replicaTable = "replica"

const imposed = "imposed" // as a label

// Label says which database an SQLite file is a copy of.
type Label struct {
	Of      string // what SetLabel was given
	Offered bool   // Load or Offer has made the file, for a mesh to take as its database if it has lost that
	Imposed bool   // it is offered, and is to replace a database that is not lost too

	// Release 0.4 stamps its file's header instead (sqlite.org/fileformat.html, 1.3).
	Created    uint32 // the application ID
	Checkpoint int32  // the user version
}

func readLabel(ctx context.Context, db *sql.DB) (l Label, position string, err error) {
	var created int32
	var tables, labels int
	err = db.QueryRowContext(ctx, `SELECT *, (SELECT count(*) FROM sqlite_schema),
		(SELECT count(*) FROM sqlite_schema WHERE name = ?) FROM pragma_application_id, pragma_user_version`,
		replicaTable).Scan(&created, &l.Checkpoint, &tables, &labels)
	switch l.Created = uint32(created); {
	case err == nil && tables == 0:
		err = ErrMissing
	case err == nil && labels > 0:
		err = db.QueryRowContext(ctx, `SELECT label, position FROM `+replicaTable).Scan(&l.Of, &position)
		if l.Imposed = l.Of == imposed; l.Imposed {
			l.Of = ""
		}
		l.Offered = l.Of == ""
	}
	return l, position, err
}

func setLabel(ctx context.Context, tx *sql.Tx, label string) error {
	_, err := tx.ExecContext(ctx, `DROP TABLE IF EXISTS `+replicaTable+`;
		CREATE TABLE `+replicaTable+` (label TEXT NOT NULL, position TEXT NOT NULL)`)
	if err == nil {
		_, err = tx.ExecContext(ctx, `INSERT INTO `+replicaTable+` VALUES (?, '')`, label)
	}
	return err
}

// SetLabel migrates a file, which is not open, and makes it the first copy of a database.
func SetLabel(ctx context.Context, file, label string) error {
	return prepare(ctx, Config{File: file}, label)
}

// Impose makes a file that Load has filled replace the mesh's database, when its node starts.
func Impose(ctx context.Context, file string) error { return SetLabel(ctx, file, imposed) }

func prepare(ctx context.Context, cfg Config, label string) error {
	e, err := connectSQLite(cfg)
	if err != nil {
		return err
	}
	defer func() { _ = e.Close() }() // The commit has stored all.
	if err := migrate(ctx, goose.DialectSQLite3, e.writer, cfg.Create); err != nil {
		return err
	}
	tx, err := e.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := setLabel(ctx, tx, label); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// Offer creates an SQLite file without rows. It appears only when it is whole.
func Offer(ctx context.Context, file string) error {
	draft := file + disk.DraftExt
	Remove(draft)
	defer Remove(draft)
	if err := prepare(ctx, Config{File: draft, Create: true}, ""); err != nil {
		return err
	}
	return Move(draft, file)
}

// Move renames an SQLite file that is not open.
func Move(from, to string) error {
	_ = os.Remove(to + "-journal") // SQLite would apply the journal of a former file to this one.
	if info, err := os.Stat(from + "-journal"); err == nil && info.Size() > 0 {
		_ = os.Rename(from+"-journal", to+"-journal") // It undoes what a crash has left half done.
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	_ = os.Remove(from + "-journal")
	return disk.SyncDir(filepath.Dir(to))
}

// Remove removes an SQLite file that is not open, if it can.
func Remove(file string) { _, _ = os.Remove(file), os.Remove(file+"-journal") }
