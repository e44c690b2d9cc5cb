// Package disk writes a node's small files, and checks whether there is space for all: its ownership log, its certificates, its audit log.
//
//	Check("/var/lib/meridian") ─▶ nil, ErrLow or ErrFull with the folder, the remaining space and what to do
//
// # Entry points
//
// Check examines the file system of a folder, and creates a small file there for a moment, because this is the only way to notice a
// quota. CheckRoom tells whether a large file fits. ForeignToRoot tells a command whether the node could read what it writes. CheckLinks
// comes before such a write, and GiveToOwner after it. Replace writes a file atomically.
// Locked tells whether another process holds a file, and TryLock holds it. PunchHole frees a part of a file,
// and ReleaseMapped the memory of a mapped one.
//
// # Goroutines
//
// None.
//
// # Units and limits
//
// ErrFull: less than 1 MiB, no free inodes, or a read-only file system. ErrLow: less than 100 MiB, or a twentieth of a small file
// system.
//
// # References
//
// statfs(2); write(2): ENOSPC, EDQUOT, EROFS.
package disk
