package media

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// cpu returns the processor time used by this process.
func cpu() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// rig has the workers and sockets of a node, and for each worker a socket that receives the packets of its clients and
// is never read.
type rig struct {
	ctx       context.Context
	wg        *sync.WaitGroup
	forwarder *Forwarder
	socket    *transport.Socket
	sinks     []*net.UDPConn
}

func newRig(b *testing.B, workers int) *rig {
	s := idleForwarder()
	s.workers = nil
	group, err := udpbatch.Listen(netip.MustParseAddrPort("127.0.0.1:0"), workers)
	require.NoError(b, err)
	r := &rig{wg: new(sync.WaitGroup), forwarder: s}
	r.socket, err = transport.NewSocket(group...)
	require.NoError(b, err)
	var stop context.CancelFunc
	r.ctx, stop = context.WithCancel(context.Background())
	b.Cleanup(func() {
		stop()
		r.wg.Wait()
		for _, c := range group {
			_ = c.Close()
		}
	})
	for i := range workers {
		w, sink := newWorker(s, i), loopback(b)
		_ = sink.SetReadBuffer(4096)
		s.workers, r.sinks = append(s.workers, w), append(r.sinks, sink)
		r.wg.Go(func() { w.run(r.ctx) })
	}
	return r
}

// forwarding is a publisher and its subscribers, whose packets go to a socket that is never read.
type forwarding struct {
	forwarder *Forwarder
	media     *rtpstream.Source
	pool      rtpstream.Pool
	seq       uint16
	ts        uint32
	n         int // subscribers
	sent      uint64
}

// newForwarding creates subscribers. With reports, the packets have transport-wide numbers, for clients with enough
// bandwidth for everything.
func newForwarding(b *testing.B, on *rig, kind mesh.MediaKind, n int, by string) *forwarding {
	info := rtpstream.SourceInfo{ID: "TR_V", MIMEType: "video/VP8", ClockRate: 90000, Encodings: 1}
	if kind == mesh.Audio {
		info = rtpstream.SourceInfo{ID: "TR_A", Audio: true, MIMEType: "audio/opus", ClockRate: 48000, Encodings: 1}
	}
	s, socket := on.forwarder, on.socket
	f := &forwarding{forwarder: s, n: n, media: rtpstream.NewSource(info, &fakeFeedback{})}
	for i := range n {
		sink := on.sinks[i%len(on.sinks)]
		g := s.NewDownlink(func() {})
		x := g.NewSender(SenderConfig{
			CNAME: "PA_x", Media: f.media, Wanted: layers.Wanted{Quality: 2},
			Source: mesh.Source{ID: mesh.SourceID(info.ID), Kind: kind, MIMEType: info.MIMEType, Width: 1280, Height: 720},
		})
		bound := &Binding{SSRC: uint32(i + 1), PayloadType: 96}
		x.bound.Store(bound)
		out := newTestSRTPWriter(b, socket, sink)
		if by == "AES-CM" {
			out.rtpSealer = srtp.NewSealer(testKey(srtp.AES128CM, srtp.ForRTP))
		}
		require.True(b, x.UseWriter(out))
		if by == "node, reports" {
			bound.TWCCID, out.bandwidth = 5, &g.bandwidth
			g.bandwidth.enableTWCC()
			g.bandwidth.estimator = bwe.New(bwe.Config{Start: 50_000_000, Floor: 1, Ceiling: 100_000_000})
			g.bandwidth.reports = true
		}
		g.worker.add(g)
		x.Activate(1)
	}
	return f
}

// frame sends a frame in several packets, and waits until all subscribers were sent it.
func (f *forwarding) frame(packets, bytes int) {
	f.packets(packets, bytes)
	for f.forwarder.SentBytes() < f.sent {
		time.Sleep(500 * time.Microsecond)
	}
}

func (f *forwarding) packets(packets, bytes int) {
	f.ts += 3000
	for i := range packets {
		f.seq++
		p := f.pool.Get()
		raw := p.Buffer()[:12]
		clear(raw)
		raw[0], raw[1] = 0x80, 96
		if i == packets-1 {
			raw[1] |= 0x80
		}
		binary.BigEndian.PutUint16(raw[2:], f.seq)
		binary.BigEndian.PutUint32(raw[4:], f.ts)
		d := rtpstream.VP8Descriptor{Start: i == 0, HasPictureID: true, LongPictureID: true, PictureID: uint16(f.ts / 3000)}
		raw = d.Append(raw)
		first := byte(1)
		if f.seq == 1 {
			first = 0 // a keyframe
		}
		raw = append(raw, first)
		raw = raw[:bytes-i%2]
		if err := p.Parse(len(raw)); err != nil {
			panic(err)
		}
		f.media.Stream(0).Describe(p)
		f.media.Stream(0).Write(p)
		f.sent += uint64(len(p.Payload()) * f.n)
		p.Release()
	}
}

// BenchmarkForward measures the processor time per packet from the source to the system call, for one publisher and
// many subscribers.
func BenchmarkForward(b *testing.B) {
	for _, c := range []struct {
		name           string
		kind           mesh.MediaKind
		packets, bytes int
	}{{"video", mesh.Video, 10, 1115}, {"audio", mesh.Audio, 1, 120}} {
		for _, by := range []string{"node", "node, reports", "AES-CM"} {
			for _, n := range []int{200} {
				b.Run(c.name+"/"+strconv.Itoa(n)+"/"+by, func(b *testing.B) {
					f := newForwarding(b, newRig(b, 1), c.kind, n, by)
					for range 3 {
						f.frame(c.packets, c.bytes)
					}
					before := cpu()
					b.ReportAllocs()
					b.ResetTimer()
					for range b.N {
						f.frame(c.packets, c.bytes)
					}
					b.StopTimer()
					b.ReportMetric(float64((cpu()-before).Nanoseconds())/1000/float64(b.N*c.packets*n), "cpu-µs/packet")
				})
			}
		}
	}
}

// BenchmarkBursts encrypts the packets of a frame for 130 subscribers at once, with and without pauses. On a dedicated
// machine both cost the same. On a shared one the difference is what its other users cost an idle node.
//
// With -cpu 1 on the machine of docs/planning/performance.md, a packet takes 0.37 µs without pauses, and 0.62 to 0.67 µs after
// pauses of 4 ms. It takes 0.44 to 0.52 µs if another process keeps the processor busy, as in `make bench-peers`.
func BenchmarkBursts(b *testing.B) {
	const burst = 1000
	for _, pause := range []time.Duration{0, 4 * time.Millisecond} {
		b.Run("pause="+pause.String(), func(b *testing.B) {
			s := srtp.NewSealer(testKey(srtp.AES128GCM, srtp.ForRTP))
			var nonce srtp.Scratch
			header, payload, out := make([]byte, 12), make([]byte, 1100), make([]byte, 0, 1200)
			for i := range b.N {
				if pause > 0 && i%burst == 0 {
					b.StopTimer()
					time.Sleep(pause)
					b.StartTimer()
				}
				out = s.Append(out[:0], header, payload, &nonce, 1, uint64(i))
			}
		})
	}
}

// BenchmarkSecondCore compares packets per second with one and two processors, for one large room and for many small
// ones. Both alternate, and the best round of each counts, which reduces the influence of other processes.
func BenchmarkSecondCore(b *testing.B) {
	if runtime.NumCPU() < 2 {
		b.Skip("there is one processor")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	const packets, bytes = 100, 1115
	for _, c := range []struct {
		name           string
		rooms, clients int
	}{{"one room of 500", 1, 500}, {"100 rooms of 5", 100, 5}} {
		b.Run(c.name, func(b *testing.B) {
			var rooms [2][]*forwarding
			for i := range rooms {
				r := newRig(b, i+1)
				for range c.rooms {
					rooms[i] = append(rooms[i], newForwarding(b, r, mesh.Video, c.clients, "node"))
				}
			}
			var best [2]float64
			for b.Loop() {
				for i := range rooms {
					runtime.GOMAXPROCS(i + 1)
					forward(rooms[i], i+1, packets/2, bytes) // caches and threads settle
					began := time.Now()
					forward(rooms[i], i+1, packets, bytes)
					best[i] = max(best[i], float64(c.rooms*c.clients*packets)/time.Since(began).Seconds())
				}
			}
			b.ReportMetric(best[0], "packets/s")
			b.ReportMetric(best[1]/best[0], "two/one")
		})
	}
}

// forward sends packets in all rooms and waits until all have left. readers goroutines publish, as the readers of a
// node would.
func forward(rooms []*forwarding, readers, packets, bytes int) {
	var wg sync.WaitGroup
	for i := range min(readers, len(rooms)) {
		wg.Go(func() {
			for j := i; j < len(rooms); j += readers {
				rooms[j].packets(packets, bytes)
			}
		})
	}
	wg.Wait()
	var sent uint64
	for _, f := range rooms {
		sent += f.sent
	}
	for rooms[0].forwarder.SentBytes() < sent {
		time.Sleep(100 * time.Microsecond)
	}
}
