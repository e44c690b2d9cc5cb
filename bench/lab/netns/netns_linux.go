package netns

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Available returns nil if New can work, otherwise what is missing.
func Available() error {
	if os.Geteuid() != 0 {
		return errors.New("netns: network namespaces need root")
	}
	if _, err := exec.LookPath(ipCommand); err != nil {
		return fmt.Errorf("netns: the ip command (iproute2): %w", err)
	}
	if err := run("netns", "list"); err != nil {
		return err
	}
	return Apart(func() error { return nil })
}

// Apart calls f on this goroutine while its thread is in a new unnamed namespace, which disappears afterwards.
func Apart(f func() error) error {
	return restoreNamespace(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("netns: create a network namespace: %w", err)
		}
		return f()
	})
}

// inside calls f while this thread is in the namespace at path.
func inside(path string, f func() error) error {
	ns, err := os.Open(path) // #nosec G304 -- a name of ours
	if err != nil {
		return err
	}
	defer func() { _ = ns.Close() }()
	return restoreNamespace(func() error {
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter %s: %w", path, err)
		}
		return f()
	})
}

// restoreNamespace calls f, which may move this thread to another namespace, and moves it back. If that fails, the thread stays locked to
// its goroutine and ends with it.
func restoreNamespace(f func() error) (err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return fmt.Errorf("netns: network namespaces: %w", err)
	}
	defer func() { _ = own.Close() }()
	defer func() {
		if back := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); back != nil {
			runtime.LockOSThread() // locked once more than it will be unlocked
			err = errors.Join(err, fmt.Errorf("return from a namespace: %w", back))
		}
	}()
	return f()
}

// ownGroup makes cmd lead a process group that is killed with its context. The process itself is also killed when this process
// dies.
func ownGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
