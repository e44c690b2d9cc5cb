package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// PunchHole gives a range of a file back to the file system. The file keeps its length, and the range reads as zeros.
func PunchHole(f *os.File, at, length int64) error {
	const mode = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	return os.NewSyscallError("fallocate", unix.Fallocate(int(f.Fd()), mode, at, length)) // #nosec G115 -- a descriptor
}
