package bwe

import (
	"testing"
	"time"
)

// testLoad feeds an estimator with 50 packets and their feedback at a time, at 5 Mbit/s.
type testLoad struct {
	e        *Estimator
	n        uint64
	now      time.Duration
	arrivals [50]time.Duration
	raw      []byte
}

func newLoad() *testLoad {
	l := &testLoad{e: New(DefaultConfig())}
	l.e.Wish(20_000_000, 0)
	for range 200 {
		l.send()
		l.feedback()
	}
	return l
}

func (l *testLoad) send() {
	for i := range l.arrivals {
		l.now += 2 * ms
		l.n++
		l.e.Sent(l.n, 1200, l.now, 0)
		l.arrivals[i] = l.now + 20*ms
	}
	l.raw = appendFeedback(l.raw[:0], uint16(l.n-49), 0, l.arrivals[:])
}

func (l *testLoad) feedback() {
	if err := l.e.Feedback(l.raw, l.now+40*ms); err != nil {
		panic(err)
	}
}

func TestAllocs(t *testing.T) {
	l := newLoad()
	claims, out := []Claim{{Steps: steps(100, 500, 1700)}, {Steps: steps(100)}, {Steps: steps(50), Audio: true}}, make([]int, 3)
	l.send()
	if n := testing.AllocsPerRun(1000, func() {
		l.now += 2 * ms
		l.n++
		l.e.Sent(l.n, 1200, l.now, 0)
		l.e.Tick(l.now)
		l.feedback()
		l.e.Pace(l.now)
		l.e.Probe(l.now)
		l.e.Wish(Divide(l.e.Estimate(), 0, claims, out).Wish, l.now)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkSent(b *testing.B) {
	l := newLoad()
	b.ReportAllocs()
	for b.Loop() {
		l.now += 2 * ms
		l.n++
		l.e.Sent(l.n, 1200, l.now, 0)
	}
}

// BenchmarkFeedback handles messages about 50 packets, while the client wants more than the estimate, and while it has everything.
func BenchmarkFeedback(b *testing.B) {
	for name, wish := range map[string]Bitrate{"wants more": 20_000_000, "calm": 2_000_000} {
		b.Run(name, func(b *testing.B) {
			l := newLoad()
			l.e.Wish(wish, l.now)
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				l.send()
				b.StartTimer()
				l.feedback()
			}
		})
	}
}

func BenchmarkDivide(b *testing.B) {
	claims := []Claim{{Steps: steps(150, 500, 1700), Priority: 2}}
	for range 9 {
		claims = append(claims, Claim{Steps: steps(100), Priority: 1})
	}
	out := make([]int, len(claims))
	b.ReportAllocs()
	for b.Loop() {
		Divide(1_300_000, 0, claims, out)
	}
}
