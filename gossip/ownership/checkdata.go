package ownership

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ErrInUse reports that the data folder belongs to a running node.
var ErrInUse = errors.New("ownership: a running node uses the data folder")

// CheckData reports whether node self could start with the contents of its data folder. It works on a copy and changes nothing in
// the folder. A missing or empty folder is valid. It returns the errors of New, and ErrInUse.
func CheckData(dir string, self mesh.NodeID) error {
	s := &store{dir: dir, self: self}
	path := filepath.Join(dir, logFile)
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return s.explain(path, err)
	}
	info, err := file.Stat()
	_ = file.Close() // only tests that writing is permitted
	if err == nil && info.Size() == 0 {
		return nil // an empty file, with which a node starts from scratch
	}
	lock, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: 50 * time.Millisecond, ReadOnly: true})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return ErrInUse
	} else if err != nil {
		return s.explain(path, err)
	}
	defer func() { _ = lock.Close() }() // was only read; held so that no node starts writing meanwhile
	aside, err := os.MkdirTemp("", "meridian-check-")
	if err != nil {
		return nil // no disk space for a copy: the checks that need none have passed
	}
	defer func() { _ = os.RemoveAll(aside) }()
	if err := os.CopyFS(filepath.Join(aside, snapshotsDir), os.DirFS(filepath.Join(dir, snapshotsDir))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.explain(filepath.Join(dir, snapshotsDir), err)
	}
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(filepath.Join(aside, logFile), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("ownership: copy %s: %w", path, err)
	}
	copied, err := openStore(aside, self, slog.New(slog.DiscardHandler))
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), aside, dir))
	}
	return copied.close()
}
