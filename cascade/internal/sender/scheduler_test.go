package sender

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const ms = time.Millisecond

// testConfig is the default of package cascade.
var testConfig = Config{QueueBytes: 1 << 20, QueueDelay: 60 * ms, AudioQueueDelay: 60 * ms, SuspectAfter: 300 * ms}

// bench is a scheduler with packets for it.
type bench struct {
	scheduler
	cam   *linktest.Camera
	stats stats.Counters
}

func newBench(maxBytes int) *bench {
	b := &bench{cam: linktest.NewCamera("TR_1", false, 4)}
	b.scheduler = newScheduler(maxBytes, &b.stats)
	return b
}

// put queues a packet and returns its RTP sequence number. Packets with the same timestamp form a frame.
func (b *bench) put(f *Flow, c wire.Class, ts uint32, now time.Duration, change ...func(*item)) uint16 {
	p := b.cam.Packet(0)
	p.Timestamp = ts
	p.Stream = b.cam.Stream(0)
	it := item{pkt: p, flow: f, class: c, queued: now, deadline: now + 60*ms}
	for _, change := range change {
		change(&it)
	}
	seq := p.SequenceNumber
	b.push(it)
	return seq
}

func (b *bench) drain(now time.Duration) (seqs []uint16) {
	for {
		it, ok := b.pop(now, 0, wire.NumClasses-1)
		if !ok {
			return seqs
		}
		seqs = append(seqs, it.pkt.SequenceNumber)
		it.pkt.Release()
	}
}

func TestSchedulerOrdersClasses(t *testing.T) {
	b, f := newBench(1<<20), new(Flow)
	rest := b.put(f, wire.ClassRest, 1, 0)
	base := b.put(f, wire.ClassBase, 2, 0)
	rtx := b.put(f, wire.ClassRest, 3, 0, func(it *item) { it.retransmission = true })
	audio := b.put(f, wire.ClassAudio, 4, 0)
	audio2 := b.put(f, wire.ClassAudio, 5, 0)
	require.Equal(t, []uint16{audio, audio2, rtx, base, rest}, b.drain(0))
	require.Zero(t, b.bytes)
	require.True(t, b.empty())
}

func TestSchedulerDropsLateVideoToTheEndOfItsFrame(t *testing.T) {
	b, f := newBench(1<<20), new(Flow)
	b.put(f, wire.ClassBase, 1, 0)
	b.put(f, wire.ClassBase, 1, 30*ms) // of the same frame, not late itself
	next := b.put(f, wire.ClassBase, 2, 30*ms)
	require.Equal(t, []uint16{next}, b.drain(70*ms))
	b.put(f, wire.ClassBase, 1, 70*ms) // the last packet of the frame follows after the drop
	require.Empty(t, b.drain(70*ms))
	require.EqualValues(t, 1, b.stats.Drops[stats.DropExpired].Load())
	require.EqualValues(t, 2, b.stats.Drops[stats.DropFrameRest].Load())
}

func TestSchedulerDropsOneAudioPacketAlone(t *testing.T) {
	b, f := newBench(1<<20), new(Flow)
	b.put(f, wire.ClassAudio, 1, 0)
	keep := b.put(f, wire.ClassAudio, 1, 30*ms)
	require.Equal(t, []uint16{keep}, b.drain(70*ms))
}

func TestSchedulerEvictsTheLeastUrgentFirst(t *testing.T) {
	b, f := newBench(3000), new(Flow) // room for three packets
	b.put(f, wire.ClassRest, 1, 0)
	base := b.put(f, wire.ClassBase, 2, 0)
	base2 := b.put(f, wire.ClassBase, 3, 0)
	audio := b.put(f, wire.ClassAudio, 4, 0) // replaces the others
	b.put(f, wire.ClassRest, 5, 0)           // no less urgent packet: it is dropped itself
	require.Equal(t, []uint16{audio, base, base2}, b.drain(0))
	require.EqualValues(t, 2, b.stats.Drops[stats.DropQueueFull].Load())
	require.Zero(t, b.bytes)
}

func TestSchedulerIsBoundedByPackets(t *testing.T) {
	b, f := newBench(1<<30), new(Flow)
	for i := range uint32(queueSlots + 10) {
		b.put(f, wire.ClassAudio, i, 0)
	}
	require.Len(t, b.drain(0), queueSlots)
	require.EqualValues(t, 10, b.stats.Drops[stats.DropQueueFull].Load())
}

func TestSchedulerForgetsEndedFlows(t *testing.T) {
	b, f := newBench(1<<20), new(Flow)
	b.put(f, wire.ClassBase, 1, 0)
	f.closed = true
	other := new(Flow)
	keep := b.put(other, wire.ClassBase, 1, 0)
	require.Equal(t, []uint16{keep}, b.drain(0))
	b.put(other, wire.ClassBase, 7, 0)
	b.clear()
	require.Zero(t, b.bytes)
}

func TestKeyframePacketsAreBaseClass(t *testing.T) {
	var e encodingState
	classify := func(timestamp uint32, info rtpstream.FrameInfo) wire.Class {
		return e.classify(&rtpstream.Packet{Header: rtpstream.Header{Timestamp: timestamp}, FrameInfo: info})
	}
	require.Equal(t, wire.ClassBase, classify(9, rtpstream.FrameInfo{Keyframe: true, Spatial: 1}))
	require.Equal(t, wire.ClassBase, classify(9, rtpstream.FrameInfo{Spatial: 1}), "the rest of the keyframe")
	require.Equal(t, wire.ClassRest, classify(10, rtpstream.FrameInfo{Temporal: 1}))
	require.Equal(t, wire.ClassBase, classify(11, rtpstream.FrameInfo{}))
}

// newTestSender returns a Sender with n lanes that nobody empties.
func newTestSender(t testing.TB, n int) (*Sender, []*Lane, *Flow, *linktest.Camera) {
	t.Helper()
	s := New(testConfig, new(stats.Counters), nil)
	var lanes []*Lane
	for i := range n {
		l := NewLane(i, &linktest.Conn{Hub: &linktest.Hub{MaxDatagram: 1243}}, ms)
		s.Attach(l, ms)
		lanes = append(lanes, l)
	}
	f := &Flow{ID: 1}
	s.SetLayers(f, linktest.AllLayers(0), false)
	return s, lanes, f, linktest.NewCamera("TR_1", false, 1)
}

func (s *Sender) feed(f *Flow, cam *linktest.Camera, n int, now time.Duration) {
	for range n {
		p := cam.Packet(0)
		p.Stream = cam.Stream(0)
		s.Write(f, p, now)
		p.Release()
	}
}

// pictureOf sends a picture of three spatial layers, with a packet each, and returns how many were accepted.
func (s *Sender) pictureOf(f *Flow, cam *linktest.Camera, ts uint32, tid uint8, key bool, now time.Duration) (taken int) {
	before := s.waits()
	for spatial := range uint8(3) {
		p := cam.Packet(0)
		p.Stream, p.Timestamp, p.ExtTimestamp = cam.Stream(0), ts, uint64(ts)
		p.Spatial, p.Temporal, p.Keyframe = spatial, tid, key && spatial == 0
		s.Write(f, p, now)
		p.Release()
	}
	return s.waits() - before
}

func (s *Sender) waits() (n int) {
	for c := range s.sched.queues {
		n += s.sched.queues[c].Len()
	}
	return n
}

// If a packet of an upper spatial layer is dropped, the layers from there on stop until a keyframe, which is requested.
func TestDroppedSpatialLayerWaitsForAKeyframe(t *testing.T) {
	late := func(tid uint8) (*Sender, *Flow, *linktest.Camera) {
		s, _, f, cam := newTestSender(t, 0) // nothing is sent
		f.encodings[0].gate.Open(rtpstream.AllLayers)
		require.Equal(t, 3, s.pictureOf(f, cam, 1000, tid, false, ms))
		it := s.sched.take(wire.ClassBase + wire.Class(min(tid, 1))) // it has been sent
		it.pkt.Release()
		s.Tick(70 * ms)
		require.Zero(t, s.waits())
		return s, f, cam
	}
	s, f, cam := late(0)
	require.False(t, f.Keyframes[0].Broken.Load())
	require.Equal(t, 1, s.pictureOf(f, cam, 2000, 0, false, 70*ms), "the base goes on")
	require.True(t, f.Keyframes[0].Awaited.Load(), "a keyframe is asked for")
	require.Equal(t, 3, s.pictureOf(f, cam, 3000, 0, true, 71*ms))
	require.Equal(t, 3, s.pictureOf(f, cam, 4000, 0, false, 72*ms))
	s.Close()

	s, f, cam = late(1)
	require.Equal(t, 3, s.pictureOf(f, cam, 2000, 0, false, 70*ms), "nothing of the base builds on an upper temporal layer")
	require.False(t, f.Keyframes[0].Broken.Load())
	s.Close()

	s, _, f, cam = newTestSender(t, 0)
	f.encodings[0].gate.Open(rtpstream.AllLayers)
	s.pictureOf(f, cam, 1000, 0, false, ms)
	it := s.sched.take(wire.ClassBase)
	it.pkt.Release()
	require.Equal(t, 3, s.pictureOf(f, cam, 2000, 0, true, 50*ms))
	s.Tick(70 * ms)
	require.Equal(t, 3, s.waits())
	require.Equal(t, 3, s.pictureOf(f, cam, 3000, 0, false, 70*ms), "the keyframe came already")
	s.Close()
}

func TestSenderSpreadsOverLanesAndHoldsTheRest(t *testing.T) {
	s, lanes, f, cam := newTestSender(t, 2)
	s.feed(f, cam, 30, ms)
	require.Equal(t, laneQueue, lanes[0].queue.Len())
	require.Equal(t, laneQueue, lanes[1].queue.Len())
	require.Equal(t, 30-2*laneQueue, s.sched.queues[wire.ClassBase].Len())
	b, ok := s.Fill(lanes[0], nil, ms)
	require.True(t, ok)
	require.LessOrEqual(t, len(b), 1243)
	require.Equal(t, laneQueue, lanes[0].queue.Len(), "a packet that left makes room for the next")
	s.Close()
	require.True(t, s.sched.empty())
}

func TestSenderAvoidsStalledAndSilentLanes(t *testing.T) {
	s, lanes, f, cam := newTestSender(t, 3)
	s.feed(f, cam, 6, ms)
	lanes[0].blockedSince.Store(int64(ms))
	require.Equal(t, 2, lanes[0].queue.Len())
	s.Tick(50 * ms)
	require.Zero(t, lanes[0].queue.Len(), "what waits on a stalled lane moves on")
	lanes[1].Heard.Store(int64(time.Second))
	lanes[2].Heard.Store(int64(100 * ms))
	lanes[2].Probed.Store(int64(101 * ms)) // silent for 900 ms
	before := lanes[1].queue.Len()
	s.feed(f, cam, 3, time.Second)
	require.Equal(t, before+3, lanes[1].queue.Len())
	s.Close()
}

func TestSenderRetransmitsWithinBudgetOnAnotherLane(t *testing.T) {
	s, lanes, f, cam := newTestSender(t, 2)
	s.feed(f, cam, 1, ms)
	from := lanes[0]
	if from.queue.Len() == 0 {
		from = lanes[1]
	}
	first, _ := s.Fill(from, nil, ms)
	s.Retransmit([]wire.NackEntry{{Base: 1}}, 50*ms, 20*ms)
	other := lanes[1-from.Index]
	require.Equal(t, 1, other.queue.Len())
	again, _ := s.Fill(other, nil, 50*ms)
	require.Equal(t, byte(1), again[0]&1, "the retransmission flag")
	again[0] &^= 1
	require.Equal(t, first, again, "the same link sequence number and packet")
	s.Retransmit([]wire.NackEntry{{Base: 1}}, 55*ms, 20*ms)
	require.EqualValues(t, 1, s.stats.Retransmissions.Load(), "not twice within half a round trip")
	s.Retransmit([]wire.NackEntry{{Base: 77}, {Base: 0, Bits: 1<<32 - 1}}, 60*ms, 20*ms) // never sent
	for i := range 100 {
		s.Retransmit([]wire.NackEntry{{Base: 1}}, time.Duration(70+20*i)*ms, 20*ms)
	}
	require.LessOrEqual(t, s.stats.Retransmissions.Load(), uint64(1+fec.StartSavings/1000))
	require.NotZero(t, s.stats.Drops[stats.DropBudget].Load())
	s.Close()
}

// Audio that was lost in a full queue is sent again even if video has used up the budget.
func TestAudioMayOweTheBudget(t *testing.T) {
	for _, audio := range []bool{true, false} {
		s, _, f, _ := newTestSender(t, 2)
		f.Audio = audio
		s.feed(f, linktest.NewCamera("TR_1", audio, 1), 1, ms)
		s.mu.Lock()
		s.cache.budget.Bytes = 0
		s.mu.Unlock()
		s.Retransmit([]wire.NackEntry{{Base: 1}}, 50*ms, 20*ms)
		require.Equal(t, audio, s.stats.Retransmissions.Load() == 1)
		s.Close()
	}
}

// Frames of every size, with parity among them, can be parsed from shared datagrams.
func TestSharedDatagramsParse(t *testing.T) {
	s, lanes, f, cam := newTestSender(t, 1)
	s.AdaptRepair(150*ms, 0.05, 4, wire.Features, ms)
	now, frames := ms, 0
	for size := 20; size < 1400; size++ {
		cam.Size = size%620 + 20
		now += ms
		s.feed(f, cam, 3, now)
		s.Tick(now)
		for {
			b, ok := s.Fill(lanes[0], nil, now)
			if !ok {
				break
			}
			require.LessOrEqual(t, len(b), 1243)
			for len(b) > 0 {
				fr, rest, err := wire.Next(b)
				require.NoError(t, err)
				if fr.Parity() {
					_, _, err = wire.ParseParity(fr)
				} else {
					var h wire.Header
					var rtp []byte
					rtp, err = wire.ParseMedia(fr, &h)
					requireSize(t, cam.Size, len(rtp), &h)
				}
				require.NoError(t, err)
				frames++
				b = rest
			}
		}
	}
	require.Greater(t, frames, 3*1300)
	s.Close()
}

// requireSize checks the size of a packet. Packets grow by a byte at a time up to 639; a copy may have the size of an
// earlier one.
func requireSize(t *testing.T, now, size int, h *wire.Header) {
	t.Helper()
	if h.Retransmission {
		require.Less(t, (now-size+620)%620, 60)
		return
	}
	require.Equal(t, now, size)
}
