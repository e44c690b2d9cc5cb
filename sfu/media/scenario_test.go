package media

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtp"
	pion "github.com/pion/srtp/v3"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// This file simulates one client behind a bottleneck in virtual time: cameras and microphones that behave like
// browsers, the real downlink, the bottleneck, and the client's feedback.

const scenarioNumber = 5 // header extension of the transport-wide number

// simulatedPath is the bottleneck and the client behind it. It stands for an ICE-TCP connection.
type simulatedPath struct {
	net.PacketConn
	g *Downlink

	mu       sync.Mutex
	srtp     *pion.Context
	shaper   *testnet.Shaper
	recorder *twcc.Recorder
	views    map[uint32]*view // by SSRC
	start    time.Time
	bytes    int
	lost     int
	phone    *phone         // decodes what arrives, and has an uplink of its own
	remb     *simulatedREMB // the client sends REMB instead of transport-wide feedback
}

// view is what the client receives of one source.
type view struct {
	s        *Sender
	packets  int
	lost     int
	last     time.Time     // when the latest frame arrived
	gap      time.Duration // longest time between two frames
	latest   time.Duration // delay of the latest packet
	worst    time.Duration // longest delay
	encoding int
	newest   uint16 // sequence number
}

// WriteTo implements net.PacketConn.
func (w *simulatedPath) WriteTo(b []byte, _ net.Addr) (int, error) {
	if isReport(b) {
		return len(b), nil
	}
	w.mu.Lock()
	p := unsealed(w.srtp, b)
	w.mu.Unlock()
	h, payload := &p.Header, p.Payload
	var number rtp.TransportCCExtension
	if w.remb == nil {
		if h.GetExtension(scenarioNumber) == nil { // audio before there is video: nobody looks at it
			return len(b), nil
		}
		if err := number.Unmarshal(h.GetExtension(scenarioNumber)); err != nil {
			panic(err)
		}
	}
	size := len(b)
	ssrc := h.SSRC
	encoding := -1
	if !h.Padding && len(payload) > 10 {
		encoding = int(payload[len(payload)-1])
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	due, verdict := w.shaper.Packet(now, size+w.phone.headers())
	if verdict != testnet.Pass {
		if v := w.views[ssrc]; v != nil {
			v.lost++
		}
		w.lost++
		return size, nil
	}
	time.AfterFunc(due.Sub(now), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.bytes += size
		if w.phone != nil {
			w.phone.receive(h, payload, now)
		}
		v := w.views[ssrc]
		if w.remb == nil {
			w.recorder.Record(ssrc, number.TransportSequence, time.Since(w.start).Microseconds())
		} else if v == nil || v.s.kind == mesh.Video { // retransmissions and padding, too
			w.remb.take(size, time.Since(now))
		}
		if v == nil {
			return
		}
		arrived := time.Now()
		if !v.last.IsZero() {
			v.gap = max(v.gap, arrived.Sub(v.last))
		}
		v.last, v.latest, v.encoding = arrived, arrived.Sub(now), encoding
		v.worst = max(v.worst, v.latest)
		v.newest = h.SequenceNumber
		v.packets++
	})
	return size, nil
}

// report sends the client's feedback every 50 ms.
func (w *simulatedPath) report(ctx context.Context, delay time.Duration) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(50 * time.Millisecond):
		}
		w.mu.Lock()
		packets := w.recorder.BuildFeedbackPacket()
		w.mu.Unlock()
		for _, p := range packets {
			raw, err := p.Marshal()
			if err != nil {
				panic(err)
			}
			w.mu.Lock()
			if w.phone != nil {
				w.phone.sendFeedback(raw)
			} else {
				time.AfterFunc(delay, func() { w.g.bandwidth.takeFeedback(raw) })
			}
			w.mu.Unlock()
		}
	}
}

func (w *simulatedPath) set(l testnet.Link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.shaper.Set(l)
}

// during lets time pass and returns the bitrate that arrived. It resets the measurements before.
func (w *simulatedPath) during(d time.Duration) float64 {
	w.mu.Lock()
	w.bytes, w.lost = 0, 0
	for _, v := range w.views {
		v.packets, v.lost, v.gap, v.last = 0, 0, 0, time.Now()
	}
	w.mu.Unlock()
	time.Sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, v := range w.views {
		v.gap = max(v.gap, time.Since(v.last))
	}
	return float64(w.bytes) * 8 / d.Seconds()
}

// encoder simulates a camera with simulcast and three temporal layers, or a microphone.
type encoder struct {
	media    *rtpstream.Source
	rates    []int // bits per second
	pool     rtpstream.Pool
	now      func() time.Duration
	keeps    bool    // the smallest encoding is sent without demand, as by browsers
	red      bool    // each packet of audio repeats the one before
	keyBytes float64 // least size of a keyframe
	plain    bool    // it has no temporal layers

	mu    sync.Mutex
	gates rtpstream.KeyframeGates
}

func (c *encoder) DemandChanged() {}

func (c *encoder) RequestKeyframe(e uint8, why rtpstream.KeyframeReason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gates.Request(e, why, c.now())
}

// film sends 30 frames a second of the wanted encodings, and a keyframe 60 ms after a request.
func (c *encoder) film(ctx context.Context) {
	const every = time.Second / 30
	seq := make([]uint16, len(c.rates))
	on := make([]bool, len(c.rates))
	var due [rtpstream.MaxEncodings]time.Duration
	tick := time.NewTicker(every)
	defer tick.Stop()
	for frame := 0; ; frame++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		demand := c.media.Demand().Encodings
		c.mu.Lock()
		ask := c.gates.Due(c.now(), rtpstream.AllEncodings)
		c.mu.Unlock()
		for e, rate := range c.rates {
			if ask.Has(uint8(e)) {
				due[e] = c.now() + 60*time.Millisecond
			}
			if demand == 0 && !c.keeps || e > 0 && !demand.Has(uint8(e)) {
				on[e] = false
				continue
			}
			key := !on[e] || due[e] != 0 && c.now() >= due[e]
			on[e] = true
			tid := [...]uint8{0, 2, 1, 2}[frame%4]
			size := float64(rate) / 8 / 30 * [...]float64{1.6, .9, .75}[tid]
			if c.plain {
				tid, size = 0, float64(rate)/8/30
			}
			if key {
				due[e], tid, size = 0, 0, max(float64(rate)/8/30*6, c.keyBytes)
				c.mu.Lock()
				c.gates.Arrived(uint8(e))
				c.mu.Unlock()
			}
			n := int(size)/1100 + 1
			for i := range n {
				d := rtpstream.VP8Descriptor{
					Start: i == 0, HasPictureID: true, LongPictureID: true, PictureID: uint16(frame) & 0x7fff, HasTID: !c.plain, TID: tid,
					LayerSync: !c.plain && (tid == 1 || frame%4 == 1),
				}
				payload := make([]byte, max(int(size)/n, 20))
				head := d.Append(nil)
				copy(payload, head)
				if payload[len(head)] = 1; key {
					payload[len(head)] = 0
				}
				stamp{c.now(), key && i == 0, e}.put(payload)
				seq[e]++
				c.put(uint8(e), seq[e], uint32(frame*3000), i == n-1, payload)
			}
		}
	}
}

// speak sends a packet every 20 ms.
func (c *encoder) speak(ctx context.Context) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n := c.rates[0] / 8 / 50
			payload := make([]byte, n)
			if c.red {
				payload = slices.Concat([]byte{0x80 | 111, 960 >> 6, 0, byte(n), 111}, payload, payload)
			}
			stamp{at: c.now()}.put(payload)
			c.put(0, uint16(i), uint32(i*960), false, payload)
		}
	}
}

func (c *encoder) put(e uint8, seq uint16, ts uint32, marker bool, payload []byte) {
	p := c.pool.Get()
	h := rtp.Header{Version: 2, PayloadType: 96, SequenceNumber: seq, Timestamp: ts, Marker: marker}
	n, err := h.MarshalTo(p.Buffer())
	if err == nil {
		err = p.Parse(n + copy(p.Buffer()[n:], payload))
	}
	if err != nil {
		panic(err)
	}
	p.Arrival = c.now()
	c.media.Stream(e).Describe(p)
	c.media.Stream(e).Write(p)
	p.Release()
}

// scenario is a room with one simulated client.
type scenario struct {
	t         *testing.T
	ctx       context.Context
	forwarder *Forwarder
	path      *simulatedPath
	srtp      *Writer
	wg        sync.WaitGroup
	views     []*view

	number uint8 // ID of the header extension for transport-wide numbers; 0 for none
	plain  bool  // the client has no RTX
}

func newScenario(t *testing.T, link testnet.Link) *scenario {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := idleForwarder()
	s.start = s.start.Add(-time.Second)
	x := &scenario{t: t, ctx: ctx, forwarder: s, number: scenarioNumber, path: &simulatedPath{
		g: s.NewDownlink(func() {}), shaper: testnet.NewShaper(link, 1, 2), recorder: twcc.NewRecorder(1),
		views: map[uint32]*view{}, start: time.Now(), srtp: pionSRTP(t, srtp.AES128GCM),
	}}
	g := x.path.g
	x.srtp = srtpTo(x.path, &g.bandwidth)
	g.worker.add(g)
	x.wg.Go(func() { g.worker.run(ctx) })
	x.wg.Go(func() { x.path.report(ctx, link.Delay) })
	t.Cleanup(func() {
		cancel()
		x.wg.Wait()
	})
	return x
}

// watch adds a source to the room and subscribes the client.
func (x *scenario) watch(kind mesh.MediaKind, w layers.Wanted, rates ...int) *view {
	c := x.source(kind, rates...)
	v := x.show(c, w)
	x.begin(c)
	v.s.Activate(x.forwarder.Now())
	return v
}

// publish adds a source that is sent before the client subscribes. One with a single encoding has no layers.
func (x *scenario) publish(rates ...int) *encoder {
	c := x.source(mesh.Video, rates...)
	c.keeps, c.plain = true, len(rates) == 1
	x.begin(c)
	return c
}

func (x *scenario) begin(c *encoder) {
	if c.media.Info.Audio {
		x.wg.Go(func() { c.speak(x.ctx) })
	} else {
		x.wg.Go(func() { c.film(x.ctx) })
	}
}

func (x *scenario) source(kind mesh.MediaKind, rates ...int) *encoder {
	info := rtpstream.SourceInfo{MIMEType: "video/VP8", ClockRate: 90000, Encodings: len(rates)}
	if kind == mesh.Audio {
		info = rtpstream.SourceInfo{Audio: true, MIMEType: "audio/opus", ClockRate: 48000, Encodings: 1}
	}
	c := &encoder{rates: rates, now: x.forwarder.Now, gates: rtpstream.KeyframeGates{JoinGap: x.forwarder.cfg.KeyframeJoinInterval, RepairGap: x.forwarder.cfg.KeyframeInterval}}
	c.media = rtpstream.NewSource(info, c)
	return c
}

// show subscribes the client to a source. Nothing arrives until the sender is activated.
func (x *scenario) show(c *encoder, w layers.Wanted) *view {
	n := uint32(len(x.views) + 1)
	kind := mesh.Video
	if c.media.Info.Audio {
		kind = mesh.Audio
	}
	s := x.path.g.NewSender(SenderConfig{
		CNAME: "PA_x", Media: c.media, Wanted: w,
		Source: mesh.Source{ID: mesh.SourceID(fmt.Sprint(n)), Kind: kind, MIMEType: c.media.Info.MIMEType, Width: 1280, Height: 720},
	})
	b := &Binding{SSRC: n, PayloadType: 96, RTXSSRC: 1000 + n, RTXPayloadType: 97, TWCCID: x.number}
	if x.plain {
		b.RTXSSRC, b.RTXPayloadType = 0, 0
	}
	s.bound.Store(b)
	require.True(x.t, s.UseWriter(x.srtp))
	v := &view{s: s, last: time.Now(), encoding: layers.NoEncoding}
	x.path.mu.Lock()
	x.path.views[n] = v
	x.path.mu.Unlock()
	x.views = append(x.views, v)
	return v
}

// say logs the current state.
func (x *scenario) say(what string, rate float64) {
	var b strings.Builder
	x.path.mu.Lock()
	defer x.path.mu.Unlock()
	d, _ := x.path.g.bandwidth.stats()
	fmt.Fprintf(&b, "%s: %.0f kbit/s, lost %d, estimate %d used %d wish %d;", what, rate/1000, x.path.lost, d.estimate/1000, d.used/1000, d.wish/1000)
	for i, v := range x.views {
		stats, _ := v.s.Stats()
		fmt.Fprintf(&b, " %d:e%d/%v n%d lost%d gap%d late%d", i, stats.Current, stats.LimitLayers.Temporal, v.packets, v.lost, v.gap.Milliseconds(), v.latest.Milliseconds())
	}
	x.t.Log(b.String())
}

// seen returns what the client has received of a source so far.
func (x *scenario) seen(v *view) view {
	x.path.mu.Lock()
	defer x.path.mu.Unlock()
	return *v
}

// expect checks the measurements of a period: the minimum use of the path, complete audio, and a number of pictures
// without a freeze.
func (x *scenario) expect(what string, d time.Duration, link float64, audio *view, moving ...*view) {
	x.t.Helper()
	rate := x.path.during(d)
	x.say(what, rate)
	x.path.mu.Lock()
	defer x.path.mu.Unlock()
	require.Greater(x.t, rate, link)
	require.Greater(x.t, float64(audio.packets), d.Seconds()*50*.98, "%s: audio", what)
	for i, v := range moving {
		require.Less(x.t, v.gap, 500*time.Millisecond, "%s: picture %d stands still", what, i)
	}
}

func narrow(rate int64) testnet.Link {
	return testnet.Link{Rate: rate, Delay: 20 * time.Millisecond, Queue: 300 * time.Millisecond}
}

// An active speaker and eight others, behind a path that narrows until it carries only audio, and widens again.
func TestScenarioGallery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newScenario(t, narrow(1_500_000))
		audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
		speaker := x.watch(mesh.Video, layers.Wanted{Quality: layers.QualityUnset, Width: 1280, Height: 720}, 150_000, 500_000, 1_700_000)
		speaker.s.activeSpeaker.Store(true)
		var tiles []*view
		for range 8 {
			tiles = append(tiles, x.watch(mesh.Video, layers.Wanted{Quality: layers.QualityUnset, Width: 320, Height: 180}, 150_000, 500_000, 1_700_000))
		}
		all := append([]*view{speaker}, tiles...)
		paused := func() (n int) {
			for _, v := range all {
				if v.s.Paused(x.forwarder.Now()) {
					n++
				}
			}
			return n
		}
		x.say("it begins", x.path.during(3*time.Second))
		x.expect("1.5 Mbit/s", 10*time.Second, 1_000_000, audio, all...)
		require.Zero(t, paused())
		require.Equal(t, 1, x.seen(speaker).encoding, "who speaks is larger")

		x.path.set(narrow(400_000))
		x.say("to 400 kbit/s", x.path.during(3*time.Second))
		x.expect("400 kbit/s", 10*time.Second, 250_000, audio, speaker)
		require.Positive(t, paused())
		require.False(t, speaker.s.input.Load().media.Demand().Encodings.Has(2), "nobody gets the largest picture, so nobody is to encode it")
		for _, v := range tiles {
			require.Equal(t, v.s.Paused(x.forwarder.Now()), v.s.input.Load().media.Demand().Encodings == 0)
		}

		x.path.set(narrow(60_000))
		x.say("to 60 kbit/s", x.path.during(3*time.Second))
		x.expect("60 kbit/s", 10*time.Second, 35_000, audio)
		require.Equal(t, len(all), paused(), "audio only")

		x.path.set(narrow(1_500_000))
		x.say("and back", x.path.during(5*time.Second))
		x.expect("1.5 Mbit/s", 10*time.Second, 1_000_000, audio, all...)
		require.Zero(t, paused())
	})
}

// A client with enough bandwidth gets the largest picture soon, and its packets are not delayed: those of a picture
// leave as one message.
func TestScenarioWide(t *testing.T) {
	testneed.WithoutRace(t)
	for _, largest := range []int{600_000, 900_000, 1_300_000, 1_700_000, 2_500_000, 4_000_000} {
		for _, cameras := range []int{1, 3} {
			t.Run(fmt.Sprintf("%d of %d", cameras, largest), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := newScenario(t, narrow(100_000_000))
					audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
					var all []*view
					for range cameras {
						all = append(all, x.watch(mesh.Video, layers.Wanted{Quality: 2}, 150_000, 400_000, largest))
					}
					x.say("it begins", x.path.during(10*time.Second))
					before := paced(t, x.forwarder.metrics)
					x.expect("wide", 10*time.Second, float64(largest*cameras)*.9, audio, all...)
					packets := 0
					for _, v := range all {
						seen := x.seen(v)
						require.Equal(t, 2, seen.encoding)
						packets += seen.packets
					}
					require.Less(t, paced(t, x.forwarder.metrics)-before, uint64(packets/20))
				})
			})
		}
	}
}

// paced returns how many packets waited in the pacer.
func paced(t *testing.T, m *metrics) uint64 {
	t.Helper()
	var out dto.Metric
	require.NoError(t, m.paced.Write(&out))
	return out.GetHistogram().GetSampleCount()
}

// A client that joins a call of two sees the other participant at once. The first packets do not fill a narrow path,
// which also carries the signalling. On a wide path the large picture follows as quickly.
func TestScenarioJoin(t *testing.T) {
	for rate, tc := range map[int64]struct {
		worst    time.Duration // that anything waits in the first second
		encoding int           // that is seen a second after it began
	}{
		500_000:    {250 * time.Millisecond, 0},
		3_000_000:  {150 * time.Millisecond, 2},
		50_000_000: {30 * time.Millisecond, 2},
	} {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newScenario(t, narrow(rate))
				camera := x.publish(150_000, 450_000, 1_700_000)
				time.Sleep(5 * time.Second)
				audio := x.watch(mesh.Audio, layers.Wanted{}, 64_000)
				v := x.show(camera, layers.Wanted{Quality: layers.QualityUnset, Width: 1280, Height: 720})
				v.s.Activate(x.forwarder.Now())
				for i := range 20 {
					before := x.seen(v)
					x.say(fmt.Sprint(time.Duration(i+1)*100*time.Millisecond), x.path.during(100*time.Millisecond))
					after := x.seen(v)
					require.Zero(t, after.lost+x.seen(audio).lost)
					require.Positive(t, after.packets, "%v", before.worst)
					if i == 9 {
						require.LessOrEqual(t, after.worst, tc.worst)
						require.GreaterOrEqual(t, after.encoding, tc.encoding)
					}
				}
			})
		})
	}
}
