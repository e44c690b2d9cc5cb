package ffmpeg

import (
	"os"

	"golang.org/x/sys/unix"
)

// Widen lets a pipe hold about a picture, which saves many switches between the two processes. The kernel may refuse.
func Widen(pipe *os.File, bytes int) {
	if raw, err := pipe.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, bytes) })
	}
}
