package linktest

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Publisher is a client that sends VP8 in simulcast with three temporal layers each. It sends keyframes only on
// request, behind the same gate as every client, and only the encodings that are wanted.
type Publisher struct {
	*rtpstream.Source
	pool  rtpstream.Pool
	rates []int // bits per second

	Mu    sync.Mutex
	gates rtpstream.KeyframeGates // guarded by mu
	asked []int                   // requests that reached the publisher, by encoding; guarded by mu
	Times []time.Duration         // times of the requests, each for one or more encodings; guarded by mu
	key   []bool                  // the next frame is a keyframe; guarded by mu

	frame int
	seq   [rtpstream.MaxEncodings]uint16
	start time.Time
	Stop  chan struct{}
}

// NewPublisher returns a publisher with an encoding for each rate, in bits per second.
func NewPublisher(id string, rates ...int) *Publisher {
	p := &Publisher{rates: rates, start: time.Now(), Stop: make(chan struct{})}
	p.gates = rtpstream.KeyframeGates{JoinGap: 5 * time.Second, RepairGap: time.Second}
	p.asked, p.key = make([]int, len(rates)), make([]bool, len(rates))
	p.Source = rtpstream.NewSource(rtpstream.SourceInfo{
		ID: id, MIMEType: "video/VP8", ClockRate: 90000, Encodings: len(rates),
	}, p)
	return p
}

// RequestKeyframe implements rtpstream.Feedback.
func (p *Publisher) RequestKeyframe(e uint8, why rtpstream.KeyframeReason) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	p.gates.Request(e, why, time.Since(p.start))
}

// DemandChanged implements rtpstream.Feedback.
func (p *Publisher) DemandChanged() {}

// KeyframeRequests returns how many requests reached the publisher, by encoding.
func (p *Publisher) KeyframeRequests() []int {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	return slices.Clone(p.asked)
}

// Run sends 30 frames a second until stop is closed. Keyframe requests take 40 ms to the client.
func (p *Publisher) Run() {
	tick := time.NewTicker(time.Second / 30)
	defer tick.Stop()
	for {
		select {
		case <-p.Stop:
			return
		case <-tick.C:
			p.step()
		}
	}
}

func (p *Publisher) step() {
	now := time.Since(p.start)
	demand := p.Demand()
	p.frame++
	p.Mu.Lock()
	ask := p.gates.Due(now, 1<<len(p.rates)-1)
	if ask != 0 {
		p.Times = append(p.Times, now)
	}
	p.Mu.Unlock()
	for e := range p.rates {
		p.Mu.Lock()
		if ask.Has(uint8(e)) {
			p.asked[e]++
			time.AfterFunc(40*time.Millisecond, func() {
				p.Mu.Lock()
				p.key[e] = true
				p.Mu.Unlock()
			})
		}
		key := p.key[e] && demand.Encodings.Has(uint8(e))
		if key {
			p.key[e] = false
			p.gates.Arrived(uint8(e))
		}
		p.Mu.Unlock()
		if demand.Encodings.Has(uint8(e)) {
			p.send(e, key, now)
		}
	}
}

// temporal returns the layer of a frame, and its size relative to the mean frame in tenths: the layers have 40, 20 and
// 40 % of the bits.
func temporal(frame int, key bool) (tid uint8, share int) {
	switch {
	case key || frame%4 == 0:
		return 0, 16
	case frame%4 == 2:
		return 1, 8
	}
	return 2, 8
}

func (p *Publisher) send(e int, key bool, now time.Duration) {
	tid, share := temporal(p.frame, key)
	bytes := p.rates[e] / 8 / 30 * share / 10
	if key {
		bytes = p.rates[e] / 8 / 5
	}
	packets := max(1, (bytes+1099)/1100)
	for i := range packets {
		pkt := p.pool.Get()
		d := rtpstream.VP8Descriptor{
			Start: i == 0, HasPictureID: true, LongPictureID: true, PictureID: uint16(p.frame) & 0x7fff,
			HasTL0: true, TL0: uint8(p.frame / 4), HasTID: true, TID: tid,
		}
		raw := pkt.Buffer()[:12]
		clear(raw)
		raw[0], raw[1] = 0x80, 96
		if i == packets-1 {
			raw[1] |= 0x80
		}
		binary.BigEndian.PutUint16(raw[2:], p.seq[e])
		binary.BigEndian.PutUint32(raw[4:], uint32(p.frame)*3000)
		p.seq[e]++
		raw = d.Append(raw)
		first := byte(1)
		if key {
			first = 0
		}
		raw = append(raw, first)
		raw = raw[:max(len(raw), min(1150, bytes/packets))]
		if err := pkt.Parse(len(raw)); err != nil {
			panic(err)
		}
		pkt.MarkVP8()
		pkt.Arrival = now
		p.Stream(uint8(e)).Write(pkt)
		pkt.Release()
	}
}

// Viewer watches a source as a node does for a client: it starts with packets that are kept, or requests a keyframe,
// and makes one stream of what it gets.
type Viewer struct {
	clock func() time.Duration
	sub   *rtpstream.Subscription
	Since time.Duration

	mu       sync.Mutex
	rewriter *rtpstream.Rewriter
	tid      uint8
	askedAt  time.Duration
	last     rtpstream.Rewritten
	started  bool
	Sight
}

// Sight is what a viewer has seen so far.
type Sight struct {
	First    time.Duration // from joining to the first frame that can be decoded; 0 if there was none yet
	Switched time.Duration // from the request for another encoding to its first frame
	Wished   time.Duration // time of that request, 0 if it was fulfilled
	Frames   int
	Gaps     int
}

// Saw returns what the viewer has seen so far.
func (v *Viewer) Saw() Sight {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.Sight
}

// Watch subscribes a viewer to an encoding of a source. clock returns the time by which packets are dated.
func Watch(clock func() time.Duration, src *rtpstream.Source, encoding int, tid uint8) *Viewer {
	v := &Viewer{clock: clock, Since: clock(), tid: tid, rewriter: rtpstream.NewRewriter(rtpstream.RewriterConfig{
		VP8: true, ClockRate: 90000, History: 512, FirstSequenceNumber: 100, FirstTimestamp: 77,
	})}
	v.sub = src.Subscribe(v)
	v.Target(encoding)
	return v
}

// Target makes the viewer ask for another encoding.
func (v *Viewer) Target(encoding int) {
	v.mu.Lock()
	v.rewriter.SetTarget(encoding)
	v.askedAt, v.Wished = 0, v.clock()
	v.mu.Unlock()
	v.demand()
	v.Tick()
}

func (v *Viewer) demand() {
	v.mu.Lock()
	d := rtpstream.Demand{}
	for _, e := range []int{v.rewriter.Target(), v.rewriter.Current()} {
		if e != rtpstream.NoEncoding {
			d = d.With(uint8(e), rtpstream.Layers{Spatial: rtpstream.AllSpatial, Temporal: v.tid})
		}
	}
	v.mu.Unlock()
	v.sub.SetDemand(d)
}

// Tick is called regularly.
func (v *Viewer) Tick() {
	v.mu.Lock()
	target := v.rewriter.Target()
	waiting := target != v.rewriter.Current()
	v.mu.Unlock()
	if !waiting || v.begin(target) {
		return
	}
	now := v.clock()
	v.mu.Lock()
	ask := v.askedAt == 0 || now-v.askedAt >= 500*time.Millisecond
	if ask {
		v.askedAt = now
	}
	v.mu.Unlock()
	if ask {
		v.sub.RequestKeyframe(uint8(target), rtpstream.KeyframeForJoin)
	}
}

func (v *Viewer) begin(target int) bool {
	v.mu.Lock()
	list := v.sub.Source().Stream(uint8(target)).Replay(v.clock(), 384<<10, nil)
	if len(list) > 0 {
		v.rewriter.Replay(list)
	}
	for _, p := range list {
		v.takeLocked(p)
		p.Release()
	}
	v.mu.Unlock()
	if len(list) > 0 {
		v.demand()
	}
	return len(list) > 0
}

// WritePacket implements rtpstream.Sink.
func (v *Viewer) WritePacket(p *rtpstream.Packet) {
	if p.Past {
		return
	}
	v.mu.Lock()
	was := v.rewriter.Current()
	sent := v.takeLocked(p)
	is := v.rewriter.Current()
	waiting := !sent && int(p.Stream.Encoding) == v.rewriter.Target() && is != v.rewriter.Target()
	v.mu.Unlock()
	if waiting {
		v.begin(int(p.Stream.Encoding))
	} else if was != is {
		v.demand()
	}
}

func (v *Viewer) takeLocked(p *rtpstream.Packet) bool {
	if p.Temporal > v.tid {
		v.rewriter.Skip(p)
		return true
	}
	w, ok := v.rewriter.Rewrite(p)
	if !ok {
		return false
	}
	now := v.clock()
	if v.First == 0 {
		v.First = now - v.Since + 1
	}
	if v.Wished != 0 && v.rewriter.Current() == v.rewriter.Target() {
		v.Switched, v.Wished = now-v.Wished, 0
	}
	if v.started && w.ExtSeq != v.last.ExtSeq+1 {
		v.Gaps++
	}
	if v.started && int32(w.Timestamp-v.last.Timestamp) < 0 {
		panic("a timestamp goes back")
	}
	v.last, v.started = w, true
	if p.Marker {
		v.Frames++
	}
	return true
}
