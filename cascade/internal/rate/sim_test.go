package rate

import (
	"container/heap"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// simPath is a bottleneck with a tail-drop queue behind random loss. It is told the time and needs no goroutines, so
// that Control can be simulated with TCP flows for a minute within milliseconds.
type simPath struct {
	rate   float64 // bits per second; 0 is no limit
	queue  time.Duration
	delay  time.Duration   // one way
	jitter time.Duration   // maximum; packets may change their order
	loss   *testnet.Shaper // only its loss
	rnd    *rand.Rand
	free   time.Duration
}

func (p *simPath) send(now time.Duration, bytes int) (arrives time.Duration, wait time.Duration, ok bool) {
	if p.loss != nil {
		if _, v := p.loss.Packet(time.Time{}, 0); v == testnet.Lost {
			return 0, 0, false
		}
	}
	at := now
	if p.rate > 0 {
		if wait = max(0, p.free-now); wait > p.queue {
			return 0, 0, false
		}
		p.free = max(p.free, now) + time.Duration(8*float64(bytes)/p.rate*float64(time.Second))
		at = p.free
	}
	at += p.delay
	if p.jitter > 0 {
		at += time.Duration(p.rnd.Int64N(int64(p.jitter)))
	}
	return at, wait, true
}

type simEvent struct {
	at time.Duration
	n  int // order of events with equal times
	do func()
}

type simEvents []simEvent

func (h simEvents) Len() int { return len(h) }
func (h simEvents) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].n < h[j].n
}
func (h simEvents) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *simEvents) Push(x any)   { *h = append(*h, x.(simEvent)) }
func (h *simEvents) Pop() any {
	old := *h
	e := old[len(old)-1]
	*h = old[:len(old)-1]
	return e
}

// sim is one simulation.
type sim struct {
	now    time.Duration
	events simEvents
	count  int
	path   simPath
	turns  time.Duration // mean time for which both sides wait for a processor when there is work; 0 if they never wait
	turn   time.Duration // latest time at which they had one

	// the link
	ctl      Control
	pace     Pacer
	log      Log
	seen     Arrivals
	bytesIn  uint64
	seq      uint64
	sent     uint64
	waiting  []simPacket // media that waits for the pacer
	demand   float64     // bits per second of all layers
	rungs    int         // number of layers
	level    int         // number of layers that are sent
	raisedAt time.Duration

	dropped    int             // by this node
	overflow   int             // by the path
	gotBytes   int             // media only
	waits      []time.Duration // times in the queue of the bottleneck
	history    []simSecond
	steppedAt  []time.Duration
	lowest     int
	tcp        []*simTCP
	lastSecond simSecond
}

type simPacket struct {
	bytes  int
	queued time.Duration
}

type simSecond struct {
	media, tcp int // bytes that arrived
	estimate   float64
	phase      Phase
	level      int
	queue      time.Duration
}

func (s *sim) at(at time.Duration, do func()) {
	s.count++
	heap.Push(&s.events, simEvent{at, s.count, do})
}

func newSim(demand float64, rungs int, path simPath) *sim {
	s := newIdleSim(demand, rungs, path)
	s.begin()
	return s
}

// newIdleSim returns a link that only carries probes until begin is called.
func newIdleSim(demand float64, rungs int, path simPath) *sim {
	s := &sim{path: path, demand: demand, rungs: rungs, level: rungs, lowest: rungs}
	s.path.rnd = rand.New(rand.NewPCG(1, 2))
	s.now = time.Second
	s.report(wire.Report{}, 0)
	s.probe()
	return s
}

// begin starts the media.
func (s *sim) begin() {
	for i := range simCameras {
		s.at(s.now+time.Duration(i)*time.Second/30/simCameras, s.frame)
	}
}

// probe measures round trips, like several lanes.
func (s *sim) probe() {
	s.ask()
	s.at(s.now+25*ms, s.probe)
}

func (s *sim) ask() {
	left := s.now
	if at, _, ok := s.path.send(s.now, 60); ok {
		s.at(at+s.path.delay, func() {
			s.ctl.AddRTT(s.now-left, s.now)
		})
	}
}

// run continues the simulation for a while.
func (s *sim) run(d time.Duration) {
	end := s.now + d
	next := s.now + time.Second
	for len(s.events) > 0 && s.events[0].at <= end {
		e := heap.Pop(&s.events).(simEvent)
		for next <= e.at {
			got := 0
			for _, t := range s.tcp {
				got += t.got
			}
			s.history = append(s.history, simSecond{
				s.gotBytes - s.lastSecond.media, got - s.lastSecond.tcp, s.ctl.estimate, s.ctl.phase, s.level, s.ctl.queue,
			})
			s.lastSecond.media, s.lastSecond.tcp = s.gotBytes, got
			next += time.Second
		}
		s.now = max(s.now, e.at, s.turn)
		if s.turns > 0 && e.at > s.turn { // it was idle, and another process has the processor
			s.turn = e.at + time.Duration(s.path.rnd.ExpFloat64()*float64(s.turns))
			s.now = s.turn
		}
		e.do()
	}
	s.now = end
}

const simCameras = 6

// frame sends the packets of 33 ms of one camera, over 8 ms, in the layers that are sent.
func (s *sim) frame() {
	bytes := int(s.demand * float64(s.level) / float64(s.rungs) / 8 / 30 / simCameras)
	n := max(1, bytes/1150)
	for i := range n {
		s.at(s.now+time.Duration(i)*8*ms/time.Duration(n), func() {
			s.waiting = append(s.waiting, simPacket{bytes / n, s.now})
			s.pump()
		})
	}
	s.at(s.now+time.Second/30, s.frame)
	s.plan()
}

// plan is a simple layer budget: down at once, up one layer at a time.
func (s *sim) plan() {
	budget := float64(s.ctl.Budget())
	fits := s.rungs
	if budget > 0 {
		fits = min(s.rungs, int(budget/s.demand*float64(s.rungs)))
	}
	fits = max(fits, 1)
	switch {
	case fits < s.level:
		s.level, s.raisedAt = fits, s.now
		s.steppedAt = append(s.steppedAt, s.now)
		s.lowest = min(s.lowest, fits)
	case fits > s.level && s.now-s.raisedAt > 150*ms && !s.ctl.drain.on:
		s.level, s.raisedAt = s.level+1, s.now
	}
	s.ctl.Want(0, 0, 0)
	if s.level < s.rungs {
		s.ctl.Want(Bitrate(s.demand), Bitrate(s.demand*float64(s.level+1)/float64(s.rungs)), 0)
	}
}

func (s *sim) pump() {
	s.ctl.Tick(s.now)
	s.pace.Set(s.ctl.Pace(), s.now)
	for len(s.waiting) > 0 && s.now-s.waiting[0].queued > 60*ms {
		s.waiting = s.waiting[1:]
		s.dropped++
	}
	for len(s.waiting) > 0 && s.pace.Ready(s.now, false) {
		p := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.transmit(p.bytes, true)
	}
	if s.ctl.Pads() {
		for len(s.waiting) == 0 && s.pace.Ready(s.now, false) {
			s.transmit(1150, false)
		}
	}
}

func (s *sim) transmit(bytes int, media bool) {
	s.pace.Spend(bytes)
	if media {
		s.seq++
		s.log.Add(Mark{s.seq, s.sent, s.now})
	}
	s.sent += uint64(bytes)
	at, wait, ok := s.path.send(s.now, bytes)
	if !ok {
		s.overflow++
		return
	}
	s.waits = append(s.waits, wait)
	seq := s.seq
	s.at(at, func() {
		s.bytesIn += uint64(bytes)
		if media {
			s.gotBytes += bytes
			s.seen.Arrived(seq, s.now)
		}
	})
}

// report is the ticker of the receiving side, and the way back.
func (s *sim) report(last wire.Report, unwrapped time.Duration) {
	if r, ok := s.seen.Report(uint32(s.bytesIn), s.now); ok && r.Packets != last.Packets {
		bytes, clock := s.bytesIn, s.now
		s.at(s.now+s.path.delay, func() {
			m, ok := s.log.Find(uint64(r.Seq))
			if !ok {
				return
			}
			s.ctl.Report(Sample{
				Clock: clock, Delay: clock - time.Duration(r.Age)*time.Microsecond - m.At, SentAt: m.At,
				Seq: uint64(r.Seq), Sent: m.Bytes, Bytes: bytes, Packets: uint64(r.Packets), Left: s.sent,
			}, s.ctl.RTT(0), s.now)
			if s.ctl.WantsProbe() {
				s.ask()
				s.ask()
			}
			s.plan()
			s.pump()
		})
		last = r
	}
	s.at(s.now+ReportEvery, func() { s.report(last, 0) })
	s.at(s.now+time.Millisecond, s.tick)
}

func (s *sim) tick() {
	s.pump()
	for i := 2 * ms; i < ReportEvery; i += ms {
		s.at(s.now+i, s.pump)
	}
}

// simTCP is a bulk flow: slow start, then Reno (RFC 5681, with the factor 0.7 of QUIC and CUBIC) or CUBIC (RFC 9438).
type simTCP struct {
	s        *sim
	cubic    bool
	window   float64 // packets
	ssthresh float64
	flight   int
	next     int
	acked    map[int]bool
	highest  int
	recover  int
	max      float64
	epoch    time.Duration
	got      int
	srtt     time.Duration
	pending  []int // sent, and not yet known to have arrived or to be lost
	stopped  bool
}

const simSegment = 1250

func (s *sim) bulk(cubic bool) *simTCP {
	t := &simTCP{s: s, cubic: cubic, window: 10, ssthresh: math.Inf(1), acked: map[int]bool{}, srtt: 2 * s.path.delay}
	s.tcp = append(s.tcp, t)
	t.pump()
	return t
}

func (t *simTCP) pump() {
	if t.stopped {
		return
	}
	for float64(t.flight) < t.window {
		n := t.next
		t.next++
		t.flight++
		t.pending = append(t.pending, n)
		left := t.s.now
		at, _, ok := t.s.path.send(t.s.now, simSegment)
		if !ok {
			continue
		}
		t.s.at(at, func() { t.got += simSegment })
		t.s.at(at+t.s.path.delay, func() { t.ack(n, left) })
	}
	if t.flight == 0 {
		return
	}
	last := t.next
	t.s.at(t.s.now+time.Second, func() { // retransmission timeout
		if t.next == last && t.flight > 0 {
			t.pending, t.flight = nil, 0
			t.ssthresh, t.window, t.recover = max(2, t.window/2), 2, t.next
			t.pump()
		}
	})
}

func (t *simTCP) ack(n int, left time.Duration) {
	i, ok := slices.BinarySearch(t.pending, n)
	if !ok {
		return
	}
	t.srtt += (t.s.now - left - t.srtt) / 8
	t.pending = slices.Delete(t.pending, i, i+1)
	t.flight--
	t.highest = max(t.highest, n)
	lost := false
	for len(t.pending) > 0 && t.pending[0] < t.highest-3 {
		if t.pending[0] >= t.recover {
			lost = true
		}
		t.pending = t.pending[1:]
		t.flight--
	}
	switch {
	case lost:
		t.recover = t.next
		t.max, t.epoch = t.window, t.s.now
		t.window = max(2, t.window*0.7)
		t.ssthresh = t.window
	case t.window < t.ssthresh:
		t.window++
	case t.cubic:
		k := math.Cbrt(t.max * 0.3 / 0.4)
		at := (t.s.now - t.epoch + t.srtt).Seconds() - k
		target := 0.4*at*at*at + t.max
		reno := t.max*0.7 + 0.53*float64(t.s.now-t.epoch)/float64(t.srtt)
		if target = max(target, reno); target > t.window {
			t.window += min((target-t.window)/t.window, 0.5)
		}
	default:
		t.window += 1 / t.window
	}
	t.pump()
}

const ms = time.Millisecond
