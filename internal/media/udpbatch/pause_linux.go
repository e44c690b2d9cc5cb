//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Pause lets a goroutine sleep between two reads of a socket. It is owned by that goroutine. The zero Pause uses Go's timers.
//
// It is a timer of the system (timerfd_create(2)) that Go's poller watches. Go's own timers are up to a millisecond late
// (runtime/netpoll_epoll.go), and ten or more during a garbage collection: processors that mark while they are idle look at the poller, but
// not at timers (runtime/proc.go, pollWork).
type Pause struct {
	file  *os.File // nil if the system gave no timer
	raw   syscall.RawConn
	await func(fd uintptr) bool // stored, so that sleeping does not allocate

	length time.Duration
	until  time.Time // zero until the timer is set
}

// NewPause returns a pause, which must be closed. If the system has no timer for it, it uses Go's.
func NewPause() *Pause {
	p := &Pause{}
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return p
	}
	p.file, p.await = os.NewFile(uintptr(fd), "timer"), p.isOver
	if p.raw, err = p.file.SyscallConn(); err != nil {
		p.Close()
	}
	return p
}

// Sleep returns after d at the earliest.
func (p *Pause) Sleep(d time.Duration) {
	end := time.Now().Add(d)
	if p.file != nil && d > 0 {
		p.length, p.until = d, time.Time{}
		_ = p.raw.Read(p.await) // after an error, Go's timer does the rest
	}
	time.Sleep(time.Until(end))
}

// isOver sets the timer at the first call, when the poller has forgotten earlier events. Setting it also discards an earlier expiry, so it is never read.
func (p *Pause) isOver(fd uintptr) bool {
	if !p.until.IsZero() {
		return !time.Now().Before(p.until)
	}
	p.until = time.Now().Add(p.length)
	once := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(p.length))}
	_, _, failed := unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&once)), 0, 0, 0)
	return failed != 0
}

// Close releases the timer.
func (p *Pause) Close() {
	if p.file != nil {
		_ = p.file.Close() // nothing was written
		p.file = nil
	}
}
