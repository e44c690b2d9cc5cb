package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Errors of Check.
var (
	// ErrFull: nothing more can be written.
	ErrFull = errors.New("the disk is full")
	// ErrLow: the disk will soon be full.
	ErrLow = errors.New("the disk is almost full")
)

const (
	fullBytes = 1 << 20
	lowBytes  = 100 << 20
	lowShare  = 20 // for small file systems: one twentieth

	spareTimes = 3 // CheckRoom keeps so many times the space free at which Check begins to fail.

	probeName  = ".meridian-room"
	probeBytes = 4 << 10
)

// space is the free space of a file system for this user.
type space struct {
	free, size uint64 // bytes
	common     uint64 // the free bytes that are not reserved for root
	files      bool   // more files can be created
	readOnly   bool
}

// Check reports whether the file system of dir has enough space. dir need not exist. The error is ErrFull or ErrLow, wrapped. It
// returns nil if the space cannot be determined.
func Check(dir string) error {
	at := existing(dir)
	s, known := spaceOf(at)
	switch {
	case !known:
	case s.readOnly:
		return fmt.Errorf("%w: %s is mounted read only: mount it for writing; the system log shows disk errors", ErrFull, at)
	case !s.files:
		return fmt.Errorf("%w: no more files can be created in %s: delete some (df -i)", ErrFull, at)
	case s.free < fullBytes:
		return full(at)
	}
	if err := probe(at); err != nil {
		return err
	}
	if known && s.free < min(lowBytes, s.size/lowShare) {
		return fmt.Errorf("%w: %d MiB are left for %s: free some space", ErrLow, s.free>>20, at)
	}
	return nil
}

// CheckRoom reports whether so many bytes can be written to dir while a node on that disk keeps well clear of the errors of Check. dir need
// not exist. The error is ErrLow, wrapped. It returns nil if the space cannot be determined.
func CheckRoom(dir string, bytes int64) error {
	at := existing(dir)
	s, known := spaceOf(at)
	if spare := spareTimes * min(lowBytes, s.size/lowShare); known && s.common < uint64(max(bytes, 0))+spare {
		return fmt.Errorf("%w: %s has %d MiB left, but %d MiB are to be written and %d MiB have to stay free: free some space",
			ErrLow, at, s.common>>20, (bytes+1<<20-1)>>20, spare>>20)
	}
	return nil
}

func full(at string) error {
	return fmt.Errorf("%w: there is no space left for %s: free some space (df -h %s)", ErrFull, at, at)
}

// probe creates a file for a moment. Only a lack of space is an error; permissions are checked elsewhere.
func probe(dir string) error {
	name := filepath.Join(dir, probeName)
	_ = os.Remove(name)                                                   // A crash may have left it. O_EXCL follows no link that takes its place.
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // #nosec G304 -- a new file
	if err == nil {
		_, err = f.Write(make([]byte, probeBytes))
		err = errors.Join(err, f.Close())
		_ = os.Remove(name)
	}
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return full(dir)
	case errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: this user's quota for %s is used up: raise it or free some space", ErrFull, dir)
	}
	return nil
}

// existing returns dir, or its nearest existing parent.
func existing(dir string) string {
	for {
		info, err := os.Stat(dir)
		if err == nil && info.IsDir() || err != nil && !errors.Is(err, fs.ErrNotExist) || filepath.Dir(dir) == dir {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

// Size returns the bytes of the file system of dir, or 0 if they cannot be determined. dir need not exist.
func Size(dir string) int64 {
	s, _ := spaceOf(existing(dir))
	return int64(s.size) // #nosec G115 -- a size
}
