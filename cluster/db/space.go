package db

import (
	"os"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// checkRoomForCopies returns an error unless this node's disk can take so many more copies of SQLite's file. Bulk rows
// leave room for one, which a backup and a new voter need, besides the space for Raft, recordings and calls.
func (d *DB) checkRoomForCopies(n int64) error {
	if d.IsPostgres() {
		return nil
	}
	var size int64
	if info, err := os.Stat(d.cfg.file()); err == nil {
		size = info.Size()
	}
	return disk.CheckRoom(d.cfg.Dir, n*size)
}
