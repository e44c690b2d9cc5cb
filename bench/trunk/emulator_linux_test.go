package trunk

import (
	"math"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// testPath is an emulator with a socket at each end. The test calls pass itself.
type testPath struct {
	*emulator
	t        *testing.T
	from, to *net.UDPConn
	clock    clock
}

func newTestPath(t *testing.T, c Cell) *testPath {
	t.Helper()
	c.Rate = 2e6
	o, err := newEmulator(&job{Cell: c, Emulate: true, Seed: 1}, nil)
	require.NoError(t, err)
	t.Cleanup(o.close)
	x := &testPath{emulator: o, t: t}
	for _, end := range []**net.UDPConn{&x.from, &x.to} {
		*end, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		t.Cleanup(func() { _ = (*end).Close() })
		require.NoError(t, (*end).SetReadBuffer(4<<20))
	}
	o.ends[toReceiver].peer, o.ends[toSender].peer = local(x.from), local(x.to)
	x.clock, err = newClock()
	require.NoError(t, err)
	return x
}

func local(c *net.UDPConn) netip.AddrPort { return c.LocalAddr().(*net.UDPAddr).AddrPort() }

// send sends a datagram to the emulator.
func (x *testPath) send(b []byte) {
	_, err := x.from.WriteToUDPAddrPort(b, x.ends[toReceiver].addr)
	require.NoError(x.t, err)
}

// arrived returns how many datagrams have arrived at the far end.
func (x *testPath) arrived() (n int) {
	b := make([]byte, 2048)
	raw, err := x.to.SyscallConn()
	require.NoError(x.t, err)
	require.NoError(x.t, raw.Control(func(fd uintptr) {
		for {
			if _, _, err := unix.Recvfrom(int(fd), b, unix.MSG_DONTWAIT); err != nil {
				return
			}
			n++
		}
	}))
	return n
}

// The delay starts when the kernel receives a datagram, however late the emulator reads it.
func TestEmulatorDelays(t *testing.T) {
	const delay = int64(75 * time.Millisecond)
	x := newTestPath(t, Cell{RTT: 2 * time.Duration(delay)})
	before := x.clock.now()
	x.send(make([]byte, 1200))
	after := x.clock.now()
	x.pass(before) // receives it
	require.Equal(t, 1, x.line.Len())
	x.pass(before + delay - int64(time.Millisecond))
	require.Zero(t, x.arrived())
	x.pass(after + delay + int64(time.Millisecond))
	require.Equal(t, 1, x.arrived())
	require.Less(t, x.late, 3*time.Millisecond+time.Duration(after-before))
	require.Equal(t, pathCounters{Packets: 1, Bytes: 1200}, x.sent[toReceiver])
	require.Zero(t, x.sent[toSender])
}

func TestEmulatorLoses(t *testing.T) {
	const packets, loss, burst = 20_000, 0.05, 4.0
	x := newTestPath(t, Cell{Loss: loss, Burst: burst})
	arrived, runs, lost := 0, 0, false
	for range packets {
		was := x.sent[toReceiver].Lost
		x.send(make([]byte, 100))
		x.pass(x.clock.now() + int64(time.Second))
		now := x.sent[toReceiver].Lost > was
		if now && !lost {
			runs++
		}
		lost = now
		arrived += x.arrived()
	}
	s := x.sent[toReceiver]
	require.EqualValues(t, packets, s.Packets)
	require.EqualValues(t, packets, uint64(arrived)+s.Lost)
	require.InDelta(t, loss, float64(s.Lost)/packets, 4*math.Sqrt(loss*(1-loss)*(2*burst-1)/packets))
	require.InEpsilon(t, burst, float64(s.Lost)/float64(runs), 0.15)
}

// 1250 bytes take a millisecond at 10 Mbit/s: of a burst, 100 ms fit in the queue, and the rest is dropped.
func TestEmulatorBottleneck(t *testing.T) {
	x := newTestPath(t, Cell{Bottleneck: 10e6})
	start := x.clock.now()
	for range 200 {
		x.send(make([]byte, 1250))
	}
	took := x.clock.now() - start
	x.pass(start)
	s := x.sent[toReceiver]
	require.EqualValues(t, 200, s.Packets)
	require.InDelta(t, 99, s.Overflow, 2+float64(took)/1e6)
	x.pass(start + int64(49500*time.Microsecond))
	require.LessOrEqual(t, x.arrived(), 49)
	x.pass(start + took + int64(101500*time.Microsecond))
	require.Zero(t, x.line.Len())
}

// Segments of one message (UDP GSO) arrive as separate datagrams.
func TestEmulatorSeparatesSegments(t *testing.T) {
	x := newTestPath(t, Cell{})
	raw, err := x.from.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		if os.NewSyscallError("setsockopt", unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, 1000)) != nil {
			t.Skip("no UDP GSO on this machine")
		}
	}))
	x.send(make([]byte, 10_500))
	x.pass(x.clock.now() + int64(time.Second))
	require.Equal(t, pathCounters{Packets: 11, Bytes: 10_500}, x.sent[toReceiver])
	require.Equal(t, 11, x.arrived())
}

// Only datagrams between the marks are counted, and those of unknown senders are not forwarded.
func TestEmulatorMarks(t *testing.T) {
	x := newTestPath(t, Cell{})
	w := &wire{UDPConn: x.from}
	require.NoError(t, w.connect(x.ends[toReceiver].addr))
	defer func() { _ = w.mark.Close() }()
	now := x.clock.now() + int64(time.Second)
	x.send(make([]byte, 10))
	w.sendMark(markBegin)
	x.send(make([]byte, 20))
	_, err := w.mark.Write([]byte("who are you"))
	require.NoError(t, err)
	x.send(make([]byte, 30))
	x.pass(now)
	require.False(t, x.complete())
	w.sendMark(markEnd)
	x.send(make([]byte, 40))
	x.ends[toSender], x.shapers[toSender] = nil, nil // no node at this end
	x.ends[toReceiver].receive(func(p *datagram, from netip.AddrPort, came int64) { x.enqueue(toReceiver, p, from, came) })
	require.True(t, x.complete())
	r := x.report(usage{})
	require.False(t, r.Emulator.Missed)
	require.Equal(t, pathCounters{Packets: 2, Bytes: 50}, r.Emulator.Sent[toReceiver])
	require.Equal(t, 3, x.arrived())
}

// Every packet is followed by a wake-up of the sender, however late the emulator is.
func TestEmulatorWakesSender(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _, _ = r.Close(), w.Close() }()
	o, err := newEmulator(&job{Cell: Cell{Rate: 20e6}, Seed: 1}, w)
	require.NoError(t, err)
	load, b := newWorkload(20e6, 1), make([]byte, 8)
	for pass := int64(0); pass < int64(time.Second); pass += int64(grid) {
		o.wakeSender(pass + pass/7%400_000) // late
		beaten := load.peek() <= time.Duration(pass)
		for load.peek() <= time.Duration(pass) {
			load.take()
		}
		require.Equal(t, load.peek(), o.load.peek(), "the sender sends the same packets")
		if beaten {
			n, err := r.Read(b)
			require.NoError(t, err)
			require.Equal(t, 1, n)
		}
	}
}
