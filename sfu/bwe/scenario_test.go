package bwe

import (
	"fmt"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// scenario is a client whose path changes, and the expected results.
type scenario struct {
	name    string
	path    path
	play    func(*sim)
	changes []change
	expect  []expect
}

type change struct {
	at int // seconds
	to func(*sim)
}

// expect contains bounds for the figures of a period. 0 means no bound.
type expect struct {
	from, to   int
	video      float64       // average Mbit/s that arrive, at least
	maxVideo   float64       // … and at most
	queue      time.Duration // 95th percentile of the delay in the bottleneck
	audioDelay time.Duration // … of audio
	freeze     time.Duration // longest time between two displayed frames of a camera
	paused     int           // cameras at most
	estimate   [2]float64    // Mbit/s, at the end
}

// gallery adds the sources of a gallery: a large speaker and nine small videos, 2.8 Mbit/s in total.
func gallery(s *sim) {
	s.microphone()
	s.camera(2, 150_000, 500_000, 1_700_000)
	for range 9 {
		s.camera(1, 110_000)
	}
}

// threeCameras adds three large videos, 5.4 Mbit/s in total.
func threeCameras(s *sim) {
	for range 3 {
		s.camera(1, 150_000, 500_000, 1_700_000)
	}
}

func rateTo(r Bitrate) func(*sim) { return func(s *sim) { s.path.rate = r } }

const anyNumber = 99 // cameras

var scenarios = []scenario{
	{
		name: "a gallery behind 1.5 Mbit/s", path: path{rate: 1_500_000, queue: 200 * ms, rtt: 60 * ms}, play: gallery,
		expect: []expect{{from: 3, to: 30, video: 1.2, queue: 50 * ms, audioDelay: 50 * ms, freeze: 500 * ms}},
	},
	{
		name: "… with jitter and 2 % loss", path: path{rate: 1_500_000, queue: 200 * ms, rtt: 120 * ms, jitter: 15 * ms, loss: 0.02, feedbackLoss: 0.05, feedbackInterval: 100 * ms}, play: gallery,
		expect: []expect{{from: 3, to: 30, video: 1.05, queue: 60 * ms, audioDelay: 60 * ms, freeze: 600 * ms}},
	},
	{
		name: "… with a queue of 15 ms", path: path{rate: 1_500_000, queue: 15 * ms, rtt: 60 * ms}, play: gallery,
		expect: []expect{{from: 3, to: 30, video: 1.1, freeze: 500 * ms}},
	},
	{
		name: "1.5 Mbit/s, 400 kbit/s, 60 kbit/s and back", path: path{rate: 1_500_000, queue: 300 * ms, rtt: 60 * ms}, play: gallery,
		changes: []change{{10, rateTo(400_000)}, {20, rateTo(60_000)}, {35, rateTo(1_500_000)}},
		expect: []expect{
			{from: 11, to: 13, queue: 100 * ms, paused: anyNumber},
			{from: 13, to: 20, video: 0.22, audioDelay: 100 * ms, freeze: 600 * ms, paused: 7},
			{from: 23, to: 35, maxVideo: 0.001, audioDelay: 100 * ms, paused: anyNumber},
			{from: 39, to: 45, video: 1.1, freeze: 600 * ms},
		},
	},
	{
		name: "5 Mbit/s are found at the start", path: path{rtt: 100 * ms}, play: threeCameras,
		expect: []expect{{from: 2, to: 10, video: 5}},
	},
	{
		name: "only audio is wanted, then 5 Mbit/s", path: path{rtt: 100 * ms}, play: (*sim).microphone,
		changes: []change{{20, threeCameras}},
		expect:  []expect{{from: 0, to: 20, estimate: [2]float64{0.4, 0.6}}, {from: 22, to: 30, video: 5}},
	},
	{
		name: "15 % of random loss", path: path{rate: 5_000_000, queue: 200 * ms, rtt: 60 * ms}, play: gallery,
		changes: []change{{5, func(s *sim) { s.path.loss = 0.15 }}},
		expect:  []expect{{from: 10, to: 30, video: 2.5}},
	},
	{
		name: "the path becomes 120 ms longer", path: path{rate: 5_000_000, queue: 200 * ms, rtt: 40 * ms}, play: gallery,
		changes: []change{{10, func(s *sim) { s.path.rtt += 120 * ms }}},
		expect:  []expect{{from: 10, to: 30, video: 2.6}},
	},
	{
		name: "an interruption of two seconds", path: path{rate: 5_000_000, queue: 200 * ms, rtt: 60 * ms}, play: gallery,
		changes: []change{{10, func(s *sim) { s.path.loss = 1 }}, {12, func(s *sim) { s.path.loss = 0 }}},
		expect:  []expect{{from: 11, to: 12, estimate: [2]float64{0, 1.5}}, {from: 14, to: 25, video: 2.5, queue: 50 * ms}},
	},
	{
		name: "a TCP flow starts and ends", path: path{rate: 3_000_000, queue: 200 * ms, rtt: 60 * ms}, play: gallery,
		changes: []change{{10, func(s *sim) { s.bulk() }}, {50, func(s *sim) { s.tcp[0].stopped = true }}},
		expect:  []expect{{from: 15, to: 50, video: 0.9, maxVideo: 2, paused: anyNumber}, {from: 55, to: 65, video: 2, queue: 60 * ms}},
	},
	{
		name: "a TCP flow ends and leaves a deep queue", path: path{rate: 2_000_000, queue: 1500 * ms, rtt: 60 * ms}, play: gallery,
		changes: []change{{10, func(s *sim) { s.bulk() }}, {30, func(s *sim) { s.tcp[0].stopped = true }}},
		expect:  []expect{{from: 42, to: 60, video: 1.5, audioDelay: 60 * ms}},
	},
	{
		name: "a client with little processor time", path: path{rtt: 20 * ms, clientSleep: 150 * ms}, play: gallery,
		expect: []expect{{from: 4, to: 30, video: 2.6, freeze: 400 * ms}},
	},
	{
		name: "a node with little processor time", path: path{rtt: 20 * ms, nodeSleep: 100 * ms}, play: gallery,
		expect: []expect{{from: 4, to: 30, video: 2.6, freeze: 400 * ms}},
	},
	{
		name: "both have little, and the path was slow before", path: path{rate: 100_000, queue: 200 * ms, rtt: 20 * ms, clientSleep: 150 * ms, nodeSleep: 100 * ms},
		play:    func(s *sim) { s.microphone(); s.camera(1, 350_000) },
		changes: []change{{10, rateTo(0)}, {20, gallery}},
		expect:  []expect{{from: 14, to: 20, video: 0.33, freeze: 400 * ms}, {from: 24, to: 40, video: 2.9, freeze: 400 * ms}},
	},
	{
		name: "… behind 1.5 Mbit/s", path: path{rate: 1_500_000, queue: 200 * ms, rtt: 20 * ms, clientSleep: 150 * ms, nodeSleep: 100 * ms}, play: gallery,
		expect: []expect{{from: 4, to: 30, video: 1, audioDelay: 120 * ms, freeze: time.Second, paused: 2}},
	},
}

// run simulates a scenario until the end of its expectations.
func (sc *scenario) run(ctl controller, seed uint64, before func(time.Duration)) *sim {
	s := newSim(ctl, sc.path, seed)
	if before != nil {
		s.before = before
	}
	sc.play(s)
	for _, c := range sc.changes {
		s.run(time.Duration(c.at) * time.Second)
		c.to(s)
	}
	s.run(time.Duration(sc.expect[len(sc.expect)-1].to) * time.Second)
	return s
}

func TestScenarios(t *testing.T) {
	for _, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			for seed := range uint64(3) {
				s := sc.run(New(DefaultConfig()), seed, nil)
				for _, x := range sc.expect {
					f := s.figures(x.from, x.to)
					if !x.holds(f) {
						t.Errorf("seed %d, from %d s to %d s: %v\nwant %+v", seed, x.from, x.to, f, x)
					}
				}
			}
		})
	}
}

// When other traffic ends without emptying a deep queue, a trial shows that the queue consists of our packets.
func TestQueueAfterSharing(t *testing.T) {
	e := New(DefaultConfig())
	s := newSim(e, path{rate: 2_000_000, queue: 5 * time.Second, rtt: 60 * ms}, 1)
	gallery(s)
	s.run(10 * time.Second)
	e.share, e.estimate = sharing{on: true, Competition: congestion.Compete(s.now)}, 2_600_000
	s.run(30 * time.Second)
	if f := s.figures(23, 30); f.audioDelay > 60*ms || f.video < 1.5 {
		t.Error(f)
	}
}

func (x *expect) holds(f figures) bool {
	return f.video >= x.video && (x.maxVideo == 0 || f.video <= x.maxVideo) &&
		(x.queue == 0 || f.queue <= x.queue) && (x.audioDelay == 0 || f.audioDelay <= x.audioDelay) && (x.freeze == 0 || f.freeze <= x.freeze) &&
		f.paused <= x.paused && (x.estimate[1] == 0 || f.estimate >= x.estimate[0] && f.estimate <= x.estimate[1])
}

// figures are the results of a period of a simulation.
type figures struct {
	video, tcp   float64       // received Mbit/s
	queue        time.Duration // p95 of the delay in the bottleneck
	longestQueue time.Duration
	audioDelay   time.Duration // p95 of audio
	videoDelay   time.Duration // p95 of video, including the time in the node
	freeze       time.Duration
	paused       int
	estimate     float64 // Mbit/s, at the end
}

func (s *sim) figures(first, end int) figures {
	from, to := time.Duration(first)*time.Second, time.Duration(end)*time.Second
	f := figures{
		queue: quantile(s.queueDelays, from, to, 0.95), longestQueue: quantile(s.queueDelays, from, to, 1),
		audioDelay: quantile(s.audioDelays, from, to, 0.95), videoDelay: quantile(s.videoDelays, from, to, 0.95),
		estimate: float64(s.seconds[end-1].estimate) / 1e6,
	}
	for _, x := range s.seconds[first:end] {
		f.video += float64(x.video) * 8 / 1e6 / float64(end-first)
		f.tcp += float64(x.tcp) * 8 / 1e6 / float64(end-first)
		f.paused = max(f.paused, x.paused)
	}
	for _, c := range s.cameras {
		f.freeze = max(f.freeze, quantile(c.frameGaps, from, to, 1))
	}
	return f
}

func (f figures) String() string {
	return fmt.Sprintf("video %.2f Mbit/s (tcp %.2f), queue %d ms at p95 and %d at most, audio late by %d ms and video by %d at p95, longest freeze %d ms, %d paused, estimate %.2f",
		f.video, f.tcp, f.queue/ms, f.longestQueue/ms, f.audioDelay/ms, f.videoDelay/ms, f.freeze/ms, f.paused, f.estimate)
}
