package media

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/internal/gather"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// A worker also sends replays in portions, with new packets behind them, and releases them when the client leaves.
func TestWorkerPacesReplays(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96})
	w, g := x.g.worker, x.g
	w.add(g)
	var list []*Downlink
	round := func() { list = w.round(1, list, x.buf) }
	sendDelayed := func() {
		w.ranAt = 0 // it reads the real clock
		list = w.sendDelayed(list, x.buf)
	}
	seq := -1
	take := func(n int) {
		t.Helper()
		for range n {
			p, _ := client.packet()
			require.True(t, seq < 0 || p.SequenceNumber == uint16(seq+1))
			seq = int(p.SequenceNumber)
		}
		client.none()
	}
	x.s.Want(layers.Wanted{Disabled: true}, 1)
	x.write(0, true, 1)
	const past = 50
	for range past - 1 {
		x.write(0, false, 1)
	}
	round()
	take(0)
	x.s.Want(layers.Wanted{Quality: 2}, 1)
	round()
	take(backlogFirst)
	require.Equal(t, []*Downlink{g}, w.delayed)
	for range 3 {
		x.write(0, false, 1)
	}
	round()
	take(0)
	require.Len(t, w.delayed, 1, "once")
	sendDelayed()
	take(backlogStep + 3)
	require.Len(t, w.delayed, 1)
	sendDelayed()
	take(past - backlogFirst - backlogStep)
	require.Empty(t, w.delayed)
	x.write(0, false, 1)
	round()
	take(1)

	x.now = 10 * time.Second
	x.write(0, false, 1)
	round()
	take(1)
	x.s.recoverPicture(x.now)
	w.ranAt = x.now
	list = w.round(x.now, list, x.buf)
	take(backlogFirst)
	require.NotEmpty(t, x.s.backlog.packets)
	g.Close()
	require.Empty(t, x.s.backlog.packets)
	require.Empty(t, w.members)
	x.write(0, false, 1)
	w.schedule(g)
	round()
	sendDelayed()
	take(0)
	require.Empty(t, w.delayed)
	g.Close()
}

// nopFeedback is a producer that ignores all feedback.
type nopFeedback struct{}

func (nopFeedback) RequestKeyframe(uint8, rtpstream.KeyframeReason) {}
func (nopFeedback) DemandChanged()                                  {}

// Clients join, send NACKs and leave while workers serve them: no index is sealed twice, and all packets are released.
func TestClientsLeaveWhileWorkersServe(t *testing.T) {
	s := idleForwarder()
	s.workers = append(s.workers, newWorker(s, 1))
	ctx, cancel := context.WithCancel(context.Background())
	var working, living sync.WaitGroup
	for _, w := range s.workers {
		working.Go(func() { w.run(ctx) })
	}
	socket := newTestSocket(t)
	f := &forwarding{forwarder: s, media: rtpstream.NewSource(
		rtpstream.SourceInfo{ID: "TR_V", MIMEType: "video/VP8", ClockRate: 90000, Encodings: 1}, nopFeedback{},
	)}
	f.frame(100, 1000) // a keyframe, and a past longer than one portion
	var downlinks []*Downlink
	var senders []*Sender
	for i := range 40 {
		client := loopback(t)
		g := s.NewDownlink(func() {})
		x := g.NewSender(SenderConfig{
			CNAME: "PA_x", Media: f.media, Wanted: layers.Wanted{Quality: 2}, Source: mesh.Source{ID: "TR_V", Kind: mesh.Video, MIMEType: "video/VP8"},
		})
		x.bound.Store(&Binding{SSRC: 7, PayloadType: 96, RTXSSRC: uint32(8 * (i % 2)), RTXPayloadType: 97})
		require.True(t, x.UseWriter(newTestSRTPWriter(t, socket, client)))
		downlinks, senders = append(downlinks, g), append(senders, x)
		random := rand.New(rand.NewPCG(uint64(i), 1))
		life := time.Duration(random.IntN(200)) * time.Millisecond
		g.Start()
		living.Go(func() { // the client: opens what comes, and loses some
			in, last := newReceiving(t, client), uint16(0)
			feedback := g.NewUplink()
			for {
				_ = client.SetReadDeadline(time.Now().Add(patience))
				n, err := client.Read(in.raw)
				if err != nil {
					return
				}
				if isReport(in.raw) {
					continue
				}
				plain, err := in.srtp.DecryptRTP(nil, in.raw[:n], nil)
				if err != nil && x.bound.Load().RTXSSRC != 0 { // without RTX a packet comes again as it was
					t.Errorf("client %d: %v", i, err)
					return
				}
				if err != nil || plain[11] != 7 {
					continue
				}
				last = uint16(plain[2])<<8 | uint16(plain[3])
				if last%5 == 0 {
					raw, _ := nackOf(last-1, last).Marshal()
					feedback.takeCompound(raw, s.Now())
				}
			}
		})
		living.Go(func() { // its subscription
			time.Sleep(life / 4) // arrives at some moment
			x.Activate(s.Now())
			time.Sleep(life) // and leaves at some other
			for end := time.Now().Add(patience); i == 0 && valueOf(t, s.metrics.nacksAnswered) == 0 && time.Now().Before(end); {
				time.Sleep(time.Millisecond) // one client stays until a packet was sent again
			}
			x.Close()
			g.Close()
			_ = client.Close()
		})
	}
	gone := make(chan struct{})
	go func() {
		living.Wait()
		close(gone)
	}()
	for open := true; open; {
		select {
		case <-gone:
			open = false
		case <-time.After(time.Millisecond): // frames in the course of time
			f.packets(5, 1000)
		}
	}
	for _, w := range s.workers {
		require.Eventually(t, func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return len(w.members) == 0 && len(w.ready) == 0
		}, patience, time.Millisecond)
	}
	cancel()
	working.Wait()
	for i, g := range downlinks {
		require.Zero(t, g.queue.Len())
		require.Empty(t, g.backlogged)
		require.Empty(t, senders[i].backlog.packets)
	}
	require.Zero(t, valueOf(t, s.metrics.drops[dropRepeated]))
	require.NotZero(t, valueOf(t, s.metrics.nacksAnswered))
}

// Packets of other nodes wait for the same window as those of clients, which follows the load and is a metric.
func TestWorkerGathersLongerUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := prometheus.NewRegistry()
		f := NewForwarder(Config{}, reg)
		window := func() time.Duration {
			families, err := reg.Gather()
			require.NoError(t, err)
			for _, m := range families {
				if m.GetName() == "meridian_sfm_gather_window_seconds" {
					return time.Duration(m.GetMetric()[0].GetGauge().GetValue() * float64(time.Second)).Round(time.Microsecond)
				}
			}
			return 0
		}
		wait := func() time.Duration { return f.workers[0].gatherTime(0, 0) }
		time.Sleep(time.Second)
		require.Equal(t, gather.Shortest, window())
		require.Equal(t, gatherIdle, wait())
		for range 500 {
			began := f.Now()
			time.Sleep(10 * time.Millisecond)
			for range f.workers {
				f.Flusher().Window.Worked(began, f.Now())
			}
		}
		require.Equal(t, gather.Longest, window())
		require.Equal(t, gatherIdle+gather.Longest-gather.Shortest, wait())
		time.Sleep(2 * time.Second)
		require.Equal(t, gather.Shortest, window())
		require.Equal(t, gatherIdle, wait())
	})
}

// A round counts as load only for the clients whose messages a longer window would merge.
func TestOnlyMergeableWorkWidensTheWindow(t *testing.T) {
	x, _ := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96})
	w := x.g.worker
	w.add(x.g)
	defer x.g.Close()
	after := func(gap time.Duration) float64 {
		x.now += gap
		w.schedule(x.g)
		w.round(x.now, nil, x.buf)
		return w.mergeable
	}
	after(time.Second)
	require.Zero(t, after(time.Second/30), "one camera")
	require.Zero(t, after(20*time.Millisecond), "one microphone")
	require.Equal(t, 1.0, after(gather.Shortest), "ten microphones")
	require.Equal(t, 1.0, after(gather.Longest+time.Millisecond), "also when the window is long")
	w.round(x.now, nil, x.buf)
	require.Zero(t, w.mergeable, "no client")
}
