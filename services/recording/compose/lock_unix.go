//go:build unix

package compose

import (
	"errors"
	"os"
	"syscall"
)

// tryLock reports false if another open file holds the lock. Closing the file releases it. A file system without locks grants all.
func tryLock(f *os.File) bool {
	return !errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
