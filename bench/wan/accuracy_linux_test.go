package wan

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/stats"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const headers = 28 // bytes of IPv4 and UDP headers, which count towards a Link's rate

// trip is one received packet.
type trip struct {
	n    uint32
	took time.Duration
	at   time.Time // of arrival at the socket
}

// meter sends packets from one host to another and takes their times of arrival from the kernel: a delay of the reader would
// otherwise count as a delay of the network.
type meter struct {
	net      *Net
	from, to string
	out, in  *net.UDPConn
	sending  [1500]byte
}

func newMeter(t testing.TB, n *Net, from, to string) *meter {
	t.Helper()
	m := &meter{net: n, from: from, to: to}
	for _, end := range []struct {
		host string
		conn **net.UDPConn
	}{{from, &m.out}, {to, &m.in}} {
		c, err := n.Host(end.host).ListenUDP(0)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		*end.conn = c
	}
	_ = m.in.SetReadBuffer(4 << 20)
	raw, err := m.in.SyscallConn()
	require.NoError(t, err)
	var opt error
	require.NoError(t, raw.Control(func(fd uintptr) { opt = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1) }))
	require.NoError(t, opt)
	return m
}

// run sends packets of size bytes, headers included. It returns those that arrive, and the router's counters.
func (m *meter) run(packets, perSecond, size int) (got []trip, counted testnet.Stats) {
	before := m.net.Stats(m.from, m.to)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		start := time.Now()
		for i := range packets {
			wait := time.Until(start.Add(time.Duration(i) * time.Second / time.Duration(perSecond)))
			if wait > time.Millisecond || perSecond <= 1000 { // otherwise one wake-up sends the packets of a millisecond
				time.Sleep(wait)
			}
			m.send(i, size)
		}
	}()
	for quiet := 0; quiet < 40; {
		if p, err := m.receive(50 * time.Millisecond); err == nil {
			got = append(got, p)
			quiet = 0
			continue
		}
		select {
		case <-sent:
			quiet++
			now := m.net.Stats(m.from, m.to)
			if now.Sent()-before.Sent() == uint64(packets) && now.Passed-before.Passed == uint64(len(got)) {
				quiet = 40
			}
		default:
		}
	}
	return got, m.countedSince(before)
}

// batchPackets is fewer packets than the router's device and a socket hold.
const batchPackets = 100

// batches is run without a pace: it sends a batch when the router has dealt with the one before, so the machine drops no packet.
func (m *meter) batches(t *testing.T, batches, size int) (got []trip, counted testnet.Stats) {
	t.Helper()
	before := m.net.Stats(m.from, m.to)
	for sent := 0; sent < batches*batchPackets; {
		for range batchPackets {
			m.send(sent, size)
			sent++
		}
		require.Eventually(t, func() bool { return m.countedSince(before).Sent() == uint64(sent) }, testneed.Patience, ms)
		for counted = m.countedSince(before); uint64(len(got)) < counted.Passed; {
			p, err := m.receive(testneed.Patience)
			require.NoError(t, err)
			got = append(got, p)
		}
	}
	return got, counted
}

// send sends a packet with its number and the time.
func (m *meter) send(number, size int) {
	b := m.sending[:size-headers]
	binary.BigEndian.PutUint32(b, uint32(number))
	binary.BigEndian.PutUint64(b[4:], uint64(time.Now().UnixNano()))
	_, _ = m.out.WriteTo(b, m.in.LocalAddr())
}

func (m *meter) receive(within time.Duration) (trip, error) {
	var b [12]byte // the rest of a packet is cut off
	var oob [64]byte
	_ = m.in.SetReadDeadline(time.Now().Add(within))
	if _, _, _, _, err := m.in.ReadMsgUDPAddrPort(b[:], oob[:]); err != nil {
		return trip{}, err
	}
	// A control message has 16 bytes of header, then a timespec (socket(7), SO_TIMESTAMPNS).
	at := time.Unix(int64(binary.NativeEndian.Uint64(oob[16:])), int64(binary.NativeEndian.Uint64(oob[24:])))
	return trip{binary.BigEndian.Uint32(b[:]), at.Sub(time.Unix(0, int64(binary.BigEndian.Uint64(b[4:])))), at}, nil
}

func (m *meter) countedSince(before testnet.Stats) testnet.Stats {
	now := m.net.Stats(m.from, m.to)
	return testnet.Stats{
		Passed: now.Passed - before.Passed, Lost: now.Lost - before.Lost, Overflow: now.Overflow - before.Overflow,
		Blocked: now.Blocked - before.Blocked, Unreachable: now.Unreachable - before.Unreachable,
	}
}

// runsOf counts the missing packets, and the runs of consecutive ones.
func runsOf(got []trip, packets int) (lost, runs int) {
	came := make([]bool, packets)
	for _, p := range got {
		came[p.n] = true
	}
	for i, here := range came {
		if here {
			continue
		}
		lost++
		if i == 0 || came[i-1] {
			runs++
		}
	}
	return lost, runs
}

// judge runs a measurement as a benchmark, which fails with the measurement's error.
func judge(b *testing.B, measure func() error) {
	b.Helper()
	for b.Loop() {
		require.NoError(b, measure())
	}
}

func within(what string, got, low, high time.Duration) error {
	if got < low || got > high {
		return fmt.Errorf("%s is %v, want %v to %v", what, got, low, high)
	}
	return nil
}

func (p trip) duration() time.Duration { return p.took }

const ms = time.Millisecond

// accuracyLinks are the links from the host "from", by the host that they lead to.
var accuracyLinks = map[string]testnet.Link{
	"delay":   {Delay: 75 * ms},
	"reorder": {Delay: 40 * ms, Jitter: 20 * ms, Reorder: true},
	"loss":    {Loss: 0.02},
	"bursts":  {Loss: 0.05, Burst: 4},
	"rate":    {Rate: 10_000_000, Queue: 50 * ms},
	"tcp":     {Delay: 5 * ms, Rate: 20_000_000, Queue: 50 * ms},
}

func accuracyNet(t testing.TB) *Net {
	topology := Topology{Hosts: []string{"from", "near", "far"}, Seed: 1}
	for _, name := range slices.Sorted(maps.Keys(accuracyLinks)) {
		topology.Hosts = append(topology.Hosts, name)
		topology.Links = append(topology.Links, Pair{A: "from", B: name, There: accuracyLinks[name]})
	}
	return up(t, topology)
}

// TestAccuracy checks what holds for real sockets however late the machine runs the router: no packet is early or too fast, packets
// arrive in the order of their delays, and losses are those of the link. BenchmarkAccuracy checks how late packets are.
func TestAccuracy(t *testing.T) {
	n := accuracyNet(t)
	t.Run("delay", func(t *testing.T) {
		m := newMeter(t, n, "from", "delay")
		for _, delay := range []time.Duration{75 * ms, 150 * ms} {
			require.NoError(t, n.Set("from", "delay", testnet.Link{Delay: delay}))
			got, _ := m.batches(t, 1, 1228)
			require.Len(t, got, batchPackets)
			require.GreaterOrEqual(t, stats.QuantileOf(got, trip.duration, 0), delay)
		}
	})
	t.Run("shorter delay first", func(t *testing.T) {
		near, far := newMeter(t, n, "from", "near"), newMeter(t, n, "from", "far")
		require.NoError(t, n.Set("from", "near", testnet.Link{Delay: 75 * ms}))
		require.NoError(t, n.Set("from", "far", testnet.Link{Delay: 80 * ms}))
		near.send(0, 100)
		far.send(0, 100)
		first, err := near.receive(testneed.Patience)
		require.NoError(t, err)
		second, err := far.receive(testneed.Patience)
		require.NoError(t, err)
		require.False(t, second.at.Before(first.at))
	})
	t.Run("reorder", func(t *testing.T) {
		m := newMeter(t, n, "from", "reorder")
		for overtaken, end := 0, time.Now().Add(testneed.Patience); overtaken <= 100; {
			require.True(t, time.Now().Before(end), "only %d packets were overtaken", overtaken)
			got, _ := m.batches(t, 1, 200)
			require.Len(t, got, batchPackets)
			require.GreaterOrEqual(t, stats.QuantileOf(got, trip.duration, 0), 40*ms)
			for i := 1; i < len(got); i++ {
				if got[i].n < got[i-1].n {
					overtaken++
				}
			}
		}
	})
	for name, burst := range map[string]float64{"loss": 1, "bursts": 4} {
		t.Run(name, func(t *testing.T) {
			const packets = 10_000
			got, counted := newMeter(t, n, "from", name).batches(t, packets/batchPackets, 100)
			want, share := accuracyLinks[name].Loss, 1-float64(len(got))/packets
			t.Logf("configured %.2f %%: measured %.2f %%", want*100, share*100)
			require.EqualValues(t, packets, counted.Passed+counted.Lost)
			require.EqualValues(t, len(got), counted.Passed, "the router knows of every loss")
			require.InDelta(t, want, share, 4*math.Sqrt(want*(1-want)*(2*burst-1)/packets))
			lost, runs := runsOf(got, packets)
			run := float64(lost) / float64(runs)
			mean := max(burst, 1/(1-want)) // independent losses follow one another by chance, too
			t.Logf("%d losses in %d runs: %.2f in a row, configured %.2f", lost, runs, run, mean)
			require.InDelta(t, mean, run, 4*math.Sqrt(mean*(mean-1)/float64(runs)))
		})
	}
	t.Run("rate", func(t *testing.T) {
		m := newMeter(t, n, "from", "rate")
		for overflow, end := uint64(0), time.Now().Add(testneed.Patience); overflow == 0; { // a batch takes twice the time that the queue holds
			require.True(t, time.Now().Before(end), "the queue does not overflow")
			got, counted := m.batches(t, 1, 1250)
			require.EqualValues(t, batchPackets, counted.Passed+counted.Overflow)
			require.GreaterOrEqual(t, len(got), 50, "the queue holds 50 ms")
			sentFirst := got[0].at.Add(-got[0].took)
			require.GreaterOrEqual(t, got[len(got)-1].at.Sub(sentFirst), time.Duration(len(got)-1)*ms, "a packet takes 1 ms")
			overflow = counted.Overflow
		}
	})
	t.Run("tcp", func(t *testing.T) {
		const bytes = 600_000
		start := time.Now()
		tcpRate(t, n, "from", "tcp", bytes)
		require.Less(t, bytes*8/time.Since(start).Seconds(), 20e6)
	})
}

// BenchmarkAccuracy compares measured delays and rates with the configured ones, and fails if they differ. It needs a quiet machine.
func BenchmarkAccuracy(b *testing.B) {
	n := accuracyNet(b)
	b.Run("delay", func(b *testing.B) {
		m, back := newMeter(b, n, "from", "delay"), newMeter(b, n, "delay", "from")
		judge(b, func() error {
			require.NoError(b, n.Set("from", "delay", testnet.Link{Delay: 75 * ms}))
			got, _ := m.run(500, 500, 1228)
			require.Len(b, got, 500)
			b.Logf("configured 75 ms: least %v, median %v, p99 %v", stats.QuantileOf(got, trip.duration, 0), stats.QuantileOf(got, trip.duration, 0.5), stats.QuantileOf(got, trip.duration, 0.99))
			there := errors.Join(within("least delay", stats.QuantileOf(got, trip.duration, 0), 75*ms, 80*ms), within("median delay", stats.QuantileOf(got, trip.duration, 0.5), 75*ms, 80*ms))
			got, _ = back.run(200, 500, 1228)
			here := within("median delay of the other direction", stats.QuantileOf(got, trip.duration, 0.5), 0, 5*ms)
			require.NoError(b, n.Set("from", "delay", testnet.Link{Delay: 150 * ms}))
			got, _ = m.run(200, 500, 1228)
			return errors.Join(there, here, within("median delay after the change", stats.QuantileOf(got, trip.duration, 0.5), 150*ms, 155*ms))
		})
	})
	b.Run("reorder", func(b *testing.B) {
		m := newMeter(b, n, "from", "reorder")
		judge(b, func() error {
			got, _ := m.run(1000, 1000, 200)
			require.Len(b, got, 1000)
			var late int
			for i := 1; i < len(got); i++ {
				if got[i].n < got[i-1].n {
					late++
				}
			}
			b.Logf("configured 40 to 60 ms: median %v, %d of 1000 overtaken", stats.QuantileOf(got, trip.duration, 0.5), late)
			require.Greater(b, late, 100)
			return errors.Join(within("least delay", stats.QuantileOf(got, trip.duration, 0), 40*ms, 45*ms), within("median delay", stats.QuantileOf(got, trip.duration, 0.5), 48*ms, 56*ms))
		})
	})
	b.Run("rate", func(b *testing.B) {
		m := newMeter(b, n, "from", "rate")
		judge(b, func() error {
			got, counted := m.run(3000, 2000, 1250) // 20 Mbit/s offered
			require.EqualValues(b, 3000, counted.Passed+counted.Overflow)
			rate := float64(len(got)-1) * 1250 * 8 / got[len(got)-1].at.Sub(got[0].at).Seconds()
			b.Logf("configured 10 Mbit/s: measured %.2f Mbit/s; queue 50 ms: median delay %v", rate/1e6, stats.QuantileOf(got, trip.duration, 0.5))
			err := within("delay behind a full queue", stats.QuantileOf(got, trip.duration, 0.9), 45*ms, 60*ms)
			if math.Abs(rate/10e6-1) > 0.1 {
				err = fmt.Errorf("rate is %.0f, want 10 Mbit/s", rate)
			}
			return err
		})
	})
	b.Run("tcp", func(b *testing.B) {
		judge(b, func() error {
			rate, want := tcpRate(b, n, "from", "tcp", 3_000_000), 20e6*1448/1500
			b.Logf("configured 20 Mbit/s of packets: %.2f Mbit/s of content", rate/1e6)
			if math.Abs(rate/want-1) > 0.1 {
				return fmt.Errorf("TCP reached %.0f, want %.0f bit/s", rate, want)
			}
			return nil
		})
	})
}

// tcpRate returns the goodput of a TCP connection that sends this many bytes.
func tcpRate(t testing.TB, n *Net, from, to string, bytes int) float64 {
	t.Helper()
	ln, err := n.Host(to).ListenTCP(0)
	require.NoError(t, err)
	defer func() { _ = ln.Close() }()
	go func() {
		c, err := n.Host(from).DialContext(t.Context(), "tcp", ln.Addr().String())
		if err == nil {
			_, _ = c.Write(make([]byte, bytes))
			_ = c.Close()
		}
	}()
	c, err := ln.Accept()
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	_, err = io.ReadFull(c, make([]byte, bytes/3)) // past slow start
	require.NoError(t, err)
	start := time.Now()
	rest, err := io.Copy(io.Discard, c)
	require.NoError(t, err)
	require.EqualValues(t, bytes-bytes/3, rest)
	return float64(rest) * 8 / time.Since(start).Seconds()
}

// BenchmarkRouter reports the cost of a packet for the router's thread, including the kernel's sending and receiving, and how late
// packets are, at several rates. One iteration is a packet of 1228 bytes.
func BenchmarkRouter(b *testing.B) {
	for _, perSecond := range []int{100, 1000, 5000, 10_000, 30_000} {
		b.Run(fmt.Sprintf("%d packets per s", perSecond), func(b *testing.B) {
			const delay = 40 * time.Millisecond
			n := up(b, Topology{Hosts: []string{"a", "b"}, Default: testnet.Link{Delay: delay}})
			m := newMeter(b, n, "a", "b")
			_, _ = m.run(100, 1000, 100) // until the router has updated CPU once
			before := n.CPU()
			b.ResetTimer()
			start := time.Now()
			got, _ := m.run(b.N, perSecond, 1228)
			elapsed := time.Since(start)
			used := n.CPU() - before
			b.ReportMetric(used.Seconds()*1e6/float64(b.N), "cpu-µs/packet")
			b.ReportMetric(used.Seconds()/elapsed.Seconds()*100, "%core")
			b.ReportMetric((stats.QuantileOf(got, trip.duration, 0.5)-delay).Seconds()*1000, "p50-ms-late")
			b.ReportMetric((stats.QuantileOf(got, trip.duration, 0.99)-delay).Seconds()*1000, "p99-ms-late")
			b.ReportMetric(float64(b.N-len(got)), "lost")
			b.ReportMetric(float64(b.N)/elapsed.Seconds(), "packets/s")
			b.ReportMetric(0, "ns/op")
		})
	}
}
