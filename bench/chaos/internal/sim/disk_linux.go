package sim

import (
	"fmt"
	"syscall"
)

const diskSize = "size=2g"

// mountDisk makes a directory a file system of its own, which can be full.
func mountDisk(dir string) error {
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, diskSize+",mode=0700"); err != nil {
		return fmt.Errorf("the fault %s needs root, to mount a tmpfs: %w", FullDisk, err)
	}
	return nil
}

func unmountDisk(dir string) error { return syscall.Unmount(dir, syscall.MNT_DETACH) }

// fillDisk shrinks a mounted disk to what is used of it.
func fillDisk(dir string) error {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return err
	}
	return syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("nr_blocks=", max(1, s.Blocks-s.Bfree)))
}

func freeDisk(dir string) error {
	return syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, diskSize)
}
