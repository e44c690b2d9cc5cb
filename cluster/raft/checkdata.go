package raft

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ErrInUse reports that the data folder belongs to a running node.
var ErrInUse = errors.New("ownership: a running node uses the data folder")

// CheckData reports whether node self could start with the contents of its data folder. It changes nothing in
// the folder. A missing or empty folder is valid. It returns the errors of New, and ErrInUse.
func CheckData(dir string, self mesh.NodeID) error {
	s := &store{dir: dir, self: self}
	path := filepath.Join(dir, logFile)
	file, err := os.OpenFile(path, os.O_RDWR, 0) // #nosec G304 -- only tests that writing is permitted
	if err == nil {
		_ = file.Close()
	} else if !errors.Is(err, os.ErrNotExist) {
		return s.explain(path, err)
	}
	if isEmpty(path) {
		return nil // a node starts from scratch
	}
	if _, err := os.Stat(filepath.Join(dir, snapshotsDir)); !errors.Is(err, os.ErrNotExist) {
		if s.snapshots, err = openSnapshots(dir, slog.New(slog.DiscardHandler)); err != nil {
			return s.explain(filepath.Join(dir, snapshotsDir), err)
		}
	}
	if _, err = s.inspect(50 * time.Millisecond); err != nil && disk.Locked(path) {
		return ErrInUse
	}
	return err
}
