package load

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"
)

// A quantile of the histogram is at most 1/32 above the exact one.
func TestHistogram(t *testing.T) {
	var h, empty histogram
	require.Zero(t, empty.quantile(0.5))
	rnd := rand.New(rand.NewPCG(1, 2))
	var all []time.Duration
	for range 5000 {
		d := time.Duration(rnd.ExpFloat64() * float64(20*time.Millisecond))
		h.add(d)
		all = append(all, d)
	}
	slices.Sort(all)
	for _, q := range []float64{0, 0.5, 0.9, 0.99, 1} {
		want := all[int(q*float64(len(all)-1))]
		got := h.quantile(q)
		require.Greater(t, got, want-time.Microsecond, q)
		require.LessOrEqual(t, got, want+want/32+2*time.Microsecond, q)
	}
	var sum histogram
	sum.merge(&h)
	sum.merge(&h)
	require.Equal(t, 2*h.n, sum.n)
	require.Equal(t, h.quantile(0.5), sum.quantile(0.5))
	for _, d := range []time.Duration{-time.Second, 0, 31 * time.Microsecond, 32 * time.Microsecond, time.Hour, 1000 * time.Hour} {
		i := bucketOf(d)
		require.True(t, i >= 0 && i < histogramBuckets, d)
	}
	for i := 1; i < histogramBuckets; i++ {
		require.Greater(t, bucketTop(i), bucketTop(i-1), i)
		require.Equal(t, i, bucketOf(bucketTop(i-1)), "buckets are adjacent")
	}
}

func TestMostRequests(t *testing.T) {
	s := func(at ...float64) (out []time.Duration) {
		for _, x := range at {
			out = append(out, time.Duration(x*float64(time.Second)))
		}
		return out
	}
	require.Equal(t, 0, mostRequests(nil))
	require.Equal(t, 1, mostRequests(s(0, 5, 10)))
	require.Equal(t, 3, mostRequests(s(0, 6, 7, 10.9, 12)))
}

func rtpPacket(seq uint16, timestamp uint32) []byte {
	b := make([]byte, 100)
	b[0], b[1] = 0x80, 96
	binary.BigEndian.PutUint16(b[2:], seq)
	binary.BigEndian.PutUint32(b[4:], timestamp)
	return b
}

func lastPacket(seq uint16) []byte {
	b := rtpPacket(seq, 0)
	b[1] |= 0x80
	return b
}

// RFC 3550 A.1: loss is derived from sequence numbers, including wraps and reordering.
func TestStreamLoss(t *testing.T) {
	var x stream
	for _, seq := range []uint16{65533, 65534, 1, 65535, 4} { // 0, 2 and 3 are missing
		x.take(rtpPacket(seq, 0), time.Second, 16)
	}
	m := x.mark()
	require.EqualValues(t, 5, m.received)
	require.EqualValues(t, 8, m.expected)
	require.InDelta(t, 3.0/8, m.loss(), 1e-9)
	x.take(rtpPacket(5, 0), time.Second, 16)
	require.Zero(t, x.mark().minus(m).loss())
	require.Zero(t, (&stream{}).mark().loss())
}

// A frame is shown once all its packets and all earlier ones have arrived. A freeze is an interval of three times the usual one, or
// 150 ms longer.
func TestStreamFreezes(t *testing.T) {
	x := stream{video: true}
	now, seq := time.Second, uint16(65530)
	frame := func(after time.Duration, lost ...int) {
		now += after
		for i := range 3 {
			seq++
			b := rtpPacket(seq, 0)
			if i == 2 {
				b = lastPacket(seq)
			}
			if !slices.Contains(lost, i) {
				x.take(b, now, 16)
			}
		}
	}
	frame(0)
	require.Zero(t, x.shownAt, "no picture yet")
	x.picture(seq+1, now)
	for range 60 {
		frame(33 * time.Millisecond)
	}
	require.Zero(t, x.freezes)
	frame(90 * time.Millisecond)
	require.Zero(t, x.freezes)
	frame(250 * time.Millisecond)
	require.Equal(t, 1, x.freezes)
	require.Equal(t, 250*time.Millisecond, x.frozen)
	frame(33 * time.Millisecond)
	require.Equal(t, 1, x.freezes)

	missing, lost := x.checkMissing(now)
	require.Empty(t, missing)
	require.False(t, lost)
	frame(33*time.Millisecond, 1)
	lacks := seq - 1
	for range 6 {
		frame(33 * time.Millisecond)
	}
	missing, _ = x.checkMissing(now)
	require.Equal(t, []uint16{lacks}, missing, "the missing packet is requested again")
	x.take(rtpPacket(lacks, 0), now, 16)
	require.Equal(t, 2, x.freezes, "it arrived late")
	require.EqualValues(t, 1, x.repaired)
	require.False(t, x.take(rtpPacket(lacks, 0), now, 1), "twice")
	require.Zero(t, x.mark().loss())

	frame(33*time.Millisecond, 0)
	for range 20 {
		frame(33 * time.Millisecond)
	}
	_, lost = x.checkMissing(now)
	require.True(t, lost, "only a keyframe helps")
	frame(33 * time.Millisecond)
	require.Equal(t, 2, x.freezes)
	x.picture(seq+1, now)
	require.Equal(t, 3, x.freezes)
	frame(33 * time.Millisecond)
	require.Equal(t, now, x.shownAt)

	x.muted = func() time.Duration { return now + time.Millisecond }
	x.countOpenFreeze(now + time.Second)
	require.Equal(t, 3, x.freezes, "muted meanwhile")
	x.countOpenFreeze(now + 2*time.Second)
	require.Equal(t, 4, x.freezes, "the freeze continues")
}

func TestPictures(t *testing.T) {
	var p pictures
	take := func(seq uint64, marker bool) int {
		shown, fresh := p.take(seq, marker, time.Duration(seq))
		require.True(t, fresh, seq)
		return shown
	}
	require.Equal(t, 1, take(5000, true))
	require.Equal(t, 0, take(5002, true))
	require.Equal(t, 0, take(5003, true))
	require.Equal(t, 0, take(5005, true))
	require.Equal(t, []uint16{5001, 5004}, p.missing(9))
	require.Equal(t, []uint16{5001}, p.missing(1))
	require.EqualValues(t, 5002, p.stuckAt)
	require.Equal(t, 2, take(5001, false))
	require.Equal(t, 2, take(5004, true))
	require.Zero(t, p.stuckAt)
	require.Equal(t, 0, take(5007, true))
	require.Equal(t, 1, take(5006+pictureWindow, true), "the missing packet is outside the window")
	require.Len(t, p.missing(2000), pictureWindow-2)
	require.Equal(t, 1, p.begin(5006+pictureWindow, 1))
	require.Zero(t, p.stuckAt)
	_, fresh := p.take(5006, true, 1)
	require.False(t, fresh)
	require.Equal(t, 0, take(1<<40, true), "an arbitrary jump")
}

func TestStreamSample(t *testing.T) {
	x := stream{video: true}
	for i := range 10 {
		require.True(t, x.take(rtpPacket(uint16(i), 0), time.Second, 4), "all packets until the first keyframe")
	}
	x.decoded = true
	n := 0
	for i := 10; i < 410; i++ {
		if x.take(rtpPacket(uint16(i), 0), time.Duration(i), 4) {
			n++
			at, ok := x.arrivedAt(uint16(i))
			require.True(t, ok)
			require.Equal(t, time.Duration(i), at)
		}
	}
	require.InDelta(t, 100, n, 20)
	z, places := stream{video: true, decoded: true}, [8]int{}
	for i := range 80_000 {
		if z.take(rtpPacket(uint16(i), 0), 1, 32) {
			places[i%8]++
		}
	}
	for _, n := range places {
		require.InDelta(t, 80_000/32/8, n, 60, "the sample covers all positions in frames of eight packets")
	}
	y := stream{video: true}
	y.take(rtpPacket(65534, 0), 1, 4)
	y.take(rtpPacket(2, 0), 1, 4)
	require.EqualValues(t, []uint16{65535, 3}, []uint16{y.gapAt, y.gap})
	_, ok := x.arrivedAt(3)
	require.False(t, ok)
}

func TestFrameHunt(t *testing.T) {
	var h keyframeSearch
	require.False(t, h.take(1, 10, true, false), "the end of an unknown frame")
	require.False(t, h.take(2, 20, false, true))
	require.False(t, h.take(4, 20, true, false), "a packet is missing")
	late := keyframeSearch{}
	require.False(t, late.take(65535, 20, false, true))
	require.False(t, late.take(1, 20, true, false))
	require.True(t, late.take(0, 20, false, false), "the missing packet arrived late")
	require.False(t, h.take(5, 30, false, true))
	require.False(t, h.take(6, 30, false, false))
	require.True(t, h.take(7, 30, true, false))
	require.True(t, (&keyframeSearch{}).take(65535, 40, true, true), "a frame of one packet")
}

// RFC 7741 §4.2: a server can parse the camera's packets, and they contain the clip's frames completely.
func TestCamera(t *testing.T) {
	clips, _ := readClips()
	for e, clip := range clips {
		require.EqualValues(t, 320<<e, clip.width)
		require.EqualValues(t, 180<<e, clip.height)
		c := camera{clip: clip, frameBytes: 4000}
		for i := range 2 * len(clip.frames) {
			key := i == 0 || i == 6
			total, packets, stamps, ended := 0, 0, 0, false
			var whole []byte
			c.frame(key, time.Duration(i), func(b []byte, marker bool) {
				require.LessOrEqual(t, len(b), packetBytes+descriptorLen)
				require.Equal(t, packets == 0 && key, keyframeStart(b), "frame %d packet %d", i, packets)
				at, ok := readStamp(b)
				if ok {
					require.Equal(t, time.Duration(i), at)
					stamps++
				}
				require.True(t, ok || !marker, "the last packet contains the time")
				require.EqualValues(t, i+1, binary.BigEndian.Uint16(b[2:])&0x7fff)
				require.Equal(t, b[5]>>6 > 0, b[5]&0x20 != 0, "upper layers depend only on the base layer")
				whole = append(whole, b[descriptorLen:]...)
				total += len(b)
				packets++
				ended = marker
			})
			require.True(t, ended)
			want, frame := 4000, clip.frames[c.next]
			if key {
				want, frame = want*keyframeSize, clip.frames[0]
			}
			require.Equal(t, frame, whole[:len(frame)])
			require.InDelta(t, want, total, float64(want)/10)
			require.GreaterOrEqual(t, stamps, packets-1-len(frame)/packetBytes)
		}
	}
	small := camera{clip: clips[2], frameBytes: 100}
	n := 0
	small.frame(true, 1, func(b []byte, _ bool) { n += len(b) - descriptorLen })
	require.Equal(t, len(clips[2].frames[0])+stampBytes, n, "no frame is truncated")
	_, ok := readStamp([]byte("short"))
	require.False(t, ok)
	for _, b := range [][]byte{nil, {0x10}, {0x90}, {0x90, 0xff}, {0x90, 0x80, 0x80}} {
		require.False(t, keyframeStart(b))
	}
}

// RFC 6716 §3.2.5: padding gives packets the desired size without changing the frame.
func TestMicrophone(t *testing.T) {
	_, voice := readClips()
	m := microphone{clip: voice, bytes: 100}
	for i := range 2 * len(voice.frames) {
		b := m.speak(nil, time.Duration(i))
		frame := voice.frames[i%len(voice.frames)]
		require.Len(t, b, 100)
		require.Equal(t, frame[0]>>2, b[0]>>2)
		require.Equal(t, []byte{3, 0x41, uint8(100 - 2 - len(frame))}, []byte{b[0] & 3, b[1], b[2]})
		require.Equal(t, frame[1:], b[3:3+len(frame)-1])
		at, ok := readStamp(b)
		require.True(t, ok)
		require.Equal(t, time.Duration(i), at)
	}
	require.Len(t, m.silence(nil), 1)
}

func TestParseClip(t *testing.T) {
	good, err := clipFiles.ReadFile("clips/q.ivf")
	require.NoError(t, err)
	for name, bad := range map[string][]byte{
		"nothing": nil, "another kind": append([]byte("RIFF"), good[4:]...), "half a header": good[:40], "half a frame": good[:len(good)-1], "no frames": good[:32],
	} {
		_, err := parseClip(bad)
		require.Error(t, err, name)
	}
}

func TestRTPPayload(t *testing.T) {
	b := rtpPacket(1, 1)
	require.Equal(t, b[12:], rtpPayload(b))
	b[0] |= 0x20
	b[len(b)-1] = 5
	require.Equal(t, b[12:len(b)-5], rtpPayload(b), "without padding")
	b[len(b)-1] = 255
	require.Empty(t, rtpPayload(b), "invalid padding length")
	b = rtpPacket(1, 1)
	b[0] |= 0x12
	b[23] = 2
	require.Equal(t, b[12+8+4+8:], rtpPayload(b))
	b[23] = 200
	require.Empty(t, rtpPayload(b), "longer than the packet")
	require.Empty(t, rtpPayload(b[:9]))
	require.True(t, isRTP(rtpPacket(1, 1)))
	require.False(t, isRTP([]byte{0x80, 200, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0}), "a sender report")
	require.False(t, isMedia([]byte{0x00, 0x01, 0, 0, 0, 0, 0, 0}), "STUN")
	require.Equal(t, kindRepair, kindOf("video", "rtx/90000"))
	require.Equal(t, kindOther, kindOf("audio", "red/48000/2"))
	require.Equal(t, kindVideo, kindOf("video", "VP8/90000"))
	require.Equal(t, kindAudio, kindOf("audio", "opus/48000/2"))
	require.Equal(t, kindUnknown, kindOf("application", "webrtc-datachannel"))
}

func TestParseProcess(t *testing.T) {
	stat := []byte("4711 (a (strange) name) S 1 2 3 4 5 6 7 8 9 10 250 150 0 0 20 0 9 0 1000")
	p, ok := parseProcess(stat, []byte("5000 1200 300 10 0 900 0"), 4096)
	require.True(t, ok)
	require.Equal(t, 4*time.Second, p.cpu)
	require.EqualValues(t, 1200*4096, p.rss)
	for _, bad := range []string{"", "1 (x) S 1", "no parentheses"} {
		_, ok := parseProcess([]byte(bad), []byte("1 2"), 4096)
		require.False(t, ok, bad)
	}
	require.False(t, readProcesses(nil).ok)
	require.False(t, readProcesses([]int{-1}).ok)
}

// One thread processes the packets of all subscribers, so it must not allocate, except for stored feedback.
func TestTakeAllocs(t *testing.T) {
	x := stream{video: true, decoded: true}
	b, seq := rtpPacket(0, 0), uint16(0)
	require.Zero(t, testing.AllocsPerRun(1000, func() {
		seq++
		binary.BigEndian.PutUint16(b[2:], seq)
		b[1] = 96 | uint8(seq%8/7)<<7
		x.take(b, time.Duration(seq)*time.Millisecond, 32)
	}))
}

func BenchmarkTake(b *testing.B) {
	x, f := stream{video: true, decoded: true}, feedback{transport: true, sequenceID: 4}
	p := rtp.Packet{Header: rtp.Header{Version: 2}, Payload: make([]byte, 1100)}
	require.NoError(b, p.SetExtension(4, []byte{0, 0}))
	raw, err := p.Marshal()
	require.NoError(b, err)
	for i := range b.N {
		binary.BigEndian.PutUint16(raw[2:], uint16(i))
		binary.BigEndian.PutUint16(extension(raw, 4), uint16(i))
		raw[1] = 96 | uint8(i%8/7)<<7
		now := time.Duration(i) * time.Millisecond
		f.take(raw, now)
		x.take(raw, now, 32)
		if i%100 == 99 {
			f.due(now, 0)
		}
	}
}
