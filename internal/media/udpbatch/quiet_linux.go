//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"errors"
	"fmt"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// NewQuiet opens quiet sockets that receive the packets of a group opened by Listen from now on, all packets of a sender on the
// same socket, and as many sockets for writing. The group can still send. buffer is the buffer size of each socket in bytes. If the
// system does not support this, NewQuiet returns an error, and the group must be used.
func NewQuiet(group []*net.UDPConn, buffer int) (*Quiet, error) {
	local, ok := group[0].LocalAddr().(*net.UDPAddr)
	if !ok || !share(group[0]) {
		return nil, fmt.Errorf("quiet sockets: the system does not share %s", group[0].LocalAddr())
	}
	q := &Quiet{}
	err := q.open(local, len(group), buffer)
	if err == nil {
		err = steer(group[0], bySender(len(group)+len(q.Writers), len(q.Readers)))
	}
	if err != nil {
		_ = q.Close()
		return nil, fmt.Errorf("quiet sockets at %s: %w", local, err)
	}
	return q, nil
}

// open opens n sockets for writing and n for reading. They are separate because for each message that has been sent, the system
// checks for waiters on the socket, and a socket for reading has one.
func (q *Quiet) open(at *net.UDPAddr, n, buffer int) error {
	for range n {
		if err := q.addWriter(at, buffer, func(int) {}); err != nil {
			return err
		}
	}
	for range n {
		f, err := q.listen(at, buffer)
		if err != nil {
			return err
		}
		r, err := newReader(f)
		if err != nil {
			return err
		}
		if r.bell, err = newNotifier(f); err != nil {
			return err
		}
		q.files = append(q.files, r.bell.file)
		r.quiet = q
		q.Readers = append(q.Readers, r)
	}
	return nil
}

// addWriter opens a socket for writing. It has UDP_GRO although it receives nothing, because the system decides whether to combine
// packets by any socket of the group, before it runs the program of steer (udp4_gro_lookup_skb in net/ipv4/udp_offload.c).
func (q *Quiet) addWriter(at *net.UDPAddr, buffer int, prepare func(fd int)) error {
	f, err := q.listen(at, buffer)
	if err != nil {
		return err
	}
	if err := control(f, func(fd int) {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_UDP, unix.UDP_GRO, 1) // without it, packets are read one by one
		prepare(fd)
	}); err != nil {
		return err
	}
	w, err := newWriter(f)
	if err != nil {
		return err
	}
	w.quiet = q
	q.Writers = append(q.Writers, w)
	return nil
}

// listen opens a socket that shares an address and is not watched by Go's poller. With a buffer of 0 it has the system's default.
func (q *Quiet) listen(at *net.UDPAddr, buffer int) (*os.File, error) {
	c, err := listenShared(at.AddrPort())
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // file is a duplicate
	if buffer > 0 {
		_, _ = c.SetReadBuffer(buffer), c.SetWriteBuffer(buffer) // the system may limit the size
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	var (
		fd     int
		failed error
	)
	err = raw.Control(func(of uintptr) {
		if fd, failed = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0); failed == nil {
			failed = unix.SetNonblock(fd, false) // prevents os.NewFile from adding it to the poller; reads do not block anyway
		}
	})
	if err := errors.Join(err, os.NewSyscallError("fcntl", failed)); err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "udp "+at.String())
	q.files = append(q.files, f)
	return f, nil
}

// steer attaches a program that selects the socket for each packet of a group.
func steer(c *net.UDPConn, program []unix.SockFilter) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF,
			&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
	})
	return errors.Join(err, os.NewSyscallError("setsockopt", failed))
}

// networkHeader is the offset for loads relative to the IP header (SKF_NET_OFF).
const networkHeader = 0xfff00000

// bySender returns the program (classic BPF) that selects one of n sockets sharing an address, from the one with index first on, by
// the sender's address and port. If the packet has IP options, it uses other bytes instead of the port, which works as well.
func bySender(first, n int) []unix.SockFilter {
	return []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: networkHeader},
		{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 4},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 6, Jt: 4},

		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: networkHeader + 12},
		{Code: unix.BPF_MISC | unix.BPF_TAX},
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: networkHeader + 20},
		{Code: unix.BPF_JMP | unix.BPF_JA, K: 3},

		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: networkHeader + 20}, // the last four bytes of the address
		{Code: unix.BPF_MISC | unix.BPF_TAX},
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: networkHeader + 40},

		{Code: unix.BPF_ALU | unix.BPF_ADD | unix.BPF_X},
		{Code: unix.BPF_ALU | unix.BPF_MUL | unix.BPF_K, K: 0x9e3779b1}, // Knuth, The Art of Computer Programming 3, §6.4
		{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 16},
		{Code: unix.BPF_ALU | unix.BPF_MOD | unix.BPF_K, K: uint32(n)},
		{Code: unix.BPF_ALU | unix.BPF_ADD | unix.BPF_K, K: uint32(first)},
		{Code: unix.BPF_RET | unix.BPF_A},
	}
}
