//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const readControlBytes = 160 // segment size, time, and other data that the socket is configured to report: ECN, destination address

// Reader reads a socket, many packets per system call. It is owned by one goroutine.
type Reader struct {
	raw  syscall.RawConn
	gro  bool
	recv func(fd uintptr) bool // stored, so that a read does not allocate

	heads [ReadRuns]unix.Mmsghdr
	iovs  [ReadRuns]unix.Iovec
	names [ReadRuns]unix.RawSockaddrInet6
	oobs  [ReadRuns][readControlBytes]byte
	bufs  [ReadRuns][]byte

	n     int // runs read
	errno syscall.Errno

	waits bool // the current read waits for packets

	quiet *Quiet    // nil for a regular socket
	bell  *notifier // for quiet sockets only
}

// NewReader returns a reader for c, and lets the system combine packets of the same sender if it can. It returns errors of the
// system.
func NewReader(c *net.UDPConn) (*Reader, error) { return newReader(c) }

func newReader(c syscall.Conn) (*Reader, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	r := &Reader{raw: raw}
	if err := raw.Control(func(fd uintptr) {
		r.gro = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 1) == nil
	}); err != nil {
		return nil, err
	}
	space := make([]byte, ReadRuns*ReadRunBytes) // pages that are never written take no memory
	for i := range r.heads {
		r.bufs[i] = space[i*ReadRunBytes : (i+1)*ReadRunBytes : (i+1)*ReadRunBytes]
		r.iovs[i].Base = &r.bufs[i][0]
		r.iovs[i].SetLen(ReadRunBytes)
		h := &r.heads[i].Hdr
		h.Name = (*byte)(unsafe.Pointer(&r.names[i]))
		h.Iov = &r.iovs[i]
		h.SetIovlen(1)
		h.Control = &r.oobs[i][0]
	}
	r.recv = r.recvmmsg
	return r, nil
}

// Stamp enables Run.Came and reports whether the system supports it.
func (r *Reader) Stamp() (stamps bool) {
	err := r.raw.Control(func(fd uintptr) {
		stamps = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1) == nil
	})
	return stamps && err == nil
}

// Buffer returns the size of the receive buffer that the system has granted, in bytes, or 0 if the socket is closed. The system
// charges its own records of a packet to that buffer too (socket(7), SO_RCVBUF).
func (r *Reader) Buffer() (bytes int) {
	_ = r.raw.Control(func(fd uintptr) { bytes, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF) })
	return bytes
}

// Locate enables Run.At and reports whether the system supports it.
func (r *Reader) Locate() (locates bool) {
	err := r.raw.Control(func(fd uintptr) {
		domain, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN)
		switch {
		case err != nil:
		case domain == unix.AF_INET6:
			locates = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) == nil
		default:
			locates = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1) == nil
		}
	})
	return locates && err == nil
}

// Coalesces reports whether the system combines packets.
func (r *Reader) Coalesces() bool { return r.gro }

// recvmmsg never blocks. It uses a raw system call for the same reason as sendmmsg.
func (r *Reader) recvmmsg(fd uintptr) bool {
	for {
		n, _, e := unix.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&r.heads[0])), ReadRuns, unix.MSG_DONTWAIT, 0, 0)
		switch e {
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return !r.waits // if false, the poller calls it again when there is something to read
		case 0:
			r.n, r.errno = int(n), 0
		default:
			r.n, r.errno = 0, e
		}
		return true
	}
}

// Read waits for packets and returns the number of runs read. The error is the socket's: closed, past its deadline, or the system's
// error for a packet sent earlier.
func (r *Reader) Read() (int, error) { return r.read(true) }

// Await waits until there is something to read, without reading it. Reading a little later also returns the packets that arrive
// meanwhile. Errors are those of Read.
func (r *Reader) Await() error {
	if r.bell != nil {
		return r.quiet.ended(r.bell.wait())
	}
	return r.raw.Read(peek)
}

// peek reports whether there is something to read.
func peek(fd uintptr) bool {
	_, _, e := unix.RawSyscall6(unix.SYS_RECVFROM, fd, 0, 0, unix.MSG_PEEK|unix.MSG_DONTWAIT, 0, 0)
	return e != unix.EAGAIN
}

// Take is Read without waiting: it returns 0 if there is nothing to read.
func (r *Reader) Take() (int, error) { return r.read(false) }

// More reports whether there may be more to read immediately after the latest read.
func (r *Reader) More() bool { return r.n == ReadRuns }

func (r *Reader) read(waits bool) (int, error) {
	r.waits = waits
	for i := range r.heads {
		h := &r.heads[i].Hdr
		h.Namelen = unix.SizeofSockaddrInet6
		h.SetControllen(readControlBytes)
		h.Flags = 0
	}
	r.n, r.errno = 0, 0
	if err := r.raw.Read(r.recv); err != nil {
		return 0, r.quiet.ended(err)
	}
	if r.errno != 0 {
		return 0, os.NewSyscallError("recvmmsg", r.errno)
	}
	return r.n, nil
}

// Run returns the i-th run of the latest read.
func (r *Reader) Run(i int) Run {
	h := &r.heads[i]
	out := Run{From: fromSockaddr(&r.names[i]), Data: r.bufs[i][:h.Len], Control: r.oobs[i][:h.Hdr.Controllen], Flags: int(h.Hdr.Flags)}
	out.readControl()
	return out
}

// readControl reads the segment size, time and destination address from the ancillary data.
func (r *Run) readControl() {
	r.Segment = max(len(r.Data), 1)
	for oob := r.Control; len(oob) >= unix.SizeofCmsghdr; {
		h, body, rest, err := unix.ParseOneSocketControlMessage(oob)
		if err != nil {
			return
		}
		switch {
		case h.Level == unix.IPPROTO_UDP && h.Type == unix.UDP_GRO && len(body) >= 4:
			if size := *(*int32)(unsafe.Pointer(&body[0])); size > 0 {
				r.Segment = int(size)
			}
		case h.Level == unix.SOL_SOCKET && h.Type == unix.SO_TIMESTAMPNS_NEW && len(body) >= 16:
			at := (*[2]int64)(unsafe.Pointer(&body[0]))
			r.Came = time.Unix(at[0], at[1])
		case h.Level == unix.IPPROTO_IP && h.Type == unix.IP_PKTINFO && len(body) >= unix.SizeofInet4Pktinfo: // interface, local address, destination
			r.At = netip.AddrFrom4([4]byte(body[4:8]))
		case h.Level == unix.IPPROTO_IPV6 && h.Type == unix.IPV6_PKTINFO && len(body) >= unix.SizeofInet6Pktinfo: // destination, interface
			r.At = netip.AddrFrom16([16]byte(body[:16])).Unmap()
		}
		oob = rest
	}
}

// fromSockaddr converts an address written by the system. IPv4 addresses have their 4-byte form.
func fromSockaddr(sa *unix.RawSockaddrInet6) netip.AddrPort {
	switch sa.Family {
	case unix.AF_INET:
		sa4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(sa))
		return netip.AddrPortFrom(netip.AddrFrom4(sa4.Addr), networkOrder(sa4.Port))
	case unix.AF_INET6:
		ip := netip.AddrFrom16(sa.Addr)
		if ip.Is4In6() {
			ip = ip.Unmap()
		} else if sa.Scope_id != 0 {
			ip = ip.WithZone(strconv.FormatUint(uint64(sa.Scope_id), 10))
		}
		return netip.AddrPortFrom(ip, networkOrder(sa.Port))
	}
	return netip.AddrPort{}
}
