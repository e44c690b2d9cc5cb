//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notifier notifies the reader of a quiet socket of new packets, once per wait. It is a separate epoll instance, which Go's poller
// watches. It is owned by the goroutine that reads the socket.
type notifier struct {
	file     *os.File
	raw      syscall.RawConn
	socket   int // file descriptor of the socket
	event    unix.EpollEvent
	pollFunc func(fd uintptr) bool // stored, so that waiting does not allocate
}

func newNotifier(of *os.File) (*notifier, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		_ = unix.Close(fd)
		return nil, os.NewSyscallError("fcntl", err)
	}
	b := &notifier{file: os.NewFile(uintptr(fd), "epoll of "+of.Name()), socket: int(of.Fd())}
	b.pollFunc = b.poll
	if b.raw, err = b.file.SyscallConn(); err == nil {
		err = os.NewSyscallError("epoll_ctl", unix.EpollCtl(fd, unix.EPOLL_CTL_ADD, b.socket, &unix.EpollEvent{Events: unix.EPOLLONESHOT}))
	}
	if err != nil {
		_ = b.file.Close()
		return nil, err
	}
	return b, nil
}

// poll reports once whether there is something to read.
func (b *notifier) poll(fd uintptr) bool {
	n, _, _ := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&b.event)), 1, 0, 0, 0) // arm64 has no epoll_wait
	return int(n) == 1
}

// wait returns when there is something to read.
func (b *notifier) wait() error {
	var failed syscall.Errno
	if err := b.raw.Control(func(fd uintptr) {
		b.event = unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT}
		_, _, failed = unix.RawSyscall6(unix.SYS_EPOLL_CTL, fd, unix.EPOLL_CTL_MOD, uintptr(b.socket), uintptr(unsafe.Pointer(&b.event)), 0, 0)
	}); err != nil {
		return err
	}
	if failed != 0 {
		return os.NewSyscallError("epoll_ctl", failed)
	}
	return b.raw.Read(b.pollFunc)
}
