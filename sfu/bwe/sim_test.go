package bwe

import (
	"cmp"
	"container/heap"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/stats"
)

const ms = time.Millisecond

// controller is the interface of a simulated estimator.
type controller interface {
	Sent(n uint64, bytes int, at time.Duration, probe uint8)
	Feedback(raw []byte, now time.Duration) error
	Tick(now time.Duration)
	Estimate() Bitrate
	Pace(now time.Duration) Bitrate
	Wish(b Bitrate, now time.Duration)
	Probe(now time.Duration) (Probe, bool)
}

// path is the network between the node and a client: a bottleneck with a tail-drop queue, then delay, jitter and loss.
type path struct {
	rate             Bitrate       // of IP packets; 0 is no limit
	queue            time.Duration // longest delay; packets beyond it are dropped
	rtt              time.Duration
	jitter           time.Duration // maximum, random for each packet; the order stays
	loss             float64       // of the packets that passed the bottleneck
	feedbackLoss     float64       // loss of feedback
	feedbackInterval time.Duration // between two feedback messages; 0 is 75 ms
	stall            time.Duration // length of interruptions twice a second, as on radio links; delayed packets follow at once
	drift            float64       // of the client's clock, as a share of the elapsed time
	pacerInterval    time.Duration // 0 is 5 ms
	clientSleep      time.Duration // longest time without processor time, see scheduler; packets get their arrival time afterwards
	nodeSleep        time.Duration // … and of the node: its timers are late, and packets leave later than recorded
}

const ipHead = 28 // bytes of IPv4 and UDP

// sim simulates one client, its path and its sources, in virtual time.
type sim struct {
	now    time.Duration
	events events
	count  int
	rnd    *rand.Rand
	path   path
	free   time.Duration // when the queue of the bottleneck will be empty
	latest time.Duration // latest arrival, because jitter does not reorder
	client scheduler
	node   scheduler
	ctl    controller
	before func(time.Duration) // called with the time of each event before it

	number   uint64
	cameras  []*camera
	claims   []Claim
	selected []int
	waiting  []simPacket
	tokens   float64 // bytes that the pacer may send
	pacedAt  time.Duration
	probe    Probe
	left     int // remaining bytes of the probe
	receiver simClient
	tcp      []*tcp

	seconds     []second
	queueDelays []sample // delays in the bottleneck
	audioDelays []sample // of audio, in addition to the path's delay and jitter
	videoDelays []sample // of video since it reached the node, in addition to the path's delay
}

type sample struct{ at, value time.Duration }

// second contains the measurements of one second.
type second struct {
	video, audio, padding, tcp int // received bytes
	estimate                   Bitrate
	paused                     int // videos without a step, at the end
}

type event struct {
	at time.Duration
	n  int // orders events of the same time
	do func()
}

type events []event

func (h events) Len() int { return len(h) }
func (h events) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].n < h[j].n
}
func (h events) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *events) Push(x any)   { *h = append(*h, x.(event)) }
func (h *events) Pop() any {
	old := *h
	e := old[len(old)-1]
	*h = old[:len(old)-1]
	return e
}

func (s *sim) schedule(at time.Duration, do func()) {
	s.count++
	heap.Push(&s.events, event{max(at, s.now), s.count, do})
}

func (s *sim) every(d time.Duration, do func()) {
	s.schedule(s.now+d, func() { do(); s.every(d, do) })
}

func newSim(ctl controller, p path, seed uint64) *sim {
	s := &sim{ctl: ctl, path: p, rnd: rand.New(rand.NewPCG(seed, 1)), number: 65_500, before: func(time.Duration) {}}
	s.client, s.node = scheduler{p.clientSleep, 2 * seed}, scheduler{p.nodeSleep, 2*seed + 1}
	s.receiver = simClient{s: s, offset: 400*time.Hour + time.Duration(seed)*time.Minute, arrivals: map[uint64]time.Duration{}}
	s.seconds = make([]second, 1)
	s.every(cmp.Or(p.pacerInterval, 5*ms), s.pace)
	s.every(50*ms, func() {
		if s.node.wake(s.now) == s.now {
			s.ctl.Tick(s.now)
			s.divide()
		}
	})
	s.schedule(0, s.receiver.report)
	s.every(time.Second, func() {
		last := &s.seconds[len(s.seconds)-1]
		last.estimate = s.ctl.Estimate()
		for _, g := range s.selected {
			if g == Paused {
				last.paused++
			}
		}
		s.seconds = append(s.seconds, second{})
	})
	return s
}

// run simulates until a given time.
func (s *sim) run(until time.Duration) {
	for len(s.events) > 0 && s.events[0].at <= until {
		e := heap.Pop(&s.events).(event)
		s.before(e.at)
		s.now = e.at
		e.do()
	}
}

// simPacket is a media or padding packet.
type simPacket struct {
	kind          kind
	bytes         int
	camera        *camera
	frame         int
	retransmitted bool
	since         time.Duration
}

type kind uint8

const (
	isVideo kind = iota
	isAudio
	isPadding
)

// microphone sends 24 to 40 kbit/s in packets of 20 ms.
func (s *sim) microphone() {
	s.every(20*ms, func() {
		send := func() { s.transmit(simPacket{kind: isAudio, bytes: 100 + s.rnd.IntN(20), since: s.now}) }
		if at := s.node.wake(s.now); at > s.now {
			s.schedule(at, send)
			return
		}
		send()
	})
}

// divide divides the estimate among the sources, and sets the wanted rate.
func (s *sim) divide() {
	var audio Bitrate
	for i, c := range s.cameras {
		s.claims[i].Current = c.step
		c.measure(s.claims[i].Steps)
	}
	audio = 52_000
	d := Divide(s.ctl.Estimate()-audio, 0, s.claims, s.selected)
	s.ctl.Wish(d.Wish+audio, s.now)
	for i, g := range s.selected {
		s.cameras[i].choose(g)
	}
	s.startProbe()
}

func (s *sim) startProbe() {
	if p, ok := s.ctl.Probe(s.now); ok {
		s.probe, s.left = p, p.Bytes
		s.tokens = 0
	}
}

// pace sends the packets that the pacer allows.
func (s *sim) pace() {
	if s.node.wake(s.now) != s.now && !s.node.interrupted(s.now) {
		return
	}
	rate := s.ctl.Pace(s.now)
	if s.left > 0 {
		rate = s.probe.Rate
	}
	saved := max(cmp.Or(s.path.pacerInterval, 5*ms)+5*ms, min(s.now-s.pacedAt, 50*ms)) // allows for late calls
	s.tokens = min(s.tokens+float64(rate)/8*(s.now-s.pacedAt).Seconds(), max(float64(rate)/8*saved.Seconds(), 1))
	s.pacedAt = s.now
	for s.tokens > 0 {
		var m simPacket
		switch {
		case len(s.waiting) > 0:
			m = s.waiting[0]
			s.waiting = s.waiting[1:]
		case s.left > 0:
			m = simPacket{kind: isPadding, bytes: min(max(s.probe.Bytes/10, 50), 1150)}
		default:
			return
		}
		s.transmit(m)
	}
}

// transmit sends a packet now.
func (s *sim) transmit(m simPacket) {
	id := uint8(0)
	if s.left > 0 {
		id = s.probe.ID
		s.left -= m.bytes
	}
	s.tokens -= float64(m.bytes)
	s.number++
	n := s.number
	s.ctl.Sent(n, m.bytes, s.now, id)
	at, wait, ok := s.pass(m.bytes)
	if !ok {
		if m.kind == isVideo { // retransmission
			s.schedule(s.now+s.path.rtt+wait+10*ms, func() {
				if m.camera.step != Paused {
					m.retransmitted = true
					s.waiting = slices.Insert(s.waiting, 0, m)
				}
			})
		}
		return
	}
	if m.kind == isAudio {
		s.audioDelays = append(s.audioDelays, sample{s.now, wait})
	}
	s.schedule(at, func() {
		s.receiver.receive(n)
		sec := &s.seconds[len(s.seconds)-1]
		switch m.kind {
		case isAudio:
			sec.audio += m.bytes + ipHead
		case isPadding:
			sec.padding += m.bytes + ipHead
		case isVideo:
			sec.video += m.bytes + ipHead
			m.camera.receive(m)
			s.videoDelays = append(s.videoDelays, sample{s.now, s.now - m.since - s.path.rtt/2})
		}
	})
}

// pass returns when a packet arrives, and how long it waits in the bottleneck. ok is false if it is lost.
func (s *sim) pass(bytes int) (at, wait time.Duration, ok bool) {
	p, now := &s.path, s.node.wake(s.now)
	at = now
	if p.rate > 0 {
		wait = max(0, s.free-now)
		s.queueDelays = append(s.queueDelays, sample{s.now, wait})
		if wait > p.queue {
			return 0, wait, false
		}
		s.free = max(s.free, now) + time.Duration(8*float64(bytes+ipHead)/float64(p.rate)*float64(time.Second))
		at = s.free
	}
	if s.rnd.Float64() < p.loss {
		return 0, wait, false
	}
	at += p.rtt / 2
	if p.jitter > 0 {
		at += time.Duration(s.rnd.Int64N(int64(p.jitter)))
	}
	if on := at % (500 * ms); p.stall > 0 && on < p.stall {
		at += p.stall - on
	}
	at = max(s.client.wake(at), s.latest)
	s.latest = at
	return at, wait, true
}

// simClient sends the client's transport-wide feedback.
type simClient struct {
	s        *sim
	offset   time.Duration // of the client's clock
	arrivals map[uint64]time.Duration
	first    uint64 // first packet that was not reported yet
	last     uint64
	message  uint8
}

func (f *simClient) receive(n uint64) {
	f.arrivals[n] = f.s.now + f.offset + time.Duration(f.s.path.drift*float64(f.s.now))
	if f.first == 0 {
		f.first = n
	}
	f.last = max(f.last, n)
}

func (f *simClient) report() {
	f.s.schedule(f.s.client.wake(f.s.now+cmp.Or(f.s.path.feedbackInterval, 75*ms)), f.report)
	if f.first == 0 || f.first > f.last {
		return
	}
	var arrivals []time.Duration
	for n := f.first; n <= f.last; n++ {
		at, ok := f.arrivals[n]
		if !ok {
			at = never
		}
		delete(f.arrivals, n)
		arrivals = append(arrivals, at)
	}
	f.message++
	raw := appendFeedback(nil, uint16(f.first), f.message, arrivals)
	f.first = f.last + 1
	if f.s.rnd.Float64() < f.s.path.feedbackLoss {
		return
	}
	f.s.schedule(f.s.node.wake(f.s.now+f.s.path.rtt/2), func() {
		if err := f.s.ctl.Feedback(raw, f.s.now); err != nil {
			panic(err)
		}
		f.s.divide()
	})
}

func quantile(all []sample, from, to time.Duration, q float64) time.Duration {
	var v []time.Duration
	for _, x := range all {
		if x.at >= from && x.at < to {
			v = append(v, x.value)
		}
	}
	return stats.Quantile(v, q)
}
