//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const controlBytes = 96 // segment size and source address

// Writer sends messages on a socket. It is safe for concurrent use.
type Writer struct {
	raw   syscall.RawConn
	v6    bool
	gso   atomic.Bool           // cleared if an interface does not support it
	send  func(fd uintptr) bool // stored, so that a write does not allocate
	quiet *Quiet                // nil for a regular socket

	mu    sync.Mutex // guards all fields below
	names [MaxMessages]unix.RawSockaddrInet6
	heads [MaxMessages]unix.Mmsghdr
	iovs  [MaxMessages]unix.Iovec
	oobs  [MaxMessages][controlBytes]byte
	spans [MaxMessages]span // contents of each message of the system call

	n     int // number of messages in the system call
	at    int // index of the first one not sent yet
	took  int // number accepted by the last system call
	errno syscall.Errno
}

// span describes the contents of one message of a system call, and where it ends in the messages to be written.
type span struct {
	packets int
	end     cursor
}

// cursor is a position in the messages to be written.
type cursor struct{ message, offset int }

// NewWriter returns a writer for c, which may have other users. It returns errors of the system.
func NewWriter(c *net.UDPConn) (*Writer, error) { return newWriter(c) }

func newWriter(c syscall.Conn) (*Writer, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	w := &Writer{raw: raw}
	var failed error
	err = raw.Control(func(fd uintptr) {
		domain, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN)
		if err != nil {
			failed = os.NewSyscallError("getsockopt", err)
		}
		w.v6 = domain == unix.AF_INET6
		_, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT)
		w.gso.Store(err == nil)
	})
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	for i := range w.heads {
		h := &w.heads[i].Hdr
		h.Name = (*byte)(unsafe.Pointer(&w.names[i]))
		h.Iov = &w.iovs[i]
		h.SetIovlen(1)
	}
	w.send = w.sendmmsg
	return w, nil
}

// Segments reports whether messages are sent as a whole and segmented by the system. It becomes false if an interface does not
// support this. It does not wait for a write in progress.
func (w *Writer) Segments() bool { return w.gso.Load() }

// SetSegments enables or disables segmentation by the system.
func (w *Writer) SetSegments(on bool) { w.gso.Store(on) }

// sendmmsg never blocks. It is a raw system call, because the scheduler, when notified of a system call on an idle machine, wakes
// the runtime's monitor thread, which costs more than the call itself.
func (w *Writer) sendmmsg(fd uintptr) bool {
	for {
		n, _, e := unix.RawSyscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(&w.heads[w.at])), uintptr(w.n-w.at), unix.MSG_DONTWAIT, 0, 0)
		if e == unix.EINTR {
			continue
		}
		w.took, w.errno = 0, e
		if e == 0 {
			w.took = int(n)
		}
		return true
	}
}

// Write sends messages and returns how many packets the socket accepted. The error is that of the first lost packet: ErrFull or an
// error of the system. If the socket is full, Write waits up to patience each time before it gives up the remaining packets.
func (w *Writer) Write(ms []Message, patience time.Duration) (sent int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writeLocked(ms, patience)
}

// WriteIfFree sends a message unless it would have to wait, for room or for another write. It reports whether the socket has accepted it.
func (w *Writer) WriteIfFree(m Message) bool {
	if !w.mu.TryLock() {
		return false
	}
	defer w.mu.Unlock()
	_, err := w.writeLocked([]Message{m}, 0)
	return err == nil
}

func (w *Writer) writeLocked(ms []Message, patience time.Duration) (sent int, err error) {
	whole := -1 // message that must be sent without segmentation
	var at cursor
	lost := func(e error) {
		if err == nil {
			err = e
		}
	}
	for at.message < len(ms) {
		if e := w.fill(ms, at, whole); e != nil {
			lost(e)
			at = cursor{message: at.message + 1}
			continue
		}
		for w.at < w.n {
			e := w.raw.Write(w.send)
			if e == nil && w.errno == unix.EAGAIN && patience > 0 {
				e = w.await(patience)
			}
			if e != nil {
				w.forget()
				return sent, errors.Join(err, w.quiet.ended(e))
			}
			for i := w.at; i < w.at+w.took; i++ {
				sent += w.spans[i].packets
				at = w.spans[i].end
			}
			w.at += w.took
			if w.errno == 0 {
				continue
			}
			failed := w.spans[w.at]
			switch {
			case failed.packets > 1 && (w.errno == unix.EIO || w.errno == unix.EINVAL || w.errno == unix.EMSGSIZE):
				// EIO: the interface has no checksum offload, which segmentation needs. For other errors the path does not support
				// the size.
				if w.errno == unix.EIO {
					w.gso.Store(false)
				}
				whole = at.message
				w.n = w.at // prepare the remaining messages again
				continue
			case w.errno == unix.EAGAIN || w.errno == unix.ENOBUFS && patience == 0:
				lost(ErrFull)
				w.forget()
				return sent, err
			case w.errno == unix.ENOBUFS: // the queue of this interface is full; the next message may use another one
				lost(ErrFull)
			default:
				lost(os.NewSyscallError("sendmmsg", w.errno))
			}
			at = failed.end // skip the lost message
			w.at++
		}
	}
	w.forget()
	return sent, err
}

// await waits until the socket can send, or until patience has passed. Concurrent writers wait too. It uses the system's poll,
// because Go's poller does not watch quiet sockets.
func (w *Writer) await(patience time.Duration) error {
	timeout := unix.NsecToTimespec(int64(patience))
	if err := w.raw.Control(func(fd uintptr) {
		for e := error(unix.EINTR); errors.Is(e, unix.EINTR); { // the system updates the timeout with the remaining time
			_, e = unix.Ppoll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, &timeout, nil)
		} // the next system call returns any other error too
	}); err != nil {
		return err
	}
	return w.raw.Write(w.send)
}

// forget releases the written buffers.
func (w *Writer) forget() {
	for i := range w.iovs {
		w.iovs[i].Base = nil
	}
}

// fill prepares a system call with the messages from at on. The error is that of the first one.
func (w *Writer) fill(ms []Message, at cursor, whole int) error {
	w.n, w.at = 0, 0
	for at.message < len(ms) && w.n < MaxMessages {
		m := &ms[at.message]
		segment := m.segment()
		namelen, err := w.address(&w.names[w.n], m.To)
		if err != nil {
			if w.n > 0 {
				return nil // reported when it is the first one
			}
			return err
		}
		part := m.Data[at.offset:]
		if len(part) > segment && (!w.gso.Load() || at.message == whole) {
			part = part[:segment]
		}
		at.offset += len(part)
		if at.offset >= len(m.Data) {
			at = cursor{message: at.message + 1}
		}
		w.spans[w.n] = span{packets(len(part), segment), at}
		w.message(namelen, m, part, segment)
	}
	return nil
}

// message adds a message of the system call with a part of m.
func (w *Writer) message(namelen uint32, m *Message, part []byte, segment int) {
	i := w.n
	w.n++
	w.iovs[i].Base = unsafe.SliceData(part)
	w.iovs[i].SetLen(len(part))
	oob := w.oobs[i][:0]
	if len(part) > segment {
		var data []byte
		oob, data = appendControl(oob, unix.IPPROTO_UDP, unix.UDP_SEGMENT, 2)
		*(*uint16)(unsafe.Pointer(&data[0])) = uint16(segment)
	}
	if m.From.Is4() { // in_pktinfo: interface, source, destination
		var data []byte
		oob, data = appendControl(oob, unix.IPPROTO_IP, unix.IP_PKTINFO, unix.SizeofInet4Pktinfo)
		ip := m.From.As4()
		copy(data[4:], ip[:])
	} else if m.From.Is6() { // in6_pktinfo: source, interface
		var data []byte
		oob, data = appendControl(oob, unix.IPPROTO_IPV6, unix.IPV6_PKTINFO, unix.SizeofInet6Pktinfo)
		ip := m.From.As16()
		copy(data, ip[:])
	}
	h := &w.heads[i].Hdr
	h.Namelen = namelen
	h.Control = nil
	if len(oob) > 0 {
		h.Control = &w.oobs[i][0]
	}
	h.SetControllen(len(oob))
}

// appendControl appends a zeroed control message of size bytes and returns where its data go.
func appendControl(b []byte, level, typ int32, size int) (oob, data []byte) {
	start := len(b)
	oob = b[:start+unix.CmsgSpace(size)]
	clear(oob[start:])
	h := (*unix.Cmsghdr)(unsafe.Pointer(&oob[start]))
	h.Level, h.Type = level, typ
	h.SetLen(unix.CmsgLen(size))
	return oob, oob[start+unix.CmsgLen(0):]
}
