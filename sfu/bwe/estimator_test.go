package bwe

import (
	"math"
	"testing"
	"time"
)

// testPath is an estimator at one end of a path without a queue. Packets arrive after 20 ms, and feedback comes every 50 ms
// without delay.
type testPath struct {
	*Estimator
	now          time.Duration
	next         uint64
	reported     uint64
	arrivals     []time.Duration // of the packets from reported on
	feedbackLost bool            // of feedback
}

func newTestPath(first uint64) *testPath {
	return &testPath{Estimator: New(DefaultConfig()), now: time.Hour, next: first, reported: first}
}

// run sends a packet every 10 ms for the given time, and the requested probes.
func (w *testPath) run(d time.Duration, bytes int) (probes []Probe) {
	for end := w.now + d; w.now < end; w.now += 10 * ms {
		w.send(bytes, 0)
		if w.now%(50*ms) != 0 {
			continue
		}
		w.feedback()
		w.Tick(w.now)
		if p, ok := w.Probe(w.now); ok {
			probes = append(probes, p)
			gap := time.Duration(8 * float64(p.Bytes) / 10 / float64(p.Rate) * float64(time.Second))
			start := w.now
			for range 10 {
				w.send((p.Bytes+9)/10, p.ID)
				w.now += gap
			}
			w.now = start + (w.now-start+9*ms)/(10*ms)*(10*ms)
		}
	}
	return probes
}

func (w *testPath) send(bytes int, probe uint8) {
	w.Sent(w.next, bytes, w.now, probe)
	w.next++
	w.arrivals = append(w.arrivals, w.now+20*ms)
}

func (w *testPath) feedback() {
	if !w.feedbackLost && len(w.arrivals) > 0 {
		if err := w.Feedback(appendFeedback(nil, uint16(w.reported), 0, w.arrivals), w.now+40*ms); err != nil {
			panic(err)
		}
	}
	w.reported, w.arrivals = w.next, w.arrivals[:0]
}

func TestNoProbesWithoutNeed(t *testing.T) {
	w := newTestPath(65_000)
	w.Wish(100_000, w.now)
	if p := w.run(time.Minute, 100); len(p) != 0 {
		t.Errorf("%d probes although the estimate covers the wanted rate", len(p))
	}
	if got := w.estimate; got != float64(w.cfg.Start) {
		t.Errorf("estimate %v without evidence for another rate", got)
	}
}

// When the client wants a larger video, earlier failures do not delay the next probe.
func TestProbeSoonAfterHigherWish(t *testing.T) {
	w := newTestPath(1)
	w.Wish(300_000, w.now)
	w.run(10*time.Second, 1000)
	w.probe.gap = maxProbeWait
	w.probe.postpone(w.now)
	w.Wish(3_000_000, w.now)
	start := w.now
	for len(w.run(50*ms, 1000)) == 0 {
		if w.now > start+time.Second {
			t.Fatal("no probe within a second")
		}
	}
	w.run(2*time.Second, 1000)
	if w.Estimate() < 3_000_000 {
		t.Errorf("estimate %d after two seconds on a path without a limit", w.Estimate())
	}
}

func TestProbeBackoff(t *testing.T) {
	w := newTestPath(1)
	w.run(time.Second, 1000)
	w.Wish(3_000_000, w.now)
	var last, longest time.Duration
	for end := w.now + time.Minute; w.now < end; w.now += 50 * ms {
		w.feedbackAt = w.now
		if _, ok := w.Probe(w.now); ok {
			if last != 0 {
				longest = max(longest, w.now-last)
			}
			last = w.now
			w.probe.postpone(w.now)
		}
	}
	if longest < maxProbeWait || longest > maxProbeWait+100*ms {
		t.Errorf("longest gap %v, want %v", longest, maxProbeWait)
	}
}

// A probe without feedback, or one that is never sent, does not block later ones.
func TestProbeWithoutFeedback(t *testing.T) {
	for name, carry := range map[string]bool{"sent": true, "not sent": false} {
		t.Run(name, func(t *testing.T) {
			w := newTestPath(1)
			w.run(time.Second, 1000)
			w.Wish(3_000_000, w.now)
			p, ok := w.Probe(w.now)
			if !ok {
				t.Fatal("no probe")
			}
			if carry {
				w.feedbackLost = true
				for range 10 {
					w.send(p.Bytes/10+1, p.ID)
				}
				w.feedback()
				w.feedbackLost = false
			}
			began := w.now
			for len(w.run(50*ms, 1000)) == 0 {
				if w.now > began+4*time.Second {
					t.Fatal("no other probe for four seconds")
				}
			}
		})
	}
}

// Even at low estimates a probe is fast enough to prove a useful gain, without filling the queue if the path carries no more.
func TestProbeSize(t *testing.T) {
	for _, estimate := range []float64{30_000, 160_000, 1_400_000, 20_000_000} {
		w := newTestPath(1)
		w.run(time.Second, 120)
		w.estimate, w.seenFull = estimate, false
		w.Wish(100_000_000, w.now)
		p, ok := w.Probe(w.now)
		if !ok {
			t.Fatal("no probe")
		}
		lasts := 8 * float64(p.Bytes) / float64(p.Rate)
		queue := 8*float64(p.Bytes)/estimate - lasts
		if float64(p.Rate) < 2*estimate || queue > 0.08 || lasts > 0.2 {
			t.Errorf("%+v for an estimate of %v: a queue of %.3f s after %.3f s", p, estimate, queue, lasts)
		}
	}
}

func TestREMB(t *testing.T) {
	w := newTestPath(1)
	w.REMB(2_000_000, w.now)
	if got := w.Estimate(); got < 1_800_000 || got > 2_000_000 {
		t.Errorf("estimate %d without transport-wide feedback, the client reports 2 Mbit/s", got)
	}
	w.run(time.Second, 1000)
	w.REMB(1_000_000, w.now)
	if got := w.Estimate(); got > 1_000_000 {
		t.Errorf("estimate %d above the REMB", got)
	}
	w.Wish(5_000_000, w.now)
	w.run(5*time.Second, 1000)
	if got := w.Estimate(); got > 1_000_000 {
		t.Errorf("estimate %d above the REMB, after probes", got)
	}
	w.run(10*time.Second, 1000)
	if got := w.Estimate(); got < 4_000_000 {
		t.Errorf("estimate %d although the REMB is no longer valid", got)
	}
	w.REMB(1, w.now)
	if got := w.Estimate(); got != w.cfg.Floor {
		t.Errorf("estimate %d, the client reports 1 bit/s", got)
	}
}

// Without feedback the rate decreases, and recovers once feedback arrives.
func TestSilence(t *testing.T) {
	w := newTestPath(1)
	w.run(time.Second, 1000)
	before := w.Estimate()
	w.feedbackLost = true
	w.run(300*ms, 1000)
	if got := w.Estimate(); got != before {
		t.Errorf("estimate %d after 300 ms of silence, %d before", got, before)
	}
	w.run(2*time.Second, 1000)
	if got := w.Estimate(); got > before/2 || w.Stats().State != Blind {
		t.Errorf("estimate %d after two seconds of silence, %d before: %v", got, before, w.Stats().State)
	}
	w.feedbackLost = false
	w.run(200*ms, 1000)
	if got := w.Estimate(); got < before {
		t.Errorf("estimate %d after the silence, %d before", got, before)
	}
	if w.run(time.Minute, 0); w.Stats().State == Blind {
		t.Error("blind")
	}
}

// If the client gets no processor time while it reads packets, the gap is not mistaken for a slow queue.
func TestSleepWhileReading(t *testing.T) {
	w := newTestPath(1)
	w.run(time.Second, 1000)
	before := w.Estimate()
	for range 10 {
		start := w.now
		for i := range 8 {
			w.send(1000, 0)
			w.arrivals[len(w.arrivals)-1] = start + 110*ms + time.Duration(i/4)*200*ms
			w.now += 10 * ms
		}
		w.now = start + 310*ms
		w.feedback()
		w.now += 40 * ms
		w.run(250*ms, 1000)
	}
	if got := w.Estimate(); got < before {
		t.Errorf("estimate %d, %d before, %d overuses", got, before, w.Stats().Overuses)
	}
}

// When the client's clock is reset, the measurements restart. Invalid times have no lasting effect.
func TestClockJumps(t *testing.T) {
	w := newTestPath(1)
	w.run(time.Second, 1000)
	before := w.Estimate()
	for i := range 50 {
		w.send(1000, 0)
		w.now += 10 * ms
		at := time.Duration(i*i*7919%200_000) * time.Second
		if err := w.Feedback(appendFeedback(nil, uint16(w.reported), 0, []time.Duration{at}), w.now); err != nil {
			t.Fatal(err)
		}
		w.reported, w.arrivals = w.next, w.arrivals[:0]
	}
	w.run(time.Second, 1000)
	if got := w.Estimate(); got < before || w.Stats().Queue > 5*ms {
		t.Errorf("estimate %d, %d before, queue %v", got, before, w.Stats().Queue)
	}
}

// The reported time wraps every 12.4 days (24 bits of 64 ms).
// A browser that has come from another node reports some arrivals of that node's packets, at once or later.
func TestArrivalsOfAnotherNodesPackets(t *testing.T) {
	for _, after := range []time.Duration{0, time.Second} {
		w := newTestPath(1)
		w.run(after, 1000)
		before := w.Estimate()
		for range 4 {
			for range 5 {
				w.send(1000, 0)
				w.arrivals[len(w.arrivals)-1] -= time.Second
				w.now += 10 * ms
			}
			w.feedback()
		}
		w.run(time.Second, 1000)
		if got := w.Estimate(); got < before || w.Stats().Queue > 5*ms {
			t.Errorf("after %v: estimate %d, %d before, queue %v", after, got, before, w.Stats().Queue)
		}
	}
}

func TestClockWraps(t *testing.T) {
	var c clock
	first, same := c.unwrap(referenceWrap-50*ms, time.Second)
	if first != time.Second-(referenceWrap-50*ms) || same {
		t.Errorf("first message: %v, %v", first, same)
	}
	add, same := c.unwrap(30*ms, time.Second+80*ms)
	if add != first+referenceWrap || !same {
		t.Errorf("after the wrap: %v, %v", add, same)
	}
	if add, same = c.unwrap(referenceWrap-10*ms, time.Second+90*ms); add != first || !same {
		t.Errorf("delayed report from before the wrap: %v, %v", add, same)
	}
}

func TestHistoryGrows(t *testing.T) {
	var h history
	n, at := uint64(math.MaxUint16-3), time.Duration(0)
	for range 40_000 {
		at += 100 * time.Microsecond
		h.add(n, sentPacket{at: at, bytes: uint16(n % 1000)}, historyTime)
		n++
	}
	if len(h.ring) != historyMaxPackets || h.next != n || h.next-h.first != historyMaxPackets {
		t.Errorf("ring of %d with %d to %d", len(h.ring), h.first, h.next)
	}
	for i := h.first; i < h.next; i++ {
		if h.get(i).bytes != uint16(i%1000) {
			t.Fatalf("packet %d has %d bytes", i, h.get(i).bytes)
		}
	}
	if got := h.extend(uint16(n - 10)); got != n-10 {
		t.Errorf("%d extended to %d", n-10, got)
	}
	h.add(n+5, sentPacket{}, historyTime)
	if h.first != n+5 || h.next != n+6 {
		t.Error("the history does not restart after a gap")
	}
}

func TestConfig(t *testing.T) {
	if err := DefaultConfig().Validate(); err != nil {
		t.Error(err)
	}
	for _, c := range []Config{{}, {Start: 1, Floor: 2, Ceiling: 3}, {Start: 5, Floor: 2, Ceiling: 3}} {
		if c.Validate() == nil {
			t.Errorf("%+v is valid", c)
		}
	}
}

// Without packets there is no feedback, so a probe is needed before a video that exceeds the estimate can start.
func TestProbeBeforeMedia(t *testing.T) {
	e := New(DefaultConfig())
	e.Wish(2_000_000, 0)
	if p, ok := e.Probe(0); !ok || p.Rate <= e.Estimate() {
		t.Error("no probe before the first packet", p)
	}

	e = New(DefaultConfig())
	e.Sent(1, 1000, 0, 0)
	e.Wish(2_000_000, 0)
	if p, ok := e.Probe(0); ok {
		t.Error("unnecessary probe: media was sent, and its feedback is expected", p)
	}
	e.Tick(restAfter)
	if _, ok := e.Probe(restAfter); !ok {
		t.Error("no probe after a pause without feedback")
	}
}

// On a calm path, not every message causes a measurement. The first late or lost packet does.
func TestCalmPath(t *testing.T) {
	for name, disturb := range map[string]func(arrivals []time.Duration){
		"late": func(a []time.Duration) { a[len(a)-1] += 30 * ms },
		"lost": func(a []time.Duration) { a[10] = never },
	} {
		l := newLoad()
		measured := func() bool {
			before := l.e.viewAt
			l.feedback()
			return l.e.viewAt != before
		}
		l.send()
		if !measured() {
			t.Errorf("%s: no measurement although the client wants more than the estimate", name)
		}
		l.e.Wish(1_000_000, l.now)
		l.send()
		if measured() {
			t.Errorf("%s: the path is calm", name)
		}
		l.send()
		disturb(l.arrivals[:])
		l.raw = appendFeedback(l.raw[:0], uint16(l.n-49), 0, l.arrivals[:])
		l.e.viewAt = l.now // as if the path had just been measured
		if !measured() {
			t.Errorf("%s: not noticed", name)
		}
	}
}
