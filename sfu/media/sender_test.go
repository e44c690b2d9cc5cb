package media

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

type fakeFeedback struct {
	keyframes, changes int
	why                rtpstream.KeyframeReason
}

func (f *fakeFeedback) RequestKeyframe(_ uint8, why rtpstream.KeyframeReason) {
	f.keyframes++
	f.why = why
}
func (f *fakeFeedback) DemandChanged() { f.changes++ }

// bench is a sender without peer connections.
type bench struct {
	t        testing.TB
	g        *Downlink
	media    *rtpstream.Source
	feedback *fakeFeedback
	s        *Sender
	w        *fakeClient
	buf      *scratch
	pool     rtpstream.Pool
	seq      uint16
	now      time.Duration // of what is written
	past     bool          // so is what is written
	payload  []byte
}

func newBench(t testing.TB, kind mesh.MediaKind, encodings int, b Binding) *bench {
	info := rtpstream.SourceInfo{ID: "TR_V", MIMEType: "video/VP8", ClockRate: 90000, Encodings: encodings}
	if kind == mesh.Audio {
		info = rtpstream.SourceInfo{ID: "TR_A", Audio: true, MIMEType: "audio/opus", ClockRate: 48000, Encodings: 1}
	}
	return benchOf(t, info, b)
}

func benchOf(t testing.TB, info rtpstream.SourceInfo, b Binding) *bench {
	kind := mesh.Video
	if info.Audio {
		kind = mesh.Audio
	}
	f := idleForwarder()
	f.cfg.EgressPackets = 64
	x := &bench{t: t, g: f.NewDownlink(func() {}), feedback: &fakeFeedback{}, w: newFakeClient(t), buf: &scratch{out: newOutBatch(f.metrics, 0)}}
	x.media = rtpstream.NewSource(info, x.feedback)
	x.s = x.g.NewSender(SenderConfig{
		CNAME: "PA_x", Media: x.media, Wanted: layers.Wanted{Quality: 2},
		Source: mesh.Source{ID: mesh.SourceID(info.ID), Kind: kind, MIMEType: info.MIMEType, Width: 1280, Height: 720},
	})
	x.s.bound.Store(&b)
	if b.SSRC != 0 {
		require.True(t, x.s.UseWriter(srtpTo(x.w, &x.g.bandwidth)))
	}
	x.s.Activate(1)
	x.s.announce.sent = announcements // see TestStreamWithoutMediaIsAnnounced
	return x
}

// sent returns the RTP that the client has received.
func (x *bench) sent() []written {
	x.buf.out.flush()
	return x.w.list
}

// reports returns the RTCP that the client has received.
func (x *bench) reports() [][]rtcp.Packet {
	x.buf.out.flush()
	return x.w.reports
}

// write writes one VP8 frame in one packet to the source.
func (x *bench) write(encoding uint8, keyframe bool, extra ...byte) {
	x.seq++
	d := rtpstream.VP8Descriptor{Start: true, HasPictureID: true, LongPictureID: true, PictureID: x.seq}
	first := byte(1)
	if keyframe {
		first = 0
	}
	x.payload = append(append(d.Append(x.payload[:0]), first), extra...)
	x.put(encoding, x.payload)
}

// put writes one packet to the source.
func (x *bench) put(encoding uint8, payload []byte) {
	x.putAt(encoding, uint32(x.seq)*3000, false, payload)
}

func (x *bench) putAt(encoding uint8, ts uint32, marker bool, payload []byte) {
	p := x.pool.Get()
	raw := p.Buffer()[:12]
	clear(raw)
	raw[0], raw[1] = 0x80, 96
	if marker {
		raw[1] |= 0x80
	}
	binary.BigEndian.PutUint16(raw[2:], x.seq)
	binary.BigEndian.PutUint32(raw[4:], ts)
	raw = append(raw, payload...)
	if err := p.Parse(len(raw)); err != nil {
		x.t.Fatal(err)
	}
	p.Arrival, p.Past = x.now, x.past
	x.media.Stream(encoding).Describe(p)
	x.media.Stream(encoding).Write(p)
	p.Release()
}

// drain serves the queue like a worker.
func (x *bench) drain(now time.Duration) {
	for it, ok := x.g.queue.Pop(); ok; it, ok = x.g.queue.Pop() {
		if !it.sender.backlog.pushBehind(it.packet) {
			it.sender.forward(it.packet, now, x.buf)
		}
		it.packet.Release()
	}
}

func TestSenderSwitchesAtKeyframes(t *testing.T) {
	x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
	require.EqualValues(t, 0b101, x.media.Demand().Encodings, "and what it may begin with")
	require.Equal(t, 1, x.feedback.keyframes, "asked at once")
	x.s.tick(time.Millisecond, x.buf)
	require.Equal(t, 1, x.feedback.keyframes)
	require.True(t, x.s.tick(keyframeRetry+1, x.buf), "waits")
	require.Equal(t, 2, x.feedback.keyframes, "asked again")
	x.write(2, false)
	x.write(2, true)
	x.drain(keyframeRetry + 2)
	require.Len(t, x.sent(), 1)
	require.False(t, x.s.tick(keyframeRetry+2, x.buf))

	x.s.Want(layers.Wanted{Quality: 0}, time.Second)
	require.EqualValues(t, 0b101, x.media.Demand().Encodings, "the current one until the switch")
	x.write(2, false)
	x.write(0, true)
	x.write(2, false)
	x.drain(time.Second)
	require.Len(t, x.sent(), 3)
	require.EqualValues(t, 0b001, x.media.Demand().Encodings)
	for i := 1; i < 3; i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
		require.EqualValues(t, 7, x.sent()[i].header.SSRC)
	}
	x.s.Want(layers.Wanted{Disabled: true}, time.Second)
	require.Zero(t, x.media.Demand().Encodings)
	x.s.Close()
	x.s.Close()
	require.Zero(t, x.media.Subscribers())
	require.False(t, x.s.tick(2*time.Second, x.buf))
}

func TestSenderAnswersWithRTX(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	x.write(0, true, 5)
	x.write(0, false, 6)
	x.drain(1)
	original := x.sent()[1]
	before := x.feedback.keyframes
	feedRTCP(t, x.s, nackOf(original.header.SequenceNumber), &rtcp.PictureLossIndication{MediaSSRC: 7})
	require.Equal(t, before, x.feedback.keyframes, "the lost picture comes from what is kept")
	require.Len(t, x.sent(), 3)
	again := x.sent()[2]
	require.EqualValues(t, 8, again.header.SSRC)
	require.EqualValues(t, 97, again.header.PayloadType)
	require.Equal(t, original.header.Timestamp, again.header.Timestamp)
	require.Equal(t, original.header.SequenceNumber, binary.BigEndian.Uint16(again.payload), "RFC 4588 §4")
	require.Equal(t, original.payload, again.payload[2:])
}

// A client that joins or lost its picture gets a replay. The publisher gets a request only if that is not enough.
func TestSenderStartsWithAReplay(t *testing.T) {
	const s = time.Second
	x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
	// Another client subscribes to the small encoding.
	x.media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(1))
	asked := x.feedback.keyframes
	x.write(0, false)
	x.write(0, true, 1)
	for range 9 {
		x.write(0, false, 1)
	}
	x.drain(s)
	require.Len(t, x.sent(), 10, "the wanted encoding has nothing: a smaller one bridges the wait")
	x.s.tick(s, x.buf)
	require.Len(t, x.sent(), 10)
	require.EqualValues(t, 0b101, x.media.Demand().Encodings)
	x.write(0, false)
	x.drain(s)
	require.Len(t, x.sent(), 11)
	x.write(2, true, 2)
	x.drain(s)
	require.Len(t, x.sent(), 12, "until its keyframe comes")
	require.EqualValues(t, 0b101, x.media.Demand().Encodings, "the other one's")
	for i := 1; i < len(x.sent()); i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
		require.Positive(t, int32(x.sent()[i].header.Timestamp-x.sent()[i-1].header.Timestamp))
	}
	require.LessOrEqual(t, x.feedback.keyframes, asked+1)

	asked = x.feedback.keyframes
	x.now = 5 * s
	x.write(2, false)
	x.drain(5 * s)
	for range 5 {
		x.s.recoverPicture(5 * s)
		x.s.tick(5*s, x.buf)
	}
	require.Len(t, x.sent(), 15, "the keyframe and one more, once")
	x.s.recoverPicture(5*s + maxReplayFlight - 1)
	require.Equal(t, asked, x.feedback.keyframes)
	x.now = 6 * s
	x.write(2, false)
	x.drain(6 * s)
	x.s.recoverPicture(6 * s)
	x.s.tick(6*s, x.buf)
	require.Len(t, x.sent(), 19, "it may have been lost as well: once more")
	require.Equal(t, asked, x.feedback.keyframes)
	x.s.recoverPicture(6*s + maxReplayFlight)
	require.Equal(t, asked+1, x.feedback.keyframes, "it did not help")
	require.Equal(t, rtpstream.KeyframeForRepair, x.feedback.why)
	x.s.recoverPicture(6*s + 2*maxReplayFlight)
	require.Equal(t, asked+2, x.feedback.keyframes)
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why, "one who is never content waits like one who begins")

	// The small encoding is cached: no request, no wait.
	x.now = 7 * s
	x.write(0, true)
	x.write(0, false)
	x.drain(7 * s)
	n := len(x.sent())
	x.s.Want(layers.Wanted{Quality: 0}, 7*s)
	x.s.tick(7*s, x.buf)
	require.Len(t, x.sent(), n+2)
	require.Equal(t, asked+2, x.feedback.keyframes)
	require.EqualValues(t, 0b001, x.media.Demand().Encodings)
}

// Packets in the pacer do not overtake a replay: the client would send NACKs for everything in between.
func TestReplayGoesBeforeNewPackets(t *testing.T) {
	const packets = backlogFirst + 10
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(1))
	x.now = time.Second
	for i := range packets {
		x.write(0, i == 0)
	}
	g := x.g
	for it, ok := g.queue.Pop(); ok; it, ok = g.queue.Pop() {
		if old, evicted := g.pacer.hold(it, 1); evicted { // the newest stays
			old.packet.Release()
		}
	}
	require.True(t, g.pacer.hasQueued())
	x.s.tick(time.Second, x.buf)
	require.Len(t, x.sent(), backlogFirst)
	for g.hasDelayed() {
		g.sendDelayed(time.Second, x.buf)
	}
	require.Len(t, x.sent(), packets)
	for i := 1; i < packets; i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
	}
}

// A switch to a larger picture waits for replays of other sources, and the current picture continues meanwhile.
func TestLargerPicturesWaitForReplaysOfOthers(t *testing.T) {
	x := newBench(t, mesh.Video, 2, Binding{SSRC: 7, PayloadType: 96})
	x.media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(0b11))
	g := x.g
	x.s.Want(layers.Wanted{Quality: 0}, 1)
	x.write(0, true)
	x.write(1, true)
	x.drain(1)
	require.Equal(t, 0, x.s.rewriter.Current())
	asked := x.feedback.keyframes

	g.bandwidth.pace.Store(10_000_000)
	g.backlogBytes.Store(10_000) // of another sender
	x.s.Want(layers.Wanted{Quality: 1}, 1)
	x.s.tick(1, x.buf)
	x.write(1, false)
	x.write(0, false)
	x.drain(1)
	require.Equal(t, 0, x.s.rewriter.Current())
	require.Len(t, x.sent(), 2, "the smaller one goes on")
	require.Equal(t, asked, x.feedback.keyframes, "what is kept will do")

	g.backlogBytes.Store(0)
	x.s.tick(1, x.buf)
	require.Equal(t, 1, x.s.rewriter.Current())
	require.Len(t, x.sent(), 4)
	require.Equal(t, asked, x.feedback.keyframes)

	g.backlogBytes.Store(replayBytes)
	require.Less(t, g.replayRoom(replayOnRepair), replayBytes, "though the way carries as much in that time")
	g.bandwidth.pace.Store(0)
	require.Equal(t, replayBytes, g.replayRoom(replayOnRepair))
}

// Many subscribers that join over lossy paths do not cause many keyframes. One that cannot decode its replay waits for
// the next shared keyframe, with a smaller picture if there is one.
func TestNewSubscribersShareKeyframes(t *testing.T) {
	const s = time.Second
	x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
	x.media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(0b101))
	x.now = s
	x.write(2, true)
	x.drain(s)
	x.s.tick(s, x.buf)
	require.Equal(t, 2, x.s.rewriter.Current())
	for range 300 { // more than is kept
		x.write(2, false)
		x.drain(s)
	}
	x.write(0, true)
	x.write(0, false)
	x.drain(s)
	require.False(t, x.media.Stream(2).CanReplay(s, replayBytes))
	x.s.recoverPicture(2 * s)
	x.s.tick(2*s, x.buf)
	require.Equal(t, 0, x.s.rewriter.Current(), "a smaller picture at once")
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why)
	x.s.recoverPicture(2*s + maxReplayFlight)
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why)
	x.s.recoverPicture(3 * s)
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why)
}

// A higher temporal layer starts with a frame that depends only on the base layer, without a gap before it.
func TestSenderRaisesTemporalLayersAtSyncFrames(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	write := func(tid uint8, sync, key bool) {
		x.seq++
		d := rtpstream.VP8Descriptor{
			Start: true, HasPictureID: true, LongPictureID: true, PictureID: x.seq, HasTID: true, TID: tid, LayerSync: sync,
		}
		first := byte(1)
		if key {
			first = 0
		}
		x.put(0, append(d.Append(nil), first))
		x.drain(1)
	}
	sent := func(steps ...bool) {
		t.Helper()
		before := len(x.sent())
		want := 0
		for i, tid := range []uint8{0, 2, 1, 2} {
			write(tid, false, false)
			if steps[i] {
				want++
			}
		}
		require.Len(t, x.sent(), before+want)
	}
	write(0, false, true)
	sent(true, true, true, true)
	x.s.Want(layers.Wanted{Quality: 0, FPS: 15}, 1)
	require.EqualValues(t, 1, x.media.Demand().Layers[0].Temporal)
	sent(true, false, true, false)
	x.s.Want(layers.Wanted{Quality: 0, FPS: 5}, 1)
	sent(true, false, false, false)
	x.s.Want(layers.Wanted{Quality: 0}, 1)
	sent(true, false, false, false)
	write(1, true, false)
	sent(true, false, true, false)
	write(2, true, false)
	sent(true, true, true, true)
	x.s.Want(layers.Wanted{Quality: 0, FPS: 5}, 1)
	x.s.Want(layers.Wanted{Quality: 0}, 1)
	write(0, false, true)
	sent(true, true, true, true)
	for i := 1; i < len(x.sent()); i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
	}
}

// Cached packets of another node fill gaps in the current picture, but do not start one.
func TestSenderAndReplaysOfAnotherNode(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	past := func(key bool) {
		x.past = true
		x.write(0, key)
		x.past = false
		x.drain(1)
	}
	past(true)
	past(false)
	require.Empty(t, x.sent(), "it would look like a delay")
	x.write(0, false)
	x.drain(1)
	require.Len(t, x.sent(), 3, "from the past to the present")
	past(false) // after an outage
	past(false)
	x.write(0, false)
	x.drain(1)
	require.Len(t, x.sent(), 6)
	for i := 1; i < len(x.sent()); i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
	}
}

type nopSubscriber struct{}

func (nopSubscriber) WritePacket(*rtpstream.Packet) {}

// A replay leaves in portions, with new packets behind it.
func TestSenderPacesReplays(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.s.Want(layers.Wanted{Disabled: true}, 1)
	x.write(0, true, 1)
	const past = 120
	for range past - 1 {
		x.write(0, false, 1)
	}
	x.drain(1)
	require.Empty(t, x.sent())
	x.s.Want(layers.Wanted{Quality: 2}, 1)
	g := x.g
	x.s.tick(1, x.buf)
	require.Len(t, x.sent(), backlogFirst)
	require.Equal(t, []*Sender{x.s}, g.backlogged)
	steps := 0
	for ; len(g.backlogged) > 0; steps++ {
		before := len(x.sent())
		for range 3 {
			x.write(0, false, 1)
		}
		x.drain(1)
		require.Len(t, x.sent(), before, "behind the past")
		g.sendDelayed(1, x.buf)
		require.LessOrEqual(t, len(x.sent()), before+backlogStep+3)
	}
	require.Equal(t, (past-backlogFirst+backlogStep-1)/backlogStep, steps)
	require.Len(t, x.sent(), past+3*steps)
	x.write(0, false, 1)
	x.drain(1)
	require.Len(t, x.sent(), past+3*steps+1, "at once")
	for i := 1; i < len(x.sent()); i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
		require.Positive(t, int32(x.sent()[i].header.Timestamp-x.sent()[i-1].header.Timestamp))
	}

	// A client that has left gets nothing more, and all packets are released.
	x.now = 10 * time.Second
	x.write(0, false, 1)
	x.drain(x.now)
	x.s.recoverPicture(x.now)
	x.s.tick(x.now, x.buf)
	require.NotEmpty(t, g.backlogged)
	n := len(x.sent())
	x.s.Close()
	for range 100 {
		g.sendDelayed(1, x.buf)
	}
	require.Empty(t, g.backlogged)
	require.Empty(t, x.s.backlog.packets)
	require.Len(t, x.sent(), n)
}

// A sender report maps a time on the publisher's clock to the outgoing timestamp (RFC 3550 §6.4.1).
func TestSenderReports(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.write(0, true)
	x.drain(1)
	x.s.tick(2, x.buf)
	require.Empty(t, x.reports(), "the publisher's clock is not known")
	x.media.Stream(0).SetClock(rtpstream.SenderClock{NTP: 50 << 32, RTPTimestamp: 3000})
	x.s.tick(3, x.buf)
	require.Len(t, x.reports(), 1)
	sr := x.reports()[0][0].(*rtcp.SenderReport)
	require.EqualValues(t, 50<<32, sr.NTPTime)
	require.Equal(t, x.sent()[0].header.Timestamp, sr.RTPTime)
	require.EqualValues(t, 1, sr.PacketCount)
	require.Equal(t, "PA_x", x.reports()[0][1].(*rtcp.SourceDescription).Chunks[0].Items[0].Text)
	for range 15 { // 15 · 3000 / 90000 = half a second
		x.write(0, false)
		x.drain(4)
	}
	x.s.tick(4, x.buf)
	require.Len(t, x.reports(), 1, "not before a second has passed")
	x.s.tick(2*time.Second, x.buf)
	require.Len(t, x.reports(), 2)
	sr = x.reports()[1][0].(*rtcp.SenderReport)
	require.EqualValues(t, 50<<32+1<<31, sr.NTPTime)
	require.Equal(t, x.sent()[15].header.Timestamp, sr.RTPTime)
	x.s.noteReport(rtcp.ReceptionReport{
		SSRC: 7, FractionLost: 128, LastSenderReport: uint32(sr.NTPTime >> 16), Delay: 65536 / 2,
	}, 3*time.Second)
	stats, rtt := x.s.Stats()
	require.Equal(t, 500*time.Millisecond, rtt)
	require.InDelta(t, 0.5, stats.FractionLost, 0.001)
}

func TestSlowSubscriberLosesItsOwnPackets(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.write(0, true)
	x.drain(1)
	for range 100 {
		x.write(0, false)
	}
	require.Equal(t, 64, x.g.queue.Len())
	x.drain(1)
	require.Len(t, x.sent(), 65, "the oldest went")
	gap := x.sent()[1].header.SequenceNumber - x.sent()[0].header.SequenceNumber
	require.EqualValues(t, 37, gap, "and stay a gap to ask for")
	x.w.err = errors.New("refused")
	x.write(0, false)
	x.drain(1)
}

// If a source has few subscribers, a larger picture that was wanted for a second causes a keyframe request. With many
// subscribers it waits for the next keyframe for new ones.
func TestSenderAsksForAnotherSize(t *testing.T) {
	x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
	x.s.Want(layers.Wanted{Quality: 0}, 1)
	x.write(0, true)
	x.drain(1)
	require.Len(t, x.sent(), 1)
	ask := func(at time.Duration) rtpstream.KeyframeReason {
		asked := x.feedback.keyframes
		x.s.retarget(at)
		require.Equal(t, asked+1, x.feedback.keyframes)
		return x.feedback.why
	}
	x.s.Want(layers.Wanted{Quality: 1}, time.Second)
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why)
	require.Equal(t, rtpstream.KeyframeForRepair, ask(time.Second+resizeAfter))
	for range manySubscribers {
		x.media.Subscribe(nopSubscriber{})
	}
	require.Equal(t, rtpstream.KeyframeForJoin, ask(2*time.Second+resizeAfter))
}

// Silent audio claims a small but positive part of a client's bandwidth.
func TestSilenceClaimsLittle(t *testing.T) {
	x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111})
	rate := func() bwe.Bitrate {
		c, _, _ := x.s.claim(nil, nil, x.now)
		require.True(t, c.Audio)
		return c.Steps[0].Rate
	}
	require.EqualValues(t, minAudioRate, rate())
	for range 150 {
		x.now += 20 * time.Millisecond
		x.seq++
		x.put(0, make([]byte, 60))
		x.drain(x.now)
	}
	require.InEpsilon(t, 50*8*(60+12+srtp.MaxTagBytes), int(rate()), 0.1)
	x.now += 2 * audioSilent
	require.EqualValues(t, minAudioRate, rate(), "muted")
}
