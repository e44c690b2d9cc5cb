package raft

import (
	"fmt"
	"syscall"
)

// fileID tells a file from its copies. APFS does not reuse inode numbers.
func fileID(path string) string {
	var s syscall.Stat_t
	if syscall.Stat(path, &s) != nil {
		return unknownFile
	}
	return fmt.Sprint(s.Ino)
}
