package raft

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// fileID tells a file from its copies. It has the birth time, because file systems reuse inode numbers, and not the device, which may
// change at a reboot.
func fileID(path string) string {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s) != nil {
		return unknownFile
	}
	if s.Mask&unix.STATX_BTIME == 0 {
		return fmt.Sprint(s.Ino)
	}
	return fmt.Sprint(s.Ino, s.Btime.Sec, s.Btime.Nsec)
}
