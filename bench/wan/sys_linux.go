package wan

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
)

const tunPath = "/dev/net/tun"

// Available returns nil if Up can work on this machine, otherwise an error that says what is missing.
func Available() error {
	if err := netns.Available(); err != nil {
		return err
	}
	return netns.Apart(func() error {
		fd, _, err := openDevice()
		if err == nil {
			_ = unix.Close(fd)
		}
		return err
	})
}

// openDevice creates a TUN device in this thread's namespace. The kernel removes it when its descriptor is closed, also after a
// crash.
func openDevice() (fd int, name string, err error) {
	fd, err = unix.Open(tunPath, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, "", fmt.Errorf("wan: open %s: %w", tunPath, err)
	}
	ifr, err := unix.NewIfreq("mwan%d") // the kernel fills in a number
	if err == nil {
		ifr.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, ifr)
	}
	if err != nil {
		_ = unix.Close(fd)
		return -1, "", fmt.Errorf("wan: make a TUN device: %w", err)
	}
	return fd, ifr.Name(), nil
}

func closeDevice(fd int) error { return unix.Close(fd) }

// readDevice returns the length of the next packet, or 0 or less if there is none.
func readDevice(fd int, b []byte) int {
	for {
		n, err := unix.Read(fd, b)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		return n
	}
}

// writeDevice passes a packet to the host's kernel. It reports whether the kernel accepted it.
func writeDevice(fd int, b []byte) bool {
	for {
		_, err := unix.Write(fd, b)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		return err == nil
	}
}

// waiter blocks the router's thread until packets arrive, a time has passed or stop is called.
type waiter struct {
	fds []unix.PollFd // devices, then the eventfd of stop
}

func newWaiter(devices []int) (*waiter, error) {
	event, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("wan: eventfd: %w", err)
	}
	w := new(waiter)
	for _, fd := range append(devices[:len(devices):len(devices)], event) {
		w.fds = append(w.fds, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}) // #nosec G115 -- a descriptor
	}
	return w, nil
}

// waitForPackets waits for a packet, for ever if wait is negative. It returns false after stop.
func (w *waiter) waitForPackets(wait time.Duration) bool { return w.poll(w.fds, wait) }

// sleep waits for d. It returns false after stop.
func (w *waiter) sleep(d time.Duration) bool { return w.poll(w.fds[len(w.fds)-1:], d) }

func (w *waiter) poll(fds []unix.PollFd, wait time.Duration) bool {
	var timeout *unix.Timespec
	if wait >= 0 {
		ts := unix.NsecToTimespec(int64(wait))
		timeout = &ts
	}
	if _, err := unix.Ppoll(fds, timeout, nil); err != nil { // EINTR only causes an extra pass
		for i := range fds {
			fds[i].Revents = 0
		}
	}
	return fds[len(fds)-1].Revents == 0
}

func (w *waiter) readable(device int) bool { return w.fds[device].Revents&unix.POLLIN != 0 }

func (w *waiter) stop() {
	_, _ = unix.Write(int(w.fds[len(w.fds)-1].Fd), []byte{1, 0, 0, 0, 0, 0, 0, 0}) // cannot fail: the counter is far from full
}

func (w *waiter) close() { _ = unix.Close(int(w.fds[len(w.fds)-1].Fd)) }

// threadCPU returns the CPU time of this thread.
func threadCPU() time.Duration {
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
