//go:build unix

package testneed

import (
	"os"
	"syscall"
)

// lock waits until no other process holds the lock of a folder, and takes it.
func lock(folder string) (unlock func(), err error) {
	// Go's test cache would watch all files in the folder, its tests too, if package os opened it.
	fd, err := syscall.Open(folder, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: folder, Err: err}
	}
	_ = syscall.Flock(fd, syscall.LOCK_EX) // on a file system without locks, the work is done more than once
	return func() { _ = syscall.Close(fd) }, nil
}
