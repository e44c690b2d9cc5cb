package test

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// publisherClock is a clock of a publisher's machine. At true time t it shows a value in units of rate, with an error
// of ppm.
type publisherClock struct {
	start float64
	rate  float64
	ppm   float64
}

func (c publisherClock) at(t time.Duration) float64 {
	return c.start + t.Seconds()*c.rate*(1+c.ppm/1e6)
}

// syncedStream is audio or video of a publisher, with the time that a viewer two hops away computes from its
// timestamps.
type syncedStream struct {
	*linktest.Camera
	rtp   publisherClock
	every time.Duration

	mu       sync.Mutex
	captured map[uint32]time.Duration // true time of each timestamp on its way
	remote   *rtpstream.Source
	seen     int
	stale    time.Duration // error if only the first report is used
	first    *rtpstream.SenderClock
	error    time.Duration // error of the latest packet on the publisher's wall clock, as the viewer computes it
}

// wall is the publisher's wall clock, which is wrong by hours and runs fast.
var wall = publisherClock{start: 3.9e9, rate: 1, ppm: 120}

func ntpOf(seconds float64) uint64 {
	whole := uint64(seconds)
	return whole<<32 | uint64((seconds-float64(whole))*(1<<32))
}

// place returns the publisher's wall clock for a timestamp, in seconds, computed from the sender reports of the last
// hop (RFC 3550 §6.4.1).
func place(clock *rtpstream.SenderClock, timestamp, rate uint32) float64 {
	return float64(clock.NTP)/(1<<32) + float64(int32(timestamp-clock.RTPTimestamp))/float64(rate)
}

func (l *syncedStream) WritePacket(p *rtpstream.Packet) {
	clock := p.Stream.Clock()
	l.mu.Lock()
	defer l.mu.Unlock()
	t, ok := l.captured[p.Timestamp]
	if clock == nil || !ok {
		return
	}
	delete(l.captured, p.Timestamp)
	l.seen++
	if l.first == nil {
		l.first = clock
	}
	off := func(c *rtpstream.SenderClock) time.Duration {
		return time.Duration((place(c, p.Timestamp, l.Info.ClockRate) - wall.at(t)) * float64(time.Second))
	}
	l.error, l.stale = off(clock), off(l.first)
}

// capture sends a packet with the timestamp of true time t.
func (l *syncedStream) capture(t time.Duration) {
	p := l.Packet(0)
	ts := uint32(uint64(l.rtp.at(t)))
	binary.BigEndian.PutUint32(p.Buffer()[4:], ts)
	if err := p.Parse(l.Size); err != nil {
		panic(err)
	}
	l.mu.Lock()
	l.captured[ts] = t
	l.mu.Unlock()
	l.Stream(0).Write(p)
	p.Release()
}

// Audio and video of one publisher cross two hops with 100 ms of jitter each. Their sample clocks and the wall clock
// drift. After ten minutes audio and video are as well synchronised as at the start.
func TestLipSyncOverTwoHops(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		const length = 10 * time.Minute
		h := linktest.NewHub(60 * time.Millisecond)
		rnd := rand.New(rand.NewPCG(7, 7))
		reports := rand.New(rand.NewPCG(8, 8)) // jitter has its own generator, under the mutex of the hub
		h.Jitter = func(*linktest.Conn) time.Duration { return time.Duration(rnd.IntN(100_000)) * time.Microsecond }
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		media := []*syncedStream{
			{Camera: linktest.NewCamera("TR_mic", true, 1), rtp: publisherClock{4e9, 48_000, 50}, every: 60 * time.Millisecond},
			{Camera: linktest.NewCamera("TR_cam", false, 1), rtp: publisherClock{1e9, 90_000, -50}, every: 100 * time.Millisecond},
		}
		media[0].Info.ClockRate, media[0].Size = 48_000, 120
		for _, l := range media {
			l.captured = make(map[uint32]time.Duration)
			src := l.MeshSource()
			a.offer(src.ID, l.Source)
			atB := b.Remote(linktest.Room, src, "a")
			defer atB.Close()
			b.offer(src.ID, atB.Media())
			atC := c.Remote(linktest.Room, src, "b")
			defer atC.Close()
			l.remote = atC.Media()
			l.remote.Subscribe(l).SetDemand(linktest.AllLayers(0))
		}
		time.Sleep(2 * time.Second)
		start := time.Now()
		report := [2]time.Duration{time.Second, 2500 * time.Millisecond}
		var worst time.Duration
		for at := time.Duration(0); at < length; at += 20 * time.Millisecond {
			time.Sleep(time.Until(start.Add(at)))
			for i, l := range media {
				if at%l.every == 0 {
					l.capture(at)
				}
				if at >= report[i] { // the client sends a report about every five seconds
					report[i] += 4*time.Second + time.Duration(reports.IntN(2000))*time.Millisecond
					l.Stream(0).SetClock(rtpstream.SenderClock{
						NTP: ntpOf(wall.at(at)), RTPTimestamp: uint32(uint64(l.rtp.at(at))),
					})
				}
			}
			if at > 10*time.Second && at%time.Second == 0 {
				media[0].mu.Lock()
				audio := media[0].error
				media[0].mu.Unlock()
				media[1].mu.Lock()
				worst = max(worst, (audio - media[1].error).Abs())
				media[1].mu.Unlock()
			}
		}
		time.Sleep(2 * time.Second)
		for _, l := range media { // nothing arrives any more, which the race detector cannot know
			l.mu.Lock()
			defer l.mu.Unlock()
		}
		drift := (media[0].error - media[1].error).Abs()
		t.Logf("after %v: apart by %v, at worst %v; without reports %v", length, drift, worst, (media[0].stale - media[1].stale).Abs())
		for _, l := range media {
			require.Greater(t, l.seen, int(length/l.every)*9/10)
		}
		require.LessOrEqual(t, worst, 20*time.Millisecond)
		require.Greater(t, (media[0].stale - media[1].stale).Abs(), 50*time.Millisecond, "the clocks do drift")
	})
}
