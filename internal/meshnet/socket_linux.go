//go:build linux && (amd64 || arm64)

package meshnet

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

const (
	socketBuffer   = 7 << 20               // bytes in each direction, as quic-go asks for its own socket
	quicQueue      = 256                   // packets that wait for QUIC
	readRetryDelay = 10 * time.Millisecond // pause after a socket has returned an error
)

// batchSocket is a UDP port with a reader and a writer for each processor, which use recvmmsg, sendmmsg, UDP GSO and GRO. QUIC
// reads through ReadBatch, writes through WriteMsgUDP, and otherwise uses the *net.UDPConn with all its options.
//
//	peers ─ by address ─▶ sockets ─ a reader each ─┬ direct media ─▶ its session's Handler
//	                                               └ the rest ─▶ queue ─▶ ReadBatch
//
// The system cannot sort packets by session or keep QUIC apart: it combines all packets between two addresses (GRO) before it
// selects a socket.
type batchSocket struct {
	*net.UDPConn
	further  *udpbatch.Quiet // the other sockets of the port; nil if the system does not share it
	readers  []*udpbatch.Reader
	writers  []*batchWriter
	quicOut  *udpbatch.Writer // writes through the first socket
	sessions *sessions

	start       sync.Once
	running     sync.WaitGroup
	queue       chan *quicPacket
	packets     sync.Pool     // of *quicPacket
	interrupted chan struct{} // capacity 1: SetReadDeadline was called
	closed      chan struct{}
	markClosed  func() // closes closed; idempotent
}

// quicPacket is a packet that is not direct media, on its way from a reader to QUIC.
type quicPacket struct {
	data    []byte
	control []byte
	flags   int
	from    *net.UDPAddr
}

func newBatchSocket(pc net.PacketConn, ss *sessions) directSocket {
	uc, ok := pc.(*net.UDPConn)
	if !ok {
		return nil
	}
	s := &batchSocket{
		UDPConn: uc, sessions: ss, queue: make(chan *quicPacket, quicQueue), interrupted: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	s.packets.New = func() any { return new(quicPacket) }
	s.markClosed = sync.OnceFunc(func() { close(s.closed) })
	everywhere := addrPort(uc.LocalAddr()).Addr().IsUnspecified()
	var err error
	if s.quicOut, err = udpbatch.NewWriter(uc); err != nil {
		return nil
	}
	if s.further, err = udpbatch.Spread(uc, runtime.GOMAXPROCS(0), func(fd int) { setOptions(fd, everywhere) }); err == nil {
		s.readers = s.further.Readers
		for _, w := range s.further.Writers {
			s.writers = append(s.writers, &batchWriter{out: w})
		}
		return s
	}
	out, err := udpbatch.NewWriter(uc)
	if err != nil {
		return nil
	}
	in, err := udpbatch.NewReader(uc)
	if err != nil {
		return nil
	}
	s.readers, s.writers = []*udpbatch.Reader{in}, []*batchWriter{{out: out}}
	return s
}

// setOptions gives a further socket of the port the options that quic-go gives the first. Those of the other IP version fail, and so
// do buffers beyond the system's limit without CAP_NET_ADMIN. everywhere says that the socket listens on all addresses.
func setOptions(fd int, everywhere bool) {
	set := func(level, option, value int) { _ = unix.SetsockoptInt(fd, level, option, value) }
	for _, option := range []int{unix.SO_RCVBUF, unix.SO_RCVBUFFORCE, unix.SO_SNDBUF, unix.SO_SNDBUFFORCE} {
		set(unix.SOL_SOCKET, option, socketBuffer)
	}
	set(unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE) // a size probe must not be fragmented
	set(unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE)
	set(unix.IPPROTO_IP, unix.IP_RECVTOS, 1) // ECN
	set(unix.IPPROTO_IPV6, unix.IPV6_RECVTCLASS, 1)
	if everywhere { // QUIC answers from the address that the peer knows
		set(unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
		set(unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1)
	}
}

// ReadBatch returns the packets that are not direct media. quic-go calls it instead of reading the socket.
func (s *batchSocket) ReadBatch(ms []ipv4.Message, _ int) (int, error) {
	s.start.Do(func() {
		for _, r := range s.readers {
			s.running.Go((&portReader{socket: s, in: r, direct: dispatcher{sessions: s.sessions}}).run)
		}
	})
	var p *quicPacket
	select {
	case p = <-s.queue:
	case <-s.interrupted:
		return 0, &net.OpError{Op: "read", Net: "udp", Source: s.LocalAddr(), Err: os.ErrDeadlineExceeded}
	case <-s.closed:
		return 0, &net.OpError{Op: "read", Net: "udp", Source: s.LocalAddr(), Err: net.ErrClosed}
	}
	for n := 1; ; n++ {
		m := &ms[n-1]
		m.N, m.NN, m.Flags, m.Addr = copy(m.Buffers[0], p.data), copy(m.OOB, p.control), p.flags, p.from
		s.packets.Put(p)
		if n == len(ms) || len(s.queue) == 0 {
			return n, nil
		}
		p = <-s.queue
	}
}

// WriteMsgUDP sends QUIC's packets. It spares an idle node the scheduler's handling of a system call, which costs more than the call.
func (s *batchSocket) WriteMsgUDP(b, control []byte, to *net.UDPAddr) (n, controlBytes int, err error) {
	if to.Zone == "" && s.quicOut.TryWrite(b, control, to.AddrPort()) { // Only package net caches the interfaces that zones name.
		return len(b), len(control), nil
	}
	return s.UDPConn.WriteMsgUDP(b, control, to)
}

// SetReadDeadline makes ReadBatch return once, unless t is zero. quic-go sets a deadline only to end its reading.
func (s *batchSocket) SetReadDeadline(t time.Time) error {
	if !t.IsZero() {
		select {
		case s.interrupted <- struct{}{}:
		default:
		}
	}
	return nil
}

// Close closes all sockets of the port and waits for the readers.
func (s *batchSocket) Close() error {
	s.start.Do(func() {}) // no reader starts from here on
	s.markClosed()
	err := s.UDPConn.Close()
	if s.further != nil {
		err = errors.Join(err, s.further.Close())
	}
	s.running.Wait()
	return err
}

func (s *batchSocket) writerFor(session uint64) runWriter {
	return s.writers[session%uint64(len(s.writers))]
}

// batchWriter writes for a share of the sessions, through a socket of its own.
type batchWriter struct {
	out *udpbatch.Writer

	mu       sync.Mutex // guards messages
	messages [maxBatch]udpbatch.Message
}

func (w *batchWriter) writeRuns(to netip.AddrPort, from netip.Addr, buf []byte, runs []run) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ms := w.messages[:0]
	for _, r := range runs {
		ms = append(ms, udpbatch.Message{To: to, From: from, Data: buf[r.start:r.end], Segment: r.size})
	}
	sent, err := w.out.Write(ms, 0)
	clear(ms) // releases the buffers of ended sessions
	return sent, err
}

// portReader is a goroutine that reads the packets of a share of the peers.
type portReader struct {
	socket *batchSocket
	in     *udpbatch.Reader
	direct dispatcher

	quicFrom netip.AddrPort // sender of the last QUIC packet
	quicAddr *net.UDPAddr   // the same as *net.UDPAddr, which QUIC keeps and never modifies
}

// run reads until the socket is closed.
func (r *portReader) run() {
	defer r.socket.markClosed() // the owner of the first socket may have closed it
	for {
		n, err := r.in.Read()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(readRetryDelay) // for example out of memory; the socket remains usable
		}
		for i := range n {
			run := r.in.Run(i)
			for p := run.Next(); p != nil; p = run.Next() {
				if isDirect(p) {
					r.direct.take(p, run.From)
				} else {
					r.toQUIC(p, &run)
				}
			}
		}
		r.direct.done()
	}
}

// toQUIC queues a copy of a packet of run. It waits while the queue is full, so that packets wait in the socket's larger buffer.
func (r *portReader) toQUIC(b []byte, run *udpbatch.Run) {
	if r.quicAddr == nil || r.quicFrom != run.From {
		r.quicFrom, r.quicAddr = run.From, net.UDPAddrFromAddrPort(run.From)
	}
	p := r.socket.packets.Get().(*quicPacket)                  //nolint:forcetypeassert // the pool holds nothing else
	p.data = append(p.data[:0], b[:min(len(b), maxDirect)]...) // QUIC reads no longer packets either
	p.control, p.flags, p.from = append(p.control[:0], run.Control...), run.Flags, r.quicAddr
	select {
	case r.socket.queue <- p:
	case <-r.socket.closed:
	}
}
