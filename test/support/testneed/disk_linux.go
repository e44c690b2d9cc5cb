package testneed

import (
	"syscall"
	"testing"
)

// Disk returns a folder that is a file system of its own until the test ends. The options are those of tmpfs(5): "size=4m". It
// skips the test if it may not mount one.
func Disk(t testing.TB, options string) string {
	t.Helper()
	Root(t)
	dir := t.TempDir()
	switch err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err {
	case nil:
	case syscall.EPERM, syscall.EACCES:
		Privilege(t, err)
	default:
		t.Fatalf("testneed: mount a tmpfs with %q: %v", options, err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}
