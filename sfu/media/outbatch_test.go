package media

import (
	"bytes"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"
	pion "github.com/pion/srtp/v3"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The header is identical to Pion's.
func TestAppendHeader(t *testing.T) {
	values := [][]byte{nil, {1}, {1, 2, 3}, bytes.Repeat([]byte{4}, 16), bytes.Repeat([]byte{5}, 17), bytes.Repeat([]byte{6}, 200)}
	for _, dd := range values {
		for _, level := range values[:4] {
			x := newBench(t, mesh.Video, 1, Binding{})
			b := Binding{SSRC: 0xdeadbeef, PayloadType: 100, Extensions: [3]ExtensionMap{{1, 7, 255}, {2, 8, 16}, {3, 9, 16}}}
			h := rtp.Header{Version: 2, SequenceNumber: 9, Timestamp: 5}
			long := len(dd) > 16 || len(level) > 16
			h.Extension, h.ExtensionProfile = true, 0xBEDE
			if long {
				h.ExtensionProfile = 0x1000
			}
			for id, v := range map[uint8][]byte{1: dd, 3: level} {
				if v != nil {
					require.NoError(t, h.SetExtension(id, v))
				}
			}
			raw, err := h.Marshal()
			require.NoError(t, err)
			p := x.pool.Get()
			require.NoError(t, p.Parse(copy(p.Buffer(), append(raw, 1, 2, 3))))
			p.Stream = x.media.Stream(0)
			p.Keyframe = true
			w, ok := x.s.rewriter.Rewrite(p)
			require.True(t, ok)
			for _, marker := range []bool{true, false} {
				pions := rtp.Header{
					Version: 2, Marker: marker, PayloadType: b.PayloadType, SequenceNumber: w.SequenceNumber(), Timestamp: w.Timestamp, SSRC: b.SSRC,
				}
				for _, m := range b.Extensions {
					if v := p.Extension(m.From); len(v) > 0 && len(v) <= m.MaxBytes {
						require.NoError(t, pions.SetExtension(m.To, v))
					}
				}
				want, err := pions.Marshal()
				require.NoError(t, err)
				got, _ := b.appendHeader([]byte{9, 9}, p, w, marker, false)
				require.Equal(t, want, got[2:], "%d and %d octets", len(dd), len(level))
				require.LessOrEqual(t, len(got)-2, maxHeaderBytes)
			}
		}
	}
}

// Consecutive packets of similar size leave as one message. The last one may be shorter.
func TestOutBatchRuns(t *testing.T) {
	for _, c := range []struct {
		sizes []int
		runs  [][2]int // packets, size
	}{
		{[]int{1000}, [][2]int{{1, 1000}}},
		{[]int{1000, 1000, 400}, [][2]int{{3, 1000}}},
		{[]int{1000, 400, 1000}, [][2]int{{2, 1000}, {1, 1000}}},
		{[]int{990, 1000, 985}, [][2]int{{3, 1000}}},
		{[]int{960, 1000}, [][2]int{{1, 960}, {1, 1000}}},
		{[]int{400, 1000, 1000}, [][2]int{{1, 400}, {2, 1000}}},
		{slices.Repeat([]int{1200}, 60), [][2]int{{53, 1200}, {7, 1200}}}, // 65,000 bytes
		{slices.Repeat([]int{100}, 64), [][2]int{{64, 100}}},
		{nil, nil},
	} {
		b := newOutBatch(nil, 0)
		for _, size := range c.sizes {
			b.staged[b.n] = staged{end: size}
			b.n++
		}
		var got [][2]int
		for i := 0; i < b.n; {
			end, size := b.segmentRun(i)
			got = append(got, [2]int{end - i, size})
			i = end
		}
		require.Equal(t, c.runs, got, "%v", c.sizes)
	}
}

// A batch has room for any retransmissions, and never grows.
func TestOutBatchNeverGrows(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	b := x.buf.out
	x.write(0, true)
	sizes := slices.Concat(slices.Repeat([]int{1180, 1150}, 40), slices.Repeat([]int{10, 40}, 80), slices.Repeat([]int{1400}, 30))
	for _, size := range sizes {
		x.write(0, false, make([]byte, size)...)
		x.drain(1)
	}
	x.buf.out.flush()
	first, _ := client.packet()
	for range sizes {
		client.packet()
	}
	x.s.nackBudget.earned = 1 << 30
	for i := range sizes {
		x.s.retransmit(first.SequenceNumber+1+uint16(i), x.buf.out)
	}
	x.buf.out.flush()
	for _, size := range sizes {
		p, _ := client.packet()
		require.EqualValues(t, 8, p.SSRC)
		require.Len(t, p.Payload, 2+5+size)
	}
	client.none()
	require.Equal(t, plainBytes, cap(b.plain))
	require.Equal(t, sealedBytes, cap(b.sealed))
}

// Workers write through sockets of their own and do not wait for each other. Clients see a single address.
func TestWorkersWriteByTheirOwnSockets(t *testing.T) {
	group, err := udpbatch.Listen(netip.MustParseAddrPort("127.0.0.1:0"), 2)
	require.NoError(t, err)
	for _, c := range group {
		defer c.Close()
	}
	if len(group) == 1 {
		t.Skip("the system does not share addresses")
	}
	socket, err := transport.NewSocket(group...)
	require.NoError(t, err)
	for full := range group {
		require.NoError(t, group[full].SetWriteDeadline(time.Unix(1, 0)))
		for worker := range group {
			x, client := sealedBench(t, mesh.Audio, Binding{SSRC: 7, PayloadType: 96})
			x.s.writer.Load().Destination.Store(&transport.Destination{Socket: socket, To: client.conn.LocalAddr().(*net.UDPAddr).AddrPort()})
			x.buf.out = newOutBatch(x.s.metrics, worker)
			x.write(0, false, 1, 2, 3)
			x.drain(1)
			x.buf.out.flush()
			if worker == full {
				client.none()
				continue
			}
			require.NoError(t, client.conn.SetReadDeadline(time.Now().Add(patience)))
			_, from, err := client.conn.ReadFromUDPAddrPort(client.raw)
			require.NoError(t, err)
			require.Equal(t, group[0].LocalAddr().String(), from.String())
		}
		require.NoError(t, group[full].SetWriteDeadline(time.Time{}))
	}
}

func TestGatherFor(t *testing.T) {
	const ms = time.Millisecond
	require.Equal(t, gatherIdle, gatherFor(100*ms, 0, 0))
	require.Equal(t, gatherBusy, gatherFor(10*ms, 6*ms, 7*ms))
	require.Equal(t, gatherRound-ms, gatherFor(10*ms, 9*ms, 10*ms))
	require.Equal(t, gatherRound-ms, gatherFor(10*ms, 9*ms, 10*ms-gatherIdle/2), "read after the round")
	require.LessOrEqual(t, gatherFor(10*ms, 5*ms, 10*ms), time.Duration(0))
}

// flushIfReady leaves no signal if no packets are waiting.
func TestFlushIfReady(t *testing.T) {
	w := newWorker(new(Forwarder), 0)
	w.flushIfReady()
	require.Empty(t, w.flushNow)
	w.schedule(new(Downlink))
	w.flushIfReady()
	require.Len(t, w.flushNow, 1)
}

// Nothing is allocated from Stream.Write to the system call.
func TestSealedForwardAllocs(t *testing.T) {
	for _, tc := range []struct {
		kind mesh.MediaKind
		red  Redundancy
	}{{mesh.Audio, Redundancy{}}, {mesh.Audio, Redundancy{To: 63, added: true}}, {mesh.Video, Redundancy{}}} {
		x, _ := sealedBench(t, tc.kind, Binding{SSRC: 7, PayloadType: 96, Extensions: [3]ExtensionMap{{1, 2, 16}}, RED: tc.red})
		burst := func() {
			for range 3 {
				x.write(0, false, 1, 2, 3)
			}
			x.drain(1)
			x.buf.out.flush()
		}
		x.write(0, true)
		for range 370 { // fill the cache
			burst()
		}
		require.Zero(t, testing.AllocsPerRun(700, burst))
		stats, _ := x.s.Stats()
		require.Greater(t, stats.Packets, uint64(3000))
	}
}

var testMaster = bytes.Repeat([]byte{0x5a}, srtp.KeyBytes+srtp.AES128CM.SaltBytes())

// testKey returns a session key of testMaster.
func testKey(p srtp.Profile, of srtp.Use) srtp.Key {
	return srtp.Derive(p, testMaster[:srtp.KeyBytes], testMaster[srtp.KeyBytes:][:p.SaltBytes()], of)
}

// pionSRTP returns Pion's implementation of SRTP with testMaster.
func pionSRTP(t testing.TB, p srtp.Profile, options ...pion.ContextOption) *pion.Context {
	t.Helper()
	theirs := pion.ProtectionProfileAeadAes128Gcm
	if p == srtp.AES128CM {
		theirs = pion.ProtectionProfileAes128CmHmacSha1_80
	}
	c, err := pion.CreateContext(testMaster[:srtp.KeyBytes], testMaster[srtp.KeyBytes:][:p.SaltBytes()], theirs, options...)
	require.NoError(t, err)
	return c
}

func valueOf(t testing.TB, c prometheus.Counter) float64 {
	t.Helper()
	var m dto.Metric
	require.NoError(t, c.Write(&m))
	return m.GetCounter().GetValue()
}

func loopback(t testing.TB) *net.UDPConn {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetReadBuffer(4 << 20)
	return c
}

// newTestSRTPWriter returns an Writer with testMaster as key that sends to a socket.
func newTestSRTPWriter(t testing.TB, from *transport.Socket, to *net.UDPConn) *Writer {
	t.Helper()
	o := newWriter(testKey(srtp.AES128GCM, srtp.ForRTP), testKey(srtp.AES128GCM, srtp.ForRTCP))
	o.Destination.Store(&transport.Destination{Socket: from, To: to.LocalAddr().(*net.UDPAddr).AddrPort()})
	return o
}

func newTestSocket(t testing.TB) *transport.Socket {
	t.Helper()
	s, err := transport.NewSocket(loopback(t))
	require.NoError(t, err)
	return s
}

// receiving decrypts packets like a client.
type receiving struct {
	t    testing.TB
	conn *net.UDPConn
	srtp *pion.Context
	raw  []byte
}

func newReceiving(t testing.TB, conn *net.UDPConn) *receiving {
	t.Helper()
	return &receiving{t: t, conn: conn, srtp: pionSRTP(t, srtp.AES128GCM, pion.SRTPReplayProtection(1024)), raw: make([]byte, 2000)}
}

// packet returns the next packet, which must arrive.
func (r *receiving) packet() (p rtp.Packet, sealed []byte) {
	r.t.Helper()
	require.NoError(r.t, r.conn.SetReadDeadline(time.Now().Add(patience)))
	n, _, err := r.conn.ReadFromUDPAddrPort(r.raw)
	require.NoError(r.t, err)
	sealed = bytes.Clone(r.raw[:n])
	plain, err := r.srtp.DecryptRTP(nil, sealed, nil)
	require.NoError(r.t, err)
	require.NoError(r.t, p.Unmarshal(plain))
	return p, sealed
}

// none checks that no packet has arrived.
func (r *receiving) none() {
	r.t.Helper()
	require.NoError(r.t, r.conn.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, _, err := r.conn.ReadFromUDPAddrPort(r.raw)
	require.Error(r.t, err)
}

// sealedBench is a bench whose client receives over UDP.
func sealedBench(t testing.TB, kind mesh.MediaKind, b Binding) (*bench, *receiving) {
	t.Helper()
	x := newBench(t, kind, 1, b)
	client := loopback(t)
	x.s.writer.Load().SetDestination(transport.Destination{Socket: newTestSocket(t), To: client.LocalAddr().(*net.UDPAddr).AddrPort()})
	return x, newReceiving(t, client)
}

// A client can decrypt everything that is sent, in order, across wraps of sequence numbers and for all sizes.
func TestSealedStream(t *testing.T) {
	testneed.WithoutRace(t)
	for _, segments := range []bool{true, false} {
		x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96, Extensions: [3]ExtensionMap{{1, 2, 16}}})
		x.s.writer.Load().Destination.Load().Socket.Writers[0].SetSegments(segments)
		random := rand.New(rand.NewPCG(1, 2))
		var seq uint16
		x.write(0, true)
		for count := 0; count < 70_000; {
			burst := 1 + random.IntN(30)
			var sizes []int
			for range burst {
				sizes = append(sizes, []int{100, 900 + random.IntN(40), random.IntN(1200)}[random.IntN(3)])
				x.write(0, false, bytes.Repeat([]byte{byte(len(sizes))}, sizes[len(sizes)-1])...)
			}
			if count == 0 {
				sizes = append([]int{0}, sizes...)
			}
			x.drain(1)
			x.buf.out.flush()
			for _, size := range sizes {
				p, _ := client.packet()
				if count == 0 {
					require.Less(t, p.SequenceNumber, uint16(0x8000))
					seq = p.SequenceNumber
				}
				require.Equal(t, seq, p.SequenceNumber)
				require.EqualValues(t, 7, p.SSRC)
				require.Len(t, p.Payload, 5+size)
				seq++
				count++
			}
		}
		client.none()
		drops := 0.0
		for _, c := range x.s.metrics.drops {
			drops += valueOf(t, c)
		}
		require.Zero(t, drops)
		stats, _ := x.s.Stats()
		require.EqualValues(t, stats.Packets, valueOf(t, x.s.metrics.videoOut.packets))
		require.EqualValues(t, stats.Bytes, x.s.metrics.videoOut.total.Load())
		messages := valueOf(t, x.s.metrics.messages)
		require.Equal(t, !segments, messages == float64(stats.Packets), "%v messages, %d packets", messages, stats.Packets)
	}
}

// An SSRC is assigned to one sender, once.
func TestSRTPWriterClaimsSSRCsOnce(t *testing.T) {
	o := newTestSRTPWriter(t, newTestSocket(t), loopback(t))
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, RTXSSRC: 8})
	x.s.writer.Store(nil)
	require.True(t, x.s.UseWriter(o))
	require.True(t, x.s.UseWriter(o))
	y := newBench(t, mesh.Video, 1, Binding{SSRC: 9, RTXSSRC: 8})
	y.s.writer.Store(nil)
	require.False(t, y.s.UseWriter(o))
	require.Nil(t, y.s.writer.Load())

	x.s.Activate(1)
	x.s.bound.Store(&Binding{SSRC: 77}) // not claimed
	x.write(0, true)
	x.drain(1)
	require.EqualValues(t, 1, valueOf(t, x.s.metrics.drops[dropRepeated]))
	x.s.writer.Load().Destination.Store(nil)
	x.s.bound.Store(&Binding{SSRC: 7, RTXSSRC: 8})
	x.write(0, true)
	x.drain(1)
	x.buf.out.flush()
	require.EqualValues(t, 1, valueOf(t, x.s.metrics.drops[dropWrite]), "nowhere to go")
}
