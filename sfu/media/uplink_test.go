package media

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/loss"
)

const (
	testVP8 = 96
	testRTX = 97
)

// uplinkBench is the client's end of an uplink. It encrypts the packets it sends.
type uplinkBench struct {
	t         testing.TB
	forwarder *Forwarder
	in        *Uplink
	seals     srtp.Sealer
	got       []received // of all streams
}

// WritePacket implements rtpstream.Sink.
func (b *uplinkBench) WritePacket(p *rtpstream.Packet) {
	b.got = append(b.got, received{seq: p.SequenceNumber, ts: p.Timestamp, payload: bytes.Clone(p.Payload())})
}

func newUplinkBench(t testing.TB) *uplinkBench { return newUplinkBenchOf(t, srtp.AES128GCM) }

func newUplinkBenchOf(t testing.TB, p srtp.Profile) *uplinkBench {
	f := idleForwarder()
	b := &uplinkBench{t: t, forwarder: f, in: f.NewDownlink(func() {}).NewUplink(), seals: srtp.NewSealer(testKey(p, srtp.ForRTP))}
	b.in.SetKeys(testKey(p, srtp.ForRTP), testKey(p, srtp.ForRTCP))
	b.in.Negotiated([]DeclaredSSRC{{11, "a", false}, {20, "v", false}, {21, "v", true}}, map[uint8]uint8{testRTX: testVP8}, []mesh.HeaderExtension{
		{ID: 1, URI: sdp.SDESMidURI},
		{ID: 2, URI: sdp.SDESRTPStreamIDURI},
		{ID: 3, URI: sdp.SDESRepairRTPStreamIDURI},
		{ID: 4, URI: sdp.TransportCCURI},
		{ID: 5, URI: sdp.ABSSendTimeURI},
	})
	return b
}

// publish registers a source, with the bench as its only subscriber.
func (b *uplinkBench) publish(mid string, kind mesh.MediaKind, rids ...string) *Receiver {
	r := b.in.NewReceiver(mesh.Source{ID: mesh.SourceID(mid), MID: mid, Kind: kind, MIMEType: "video/H264", ClockRate: 90000}, rids, nil)
	r.Media.Subscribe(b).SetDemand(rtpstream.Everything(1<<max(len(rids), 1) - 1))
	return r
}

func (b *uplinkBench) drops(reason string) int {
	return int(valueOf(b.t, b.forwarder.metrics.drops[reason]))
}

// seal returns an encrypted RTP packet of the client. extensions are by ID.
func (b *uplinkBench) seal(h rtp.Header, cycle uint64, payload string, extensions ...string) []byte {
	h.Version = 2
	for i, x := range extensions {
		if x != "" {
			require.NoError(b.t, h.SetExtension(uint8(i+1), []byte(x)))
		}
	}
	head, err := h.Marshal()
	require.NoError(b.t, err)
	var n srtp.Scratch
	return b.seals.Append(nil, head, []byte(payload), &n, h.SSRC, cycle<<16|uint64(h.SequenceNumber))
}

// Packets are assigned to their source by the SSRCs in the offer, and by their own header extensions.
func TestUplinkFindsTheSource(t *testing.T) {
	b := newUplinkBench(t)
	send := func(ssrc uint32, seq uint16, payload string, extensions ...string) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: ssrc, SequenceNumber: seq, PayloadType: testVP8}, 0, payload, extensions...), 0))
	}
	send(11, 1, "early")
	require.Equal(t, 1, b.drops(dropUnwanted), "nobody takes it yet")
	a, v, s := b.publish("a", mesh.Audio), b.publish("v", mesh.Video), b.publish("s", mesh.Video, "q", "h")
	send(11, 2, "declared")
	send(20, 7, "declared too")
	send(31, 1, "nobody knows")
	send(30, 1, "whose encoding?", "s")
	require.Equal(t, 3, b.drops(dropUnwanted))
	send(30, 2, "told", "s", "h")
	send(30, 3, "and remembered")
	send(32, 3, "second of one encoding", "s", "h")
	require.Equal(t, 4, b.drops(dropUnwanted))
	require.Equal(t, []received{
		{seq: 2, payload: []byte("declared")}, {seq: 7, payload: []byte("declared too")}, {seq: 2, payload: []byte("told")}, {seq: 3, payload: []byte("and remembered")},
	}, b.got)
	require.EqualValues(t, 11, a.ssrc[0].Load())
	require.EqualValues(t, 20, v.ssrc[0].Load())
	require.EqualValues(t, 30, s.ssrc[1].Load())
	require.EqualValues(t, 2, s.Media.Stream(1).Stats().Packets)

	s.Close()
	send(30, 4, "of the past")
	require.Equal(t, 5, b.drops(dropUnwanted))
	again := b.publish("s", mesh.Video, "q", "h")
	send(30, 3, "and remembered")
	require.Equal(t, 1, b.drops(dropReplayed), "also by who is new")
	send(30, 5, "of the same m-line")
	require.EqualValues(t, 30, again.ssrc[1].Load())
	require.Equal(t, []byte("of the same m-line"), b.got[len(b.got)-1].payload)
	b.in.Close()
	send(30, 6, "too late")
	require.Len(t, b.got, 5)
}

// RTX packets are restored to the original (RFC 4588 §4), on any stream.
func TestUplinkRestoresRetransmissions(t *testing.T) {
	b := newUplinkBench(t)
	b.publish("v", mesh.Video)
	b.publish("s", mesh.Video, "q", "h")
	again := func(ssrc uint32, payload string, extensions ...string) {
		sealed := b.seal(rtp.Header{SSRC: ssrc, SequenceNumber: uint16(b.drops(dropReplayed)) + uint16(len(b.got)), PayloadType: testRTX, Timestamp: 9, Marker: true}, 0, payload, extensions...)
		require.True(t, b.in.Receive(sealed, 0))
	}
	take := func(ssrc uint32, seq uint16, cycle uint64, extensions ...string) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: ssrc, SequenceNumber: seq, PayloadType: testVP8}, cycle, "x", extensions...), 0))
	}
	again(21, "\xff\xffbefore the first")
	require.Empty(t, b.got)
	take(20, 65534, 0)
	take(20, 0, 1)
	again(21, "\xff\xffsecond")
	require.Equal(t, received{seq: 65535, ts: 9, payload: []byte("second")}, b.got[2])
	again(21, "\xff\xff")
	require.Len(t, b.got, 3, "an empty one is a probe")
	take(40, 5, 0, "s", "h")
	take(40, 7, 0)
	again(41, "\x00\x06sixth", "s", "", "h")
	require.Equal(t, received{seq: 6, ts: 9, payload: []byte("sixth")}, b.got[5])
	require.Empty(t, b.in.stream(40).losses.Missing)
}

// Sequence numbers wrap, begin anywhere, and start again after a long silence (RFC 3711 §3.3.1).
func TestUplinkCountsCycles(t *testing.T) {
	b := newUplinkBench(t)
	b.publish("v", mesh.Video)
	send := func(cycle uint64, seq uint16, now time.Duration) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: seq, PayloadType: testVP8}, cycle, "x"), now))
	}
	send(1, 3, 0) // the first cycle's few packets were lost
	require.Len(t, b.got, 1)
	send(0, 65535, 0)
	for i := range uint64(5) {
		send(1+i, 30000, 0)
		send(1+i, 60000, 0)
		send(2+i, 1, 0)
	}
	require.Len(t, b.got, 17)
	send(7, 2, 0)
	require.Len(t, b.got, 17)
	require.Equal(t, 1, b.drops(dropForged), "a cycle was missed, or somebody made it up")
	send(7, 2, 2*time.Second)
	require.Len(t, b.got, 18, "after a silence it may have been")
}

// A client that publishes again may restart its sequence numbers. The new packets are accepted.
func TestUplinkGoesOnWhenNumbersRestart(t *testing.T) {
	b := newUplinkBench(t)
	v := b.publish("v", mesh.Video)
	send := func(ssrc uint32, seq uint16, payload string) {
		pt := uint8(testVP8)
		if ssrc == 21 {
			pt = testRTX
		}
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: ssrc, SequenceNumber: seq, PayloadType: pt}, 0, payload), 0))
	}
	send(20, 30500, "as before")
	send(20, 12000, "anew")
	send(20, 12002, "and on")
	send(21, 1, string([]byte{12001 >> 8, 12001 & 0xff})+"sent again")
	send(20, 30500, "a replay")
	require.Equal(t, 1, b.drops(dropReplayed))
	require.Equal(t, []received{
		{seq: 30500, payload: []byte("as before")},
		{seq: 30501, payload: []byte("anew")},
		{seq: 30503, payload: []byte("and on")},
		{seq: 30502, payload: []byte("sent again")},
	}, b.got)
	require.Zero(t, v.Media.Stream(0).Stats().Lost)
}

// Forged and replayed packets are counted and use no memory. A client that sends too many streams loses those without a
// source.
func TestUplinkIsBounded(t *testing.T) {
	b := newUplinkBench(t)
	b.publish("v", mesh.Video)
	good := b.seal(rtp.Header{SSRC: 20, SequenceNumber: 1, PayloadType: testVP8}, 0, "x")
	require.True(t, b.in.Receive(good, 0))
	for range 10 {
		require.True(t, b.in.Receive(good, 0))
	}
	require.Equal(t, 10, b.drops(dropReplayed))
	for i := range uint32(1000) {
		forged := append([]byte(nil), good...)
		binary.BigEndian.PutUint32(forged[8:], i+100)
		require.True(t, b.in.Receive(forged, 0))
	}
	require.Equal(t, 1000, b.drops(dropForged))
	require.Len(t, b.in.streams, 1)
	for _, short := range [][]byte{good[:12], good[:27], {0x9f, 96, 0, 1, 0, 0, 0, 0, 0, 0, 0, 20, 0xbe, 0xde, 0xff, 0xff}, make([]byte, 1600)} {
		short[0] |= 0x80
		require.True(t, b.in.Receive(short, 0))
	}
	require.Equal(t, 4, b.drops(dropMalformed))
	for i := range uint32(2 * maxInStreams) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 1000 + i, PayloadType: testVP8}, 0, "x"), time.Duration(i)))
	}
	require.Len(t, b.in.streams, maxInStreams)
	require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: 2, PayloadType: testVP8}, 0, "x"), 0))
	require.Len(t, b.got, 2, "the source is as it was")
}

// The worker skips a publisher until feedback is due, or something happens that needs it sooner.
func TestUplinkTellsWhenFeedbackIsDue(t *testing.T) {
	const ms = time.Millisecond
	b := newUplinkBench(t)
	b.publish("v", mesh.Video)
	now := 10 * time.Second
	receive := func(number uint16, extensions ...string) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: number, PayloadType: testVP8}, 0, "x", extensions...), now))
	}
	wait := func() time.Duration {
		b.in.sendFeedback(now, nil) // there is no writer
		began := now
		for !b.in.hasFeedback(now) {
			now += ms
		}
		return now - began
	}
	receive(1)
	require.Equal(t, receptionInterval, wait())

	b.in.sendFeedback(now, nil)
	receive(2, "", "", "", "\x00\x01")
	require.True(t, b.in.hasFeedback(now), "the first transport-wide number")
	require.Equal(t, twccInterval, wait())

	b.in.sendFeedback(now, nil)
	receive(3)
	require.False(t, b.in.hasFeedback(now))
	receive(5)
	require.True(t, b.in.hasFeedback(now), "a gap")
	require.Zero(t, wait(), "while a packet is missing")
	receive(4)
	require.Equal(t, twccInterval, wait())
}

// The client gets NACKs, transport-wide feedback (both RFC 4585) and receiver reports (RFC 3550 §6.4.2).
func TestUplinkSendsFeedback(t *testing.T) {
	const ms = time.Millisecond
	b := newUplinkBench(t)
	b.publish("v", mesh.Video)
	b.publish("a", mesh.Audio)
	b.in.feedback.receptionAt = 0
	for i := range uint16(20) {
		if i%10 == 5 {
			continue
		}
		now := time.Duration(i) * ms
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: 65530 + i, PayloadType: testVP8}, (65530+uint64(i))>>16, "x", "", "", "", string([]byte{0, byte(i)})), now))
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 11, SequenceNumber: i}, 0, "x"), now))
	}
	b.in.noteSenderReport(&rtcp.SenderReport{SSRC: 20, NTPTime: 0x123456789abcdef0, RTPTime: 5})
	require.Equal(t, rtpstream.SenderClock{NTP: 0x123456789abcdef0, RTPTimestamp: 5}, *b.in.stream(20).stream.Clock())

	told := b.in.dueFeedback(30 * ms)
	require.Len(t, told, 2)
	for i, numbers := range [][]uint16{{65535, 9}, {5, 15}} {
		nack := told[i].(*rtcp.TransportLayerNack)
		require.EqualValues(t, []uint32{20, 11}[i], nack.MediaSSRC)
		require.Equal(t, numbers, nack.Nacks[0].PacketList())
	}

	require.Len(t, b.in.dueFeedback(30*ms+loss.NACKRepeatDelay), 1, "audio is asked for twice")

	told = b.in.dueFeedback(twccInterval)
	require.Len(t, told, 1)
	wide := told[0].(*rtcp.TransportLayerCC)
	require.EqualValues(t, 20, wide.PacketStatusCount)
	require.Len(t, wide.RecvDeltas, 18)

	rr := b.in.dueFeedback(receptionInterval)
	report := rr[len(rr)-1].(*rtcp.ReceiverReport)
	require.Len(t, report.Reports, 2)
	for _, r := range report.Reports {
		require.EqualValues(t, 2, r.TotalLost)
		require.EqualValues(t, 2*256/20, r.FractionLost)
		if r.SSRC == 20 {
			require.EqualValues(t, 1<<16+13, r.LastSequenceNumber)
			require.EqualValues(t, 0x56789abc, r.LastSenderReport)
		}
	}
	for _, p := range b.in.dueFeedback(2 * receptionInterval) {
		require.IsType(t, &rtcp.TransportLayerNack{}, p, "nothing else is new")
	}
}

// A stall is not reported as delay, wherever in the period of abs-send-time it lies. Without send times it is.
func TestUplinkLeavesStallsOutOfItsFeedback(t *testing.T) {
	const every, stallFrom, stallTo = 100 * time.Millisecond, time.Second, 3 * time.Second
	longestGap := func(clock time.Duration, sendTimes bool) (gap time.Duration) {
		b := newUplinkBench(t)
		b.publish("v", mesh.Video)
		for i := range uint16(80) {
			sent := time.Duration(i/2) * every
			now := sent + time.Duration(i)*time.Microsecond
			if sent >= stallFrom {
				now += max(stallTo-sent, 0)
			}
			stamp := ""
			if at := (clock + sent) << 18 / time.Second; sendTimes {
				stamp = string([]byte{byte(at >> 16), byte(at >> 8), byte(at)})
			}
			h := rtp.Header{SSRC: 20, SequenceNumber: i, PayloadType: testVP8}
			require.True(t, b.in.Receive(b.seal(h, 0, string(make([]byte, 900)), "", "", "", string([]byte{0, byte(i)}), stamp), now))
		}
		report := b.in.dueFeedback(4 * time.Second)[0].(*rtcp.TransportLayerCC)
		require.Len(t, report.RecvDeltas, 80)
		for _, d := range report.RecvDeltas {
			gap = max(gap, time.Duration(d.Delta)*time.Microsecond)
		}
		return gap
	}
	for clock := time.Duration(0); clock < sendTimePeriod; clock += time.Second / 2 {
		require.InDelta(t, every, longestGap(clock, true), float64(time.Millisecond), "the client's clock begins at %v", clock)
	}
	require.Greater(t, longestGap(0, false), stallTo-stallFrom)
}

// Pion sees no RTP or RTCP. What comes before the handshake has ended is dropped.
func TestPionSeesNoMedia(t *testing.T) {
	f := idleForwarder()
	in := f.NewDownlink(func() {}).NewUplink()
	for i, media := range [][]byte{append([]byte{0x80, 96}, make([]byte, 98)...), append([]byte{0x80, 200}, make([]byte, 98)...), {0x80, 96}, {0xbf, 223}} {
		require.True(t, in.Receive(media, 0))
		require.EqualValues(t, i+1, valueOf(t, f.metrics.drops[dropUnwanted]))
	}
	for _, other := range [][]byte{{}, {0x80}, {0, 1, 0, 0}, append([]byte{22}, make([]byte, 50)...), {64, 0, 0, 0}} {
		require.False(t, in.Receive(other, 0))
	}
}

func TestUplinkAllocatesNothing(t *testing.T) {
	b := newUplinkBench(t)
	r := b.publish("v", mesh.Video)
	r.Media.Subscribe(b).Close()
	b.got = make([]received, 0, 10)
	const n = 2000
	var sealed [n][]byte
	for i := range sealed {
		sealed[i] = b.seal(rtp.Header{SSRC: 20, SequenceNumber: uint16(i), PayloadType: testVP8}, 0, "some media", "v", "", "", string([]byte{byte(i >> 8), byte(i)}))
	}
	r.Media = rtpstream.NewSource(r.Media.Info, r) // nobody wants it
	at := 0
	next := func() {
		b.in.Receive(sealed[at], time.Duration(at)*time.Millisecond)
		at++
	}
	for range n / 2 {
		next() // caches fill
	}
	require.Zero(t, testing.AllocsPerRun(n/2-1, next))
	require.EqualValues(t, n, r.Media.Stream(0).Stats().Packets)
}

// FuzzUplink sends arbitrary packets, encrypted and not.
func FuzzUplink(f *testing.F) {
	f.Add([]byte{0x80, testVP8, 0, 1, 0, 0, 0, 0, 0, 0, 0, 20, 1, 2, 3}, true)
	f.Add([]byte{0x80, testRTX, 0, 1, 0, 0, 0, 0, 0, 0, 0, 21, 0, 1, 2, 3}, true)
	f.Add([]byte{0xb0, testRTX, 0, 1, 0, 0, 0, 0, 0, 0, 0, 21, 0xbe, 0xde, 0, 1, 0x11, 's', 0x20, 'q', 0, 2, 1, 1}, true)
	f.Add([]byte{0x9f, testVP8, 0, 1, 0, 0, 0, 0, 0, 0, 0, 20, 0xbe, 0xde, 0xff, 0xff}, false)
	f.Fuzz(func(t *testing.T, raw []byte, seal bool) {
		b := newUplinkBench(t)
		b.publish("v", mesh.Video)
		b.publish("s", mesh.Video, "q", "h")
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: 1, PayloadType: testVP8}, 0, "x"), 0))
		if head, ok := b.in.rtpOpener.Load().HeaderBytes(append(append([]byte(nil), raw...), make([]byte, srtp.MaxTagBytes)...)); ok && seal {
			var n srtp.Scratch
			raw = b.seals.Append(nil, raw[:head], raw[head:], &n, binary.BigEndian.Uint32(raw[8:]), uint64(binary.BigEndian.Uint16(raw[2:])))
		}
		b.in.Receive(raw, time.Millisecond)
		b.in.dueFeedback(time.Second)
		require.LessOrEqual(t, len(b.in.streams), 2)
	})
}

// received is a packet that a subscriber of the source received.
type received struct {
	seq     uint16
	ts      uint32
	payload []byte
}

// What H.264 packets begin with (RFC 6184 §5.3): a sequence parameter set, and a part of a picture that refers to another.
const (
	h264Key  = "\x67key"
	h264Next = "\x41next"
)

// The first picture waits only for the encoder, not for a timer or a repeated request.
func TestFirstKeyframe(t *testing.T) {
	const ms = time.Millisecond
	b := newUplinkBench(t)
	send := func(now time.Duration, seq uint16, payload string) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: seq, Timestamp: uint32(seq) * 3000, PayloadType: testVP8}, 0, payload), now))
	}
	woken := func() bool { return b.in.down.kicked.Swap(false) }
	r := b.publish("v", mesh.Video)
	due := func(now time.Duration) bool {
		ask, _ := r.due(now)
		return ask != 0
	}

	r.RequestKeyframe(0, rtpstream.KeyframeForJoin)
	require.True(t, woken())
	send(1000*ms, 1, "")
	require.False(t, due(1000*ms), "padding comes before there is an encoder, which would not hear")
	require.False(t, woken())
	send(1010*ms, 2, h264Next)
	require.True(t, woken(), "the first picture was lost: no need to wait for the next look")
	require.True(t, due(1010*ms))

	send(1050*ms, 3, h264Key)
	r.RequestKeyframe(0, rtpstream.KeyframeForRepair)
	woken()
	again := rtp.Header{SSRC: 21, SequenceNumber: 1, Timestamp: 9000, PayloadType: testRTX}
	require.True(t, b.in.Receive(b.seal(again, 0, "\x00\x03"+h264Key), 1100*ms))
	require.True(t, due(3000*ms), "a copy of the keyframe before is not the one asked for")

	// The client has turned its encoder off; the request comes before what has it turned on.
	send(3050*ms, 4, h264Key)
	r.RequestKeyframe(0, rtpstream.KeyframeForRepair)
	woken()
	require.True(t, due(9000*ms))
	require.False(t, due(9100*ms))
	send(9120*ms, 5, h264Next)
	require.True(t, woken())
	require.True(t, due(9120*ms))
	send(9150*ms, 6, h264Next)
	require.False(t, woken(), "one that came before the encoder heard")
	require.False(t, due(9150*ms))
	send(9180*ms, 7, h264Key)
	_, waits := r.due(20 * time.Second)
	require.False(t, waits)
}

// If a publisher does not retransmit lost packets in time, a keyframe is requested soon, one for each loss.
func TestKeyframeWhereThePublisherRepairsNothing(t *testing.T) {
	const ms, frame = time.Millisecond, 33 * time.Millisecond
	b := newUplinkBench(t)
	send := func(now time.Duration, seq uint16, payload string) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: seq, Timestamp: uint32(seq) * 3000, PayloadType: testVP8}, 0, payload), now))
	}
	r := b.publish("v", mesh.Video)
	r.Media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(1))
	now, seq := time.Second, uint16(1)
	send(now, seq, h264Key)
	r.noteNACKResponse(40 * ms)
	for range 10 {
		seq++ // lost
		lost := now + frame
		asked := time.Duration(0)
		for range 30 {
			now += frame
			seq++
			send(now, seq, h264Next)
			if ask, _ := r.due(now); ask != 0 && asked == 0 {
				asked = now - lost
				now += frame
				seq++
				send(now, seq, h264Key)
			}
		}
		require.Positive(t, asked)
		require.LessOrEqual(t, asked, 2*40*ms+nackLatency+2*frame)
	}
}
