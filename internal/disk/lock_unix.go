//go:build linux || darwin

package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// TryLock takes the exclusive lock of a file until that is closed. It reports false if another process has a lock.
func TryLock(f *os.File) bool {
	return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil // #nosec G115 -- a descriptor
}
