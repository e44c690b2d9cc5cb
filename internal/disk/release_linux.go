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

// ReleaseMapped takes the pages of a shared, read-only mapping of a file out of the resident set of this process. They
// stay readable.
func ReleaseMapped(address uintptr, length int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, uintptr(length), unix.MADV_DONTNEED) // #nosec G115 -- only advice
}
