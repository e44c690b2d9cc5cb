package sender

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// All places where packets wait between the sink of a flow and the lanes, and for how long: live media waits no longer
// than 60 ms in any of them. doc_design.go of package cascade has the reasons for the exceptions.
func TestNoQueueHoldsMoreThanItMay(t *testing.T) {
	const most = 60 * ms

	// The scheduler in front of the lanes holds each class until its deadline.
	waits := func(change func(s *Sender, f *Flow, cam *linktest.Camera)) (longest time.Duration) {
		s, _, f, cam := newTestSender(t, 0) // nothing is sent
		defer s.Close()
		change(s, f, cam)
		require.False(t, s.sched.empty())
		for now := ms; ; now += ms {
			s.sched.expire(now, stats.DropExpired)
			if s.sched.empty() {
				return now - ms - ms // written at 1 ms, and dropped by now
			}
		}
	}
	feed := func(change func(p *rtpstream.Packet)) func(*Sender, *Flow, *linktest.Camera) {
		return func(s *Sender, f *Flow, cam *linktest.Camera) {
			p := cam.Packet(0)
			p.Stream = cam.Stream(0)
			change(p)
			s.Write(f, p, ms)
			p.Release()
		}
	}
	base := feed(func(*rtpstream.Packet) {})
	again := func(audio bool) func(*Sender, *Flow, *linktest.Camera) {
		return func(s *Sender, f *Flow, cam *linktest.Camera) {
			f.Audio = audio
			l := NewLane(0, &linktest.Conn{Hub: &linktest.Hub{MaxDatagram: 1243}}, ms)
			s.Attach(l, ms)
			s.feed(f, cam, 1, ms)
			l.clear()
			s.Detach(l)
			s.Retransmit([]wire.NackEntry{{Base: 1}}, ms, 20*ms)
		}
	}
	for name, x := range map[string]struct {
		queue func(*Sender, *Flow, *linktest.Camera)
		may   time.Duration
	}{
		"audio":                    {func(s *Sender, f *Flow, cam *linktest.Camera) { f.Audio = true; base(s, f, cam) }, most},
		"retransmissions of audio": {again(true), most},
		"retransmissions of video": {again(false), most},
		"base layers":              {base, most},
		"other layers":             {feed(func(p *rtpstream.Packet) { p.Temporal = 1 }), most},
		"base layers while a queue of ours empties": {func(s *Sender, f *Flow, cam *linktest.Camera) {
			base(s, f, cam)
			s.sched.shedding = true
		}, most + shedPatience},
		"what is kept since a keyframe, of a flow that begins": {feed(func(p *rtpstream.Packet) { p.Past = true }), replayDelay},
	} {
		require.Equal(t, x.may, waits(x.queue), name)
	}

	// The other places have a short limit in time …
	for name, may := range map[string]time.Duration{
		"a copy of a packet":                            fec.MaxCopies * audioCopyGap,
		"a second copy of a retransmission":             maxCopyGap,
		"gathered for a direct lane":                    MaxGatherTime,
		"the pacer's debt, which audio stands in":       rate.PaceDebt,
		"a lane that blocks, until others take it over": laneStalled + 20*ms, // how often the link looks
	} {
		require.LessOrEqual(t, may, most, name)
	}
	// … or, on lanes with a congestion window, in packets: 60 ms at this rate.
	rate := func(packets int) float64 { return float64(packets) * 1250 * 8 / most.Seconds() }
	require.LessOrEqual(t, rate(laneQueue+connQueue), 2e6)
	require.LessOrEqual(t, rate(manyLanesQueue+connQueue), 1.2e6)
}
