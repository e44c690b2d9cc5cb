package media

import (
	"slices"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/loss"
)

// Retransmissions that would miss their playout are not sent: the client would increase its playout delay.
func TestAudioIsNotRetransmittedOverLongPaths(t *testing.T) {
	x, client := sealedBench(t, mesh.Audio, Binding{SSRC: 7, PayloadType: 111})
	var latest uint16
	send := func() {
		x.write(0, false, 1, 2, 3)
		x.drain(1)
		x.buf.out.flush()
		p, _ := client.packet()
		latest = p.SequenceNumber
	}
	send()
	feedRTCP(t, x.s, nackOf(latest)) // starts the sealLog
	for rtt, again := range map[time.Duration]bool{0: true, maxAudioNACKRoundTrip: true, maxAudioNACKRoundTrip + 1: false} {
		send()
		x.s.rtt = rtt
		feedRTCP(t, x.s, nackOf(latest))
		if !again {
			client.none()
			continue
		}
		p, _ := newReceiving(t, client.conn).packet() // without the client's replay protection
		require.Equal(t, latest, p.SequenceNumber)
	}
	require.EqualValues(t, 1, valueOf(t, x.s.metrics.drops[dropNACKLate]))
}

// Missing audio causes a NACK at once, if it can still be played and redundancy does not recover it.
func TestUplinkSendsNACKsForAudio(t *testing.T) {
	const red = 63
	b := newUplinkBench(t)
	r := b.in.NewReceiver(mesh.Source{ID: "a", MID: "a", Kind: mesh.Audio, MIMEType: "audio/opus", ClockRate: 48000, RED: red}, nil, nil)
	r.Media.Subscribe(b).SetDemand(rtpstream.Everything(1))
	w := b.in.down.worker
	now := time.Duration(0)
	send := func(number uint16, payloadType uint8) {
		require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 11, SequenceNumber: number, PayloadType: payloadType}, 0, "opus"), now))
	}
	due := func() (numbers []uint16) {
		for _, p := range b.in.dueFeedback(now) {
			if n, ok := p.(*rtcp.TransportLayerNack); ok {
				require.EqualValues(t, 11, n.MediaSSRC)
				for _, pair := range n.Nacks {
					numbers = append(numbers, pair.PacketList()...)
				}
			}
		}
		return numbers
	}
	asked := func() []uint16 {
		select {
		case <-w.audioMissing:
			w.urgent = nil
			return due()
		default:
			return nil
		}
	}
	send(1, 111)
	now += 40 * time.Millisecond
	send(3, 111)
	require.Equal(t, []uint16{2}, asked())
	require.Len(t, b.got, 1, "what came waits for it")
	now += loss.AudioResponseTimeout - 1
	send(2, 111)
	require.Len(t, b.got, 3, "it comes in time")
	require.Equal(t, uint64(2), b.in.stream(11).reception.packets, "the client is told that it was lost, and protects what comes")

	send(5, red)
	require.Empty(t, asked(), "the packet after it brings it")
	send(8, red)
	require.Equal(t, []uint16{6}, asked(), "but not the one before")
	now += loss.NACKRepeatDelay
	require.Equal(t, []uint16{6}, due(), "the question may be lost")
	now += loss.MaxNACKInterval
	require.Empty(t, due(), "twice is enough")
	now += responsiveFor
	send(10, 111)
	require.Empty(t, asked(), "long silence: it is not wanted any more")

	send(12, 111)
	require.Equal(t, []uint16{11}, asked())
	now += loss.AudioResponseTimeout + 1
	send(11, 111)
	require.Equal(t, 1, b.drops(dropNACKLate))
	send(14, 111)
	require.Equal(t, []uint16{13}, asked(), "that may happen once")
	now += loss.AudioResponseTimeout + 1
	send(13, 111)
	send(16, 111)
	require.Empty(t, asked(), "the client is too far away")
	for number := uint16(18); now < 2*audioNACKPause; number += 2 {
		now += 40 * time.Millisecond
		send(number, 111)
		if len(w.audioMissing) > 0 {
			break
		}
	}
	require.Len(t, asked(), 1, "it may have come nearer")
	require.Less(t, now, responsiveFor+audioNACKPause+time.Second+time.Second/2)
}

// Packets behind a missing audio packet wait for its retransmission, up to loss.AudioResponseTimeout, so subscribers get them in
// order.
func TestAudioComesInOrder(t *testing.T) {
	b := newUplinkBench(t)
	r := b.in.NewReceiver(mesh.Source{ID: "a", MID: "a", Kind: mesh.Audio, MIMEType: "audio/opus", ClockRate: 48000}, nil, nil)
	r.Media.Subscribe(b).SetDemand(rtpstream.Everything(1))
	now := time.Second
	send := func(numbers ...uint16) {
		for _, number := range numbers {
			require.True(t, b.in.Receive(b.seal(rtp.Header{SSRC: 11, SequenceNumber: number, PayloadType: 111}, 0, "opus"), now))
		}
	}
	got := func() (numbers []uint16) {
		for _, p := range b.got {
			numbers = append(numbers, p.seq)
		}
		return numbers
	}
	send(1, 4)
	b.in.dueFeedback(now)
	now += 20 * time.Millisecond
	send(5, 3)
	require.Equal(t, []uint16{1}, got())
	now += 20 * time.Millisecond
	send(2)
	require.Equal(t, []uint16{1, 2, 3, 4, 5}, got())
	send(7)
	b.in.dueFeedback(now)
	now += loss.AudioResponseTimeout
	b.in.dueFeedback(now)
	require.Equal(t, []uint16{1, 2, 3, 4, 5, 7}, got(), "6 is given up")
	now += responsiveFor
	send(8)
	for number := uint16(10); number < 18; number += 2 {
		send(number)
		b.in.dueFeedback(now)
		now += loss.AudioResponseTimeout
		b.in.dueFeedback(now)
	}
	before := len(got())
	send(19, 20)
	require.Len(t, got(), before+2, "who never answers is not waited for")
	now += audioNACKPause
	send(21, 23)
	require.Len(t, b.in.stream(11).reordered, 1)
	r.Close()
	require.Empty(t, b.in.stream(11).reordered)
}

// lossyUplink is a client that keeps losing packets: pictures of three packets every 50 ms, audio every 20 ms.
type lossyUplink struct {
	*uplinkBench
	now time.Duration
}

func newLossyUplink(t *testing.T) *lossyUplink {
	x := &lossyUplink{newUplinkBench(t), time.Minute}
	x.publish("v", mesh.Video)
	a := x.publish("a", mesh.Audio)
	a.Source.ClockRate = 48000
	return x
}

func (x *lossyUplink) picture(number uint16, packets ...int) {
	for _, i := range packets {
		x.now += time.Millisecond
		h := rtp.Header{SSRC: 20, SequenceNumber: 3*number + uint16(i), PayloadType: testVP8, Timestamp: uint32(number) * 4500, Marker: i == 2}
		require.True(x.t, x.in.Receive(x.seal(h, 0, "x"), x.now))
	}
}

func (x *lossyUplink) audio(number uint16) {
	require.True(x.t, x.in.Receive(x.seal(rtp.Header{SSRC: 11, SequenceNumber: number, Timestamp: uint32(number) * 960}, 0, "x"), x.now))
}

// again sends the RTX packet for a packet of a picture.
func (x *lossyUplink) again(sequenceNumber, original uint16, marker bool) {
	h := rtp.Header{SSRC: 21, SequenceNumber: sequenceNumber, PayloadType: testRTX, Timestamp: uint32(original/3) * 4500, Marker: marker}
	require.True(x.t, x.in.Receive(x.seal(h, 0, string([]byte{byte(original >> 8), byte(original)})+"x"), x.now))
}

// asked returns the sequence numbers in NACKs for a stream until a given time.
func (x *lossyUplink) asked(ssrc uint32, during time.Duration) (numbers []uint16, first time.Duration) {
	for end := x.now + during; x.now < end; x.now += loss.WatchEvery {
		for _, p := range x.in.dueFeedback(x.now) {
			if n, ok := p.(*rtcp.TransportLayerNack); ok && n.MediaSSRC == ssrc {
				if len(numbers) == 0 {
					first = x.now
				}
				for _, pair := range n.Nacks {
					numbers = append(numbers, pair.PacketList()...)
				}
			}
		}
	}
	return numbers, first
}

// A client that keeps losing packets gets NACKs for the end of a picture, and for a whole picture, before the next
// picture shows that it is missing. Other clients do not.
func TestEarlyNACKForTheEndOfAPicture(t *testing.T) {
	x := newLossyUplink(t)
	for i := range uint16(4) { // each picture lacks its second packet, which comes again
		x.picture(i, 0, 2)
		numbers, _ := x.asked(20, 10*time.Millisecond)
		require.Equal(t, []uint16{3*i + 1}, numbers, "nothing else, as long as few are lost")
		x.again(i, 3*i+1, false)
		x.now += 38 * time.Millisecond
	}
	require.Len(t, x.in.down.worker.lossy, 1)

	x.picture(4, 0)
	numbers, first := x.asked(20, 20*time.Millisecond)
	require.Subset(t, numbers, []uint16{13, 14})
	require.GreaterOrEqual(t, first, x.now-20*time.Millisecond+loss.OverdueAfter-loss.WatchEvery)
	x.again(4, 13, false)
	x.again(5, 14, true)
	numbers, _ = x.asked(20, 15*time.Millisecond)
	require.Empty(t, numbers, "the picture is whole, and the next one is not due")

	numbers, _ = x.asked(20, 50*time.Millisecond)
	require.Contains(t, numbers, uint16(15), "now it is")
	x.picture(6, 0, 1, 2)
	numbers, _ = x.asked(20, 5*time.Millisecond)
	require.Empty(t, numbers, "what was asked for is on its way")
	numbers, _ = x.asked(20, 100*time.Millisecond)
	require.Subset(t, numbers, []uint16{15, 16, 17}, "or lost")

	for i := range uint16(3) {
		x.again(6+i, 15+i, i == 2)
	}
	x.picture(7, 0, 1, 2)
	x.now += loss.LosingFor
	x.in.unwatch(x.now)
	require.Empty(t, x.in.down.worker.lossy, "nothing is lost any more")
	x.picture(8, 0)
	numbers, _ = x.asked(20, 30*time.Millisecond)
	require.Empty(t, numbers)
}

// A client that keeps losing packets gets a NACK for audio as soon as it is overdue. If the packet was only late, early
// NACKs pause.
func TestEarlyNACKForAudio(t *testing.T) {
	x := newLossyUplink(t)
	number := uint16(0)
	next := func() {
		x.audio(number)
		number++
	}
	for range loss.LosingGaps {
		next()
		x.now += 20 * time.Millisecond
		next()
		x.now += 20 * time.Millisecond
		number++ // is lost
		_, _ = x.asked(11, 20*time.Millisecond)
	}
	next()
	_, _ = x.asked(11, 20*time.Millisecond)
	next()
	x.in.stream(11).losses.ResponseTime = 40 * time.Millisecond
	due := x.now + 20*time.Millisecond
	numbers, first := x.asked(11, 50*time.Millisecond)
	require.Equal(t, []uint16{number, number}, numbers, "twice, for the question may be lost")
	require.LessOrEqual(t, first, due+loss.OverdueAfter+loss.WatchEvery)
	numbers, _ = x.asked(11, 15*time.Millisecond)
	require.Subset(t, numbers, []uint16{number, number + 1}, "the next one is due, too")
	came := x.in.stream(11).reception.packets
	next()
	x.now += 20 * time.Millisecond
	next()
	require.Equal(t, came, x.in.stream(11).reception.packets, "the client is told that both were lost")

	next()
	for numbers = nil; len(numbers) == 0; {
		numbers, _ = x.asked(11, loss.WatchEvery)
	}
	next()
	require.Equal(t, came+2, x.in.stream(11).reception.packets, "it was late")
	numbers, _ = x.asked(11, 100*time.Millisecond)
	require.Empty(t, numbers)
	require.Equal(t, x.now-100*time.Millisecond+loss.EarlyPause, x.in.stream(11).earlyNACKsPausedUntil)
	x.now += loss.EarlyPause
	next()
	x.now += 20 * time.Millisecond
	next()
	for numbers = nil; len(numbers) == 0; {
		numbers, _ = x.asked(11, loss.WatchEvery)
	}
	next()
	require.Equal(t, x.now+2*loss.EarlyPause, x.in.stream(11).earlyNACKsPausedUntil, "twice as long when it happens again")
}

// One long burst of losses makes several responses late. That does not show that the client is far away.
func TestNACKsForAudioGoOnAfterALongBurst(t *testing.T) {
	x := newLossyUplink(t)
	x.audio(1)
	x.audio(3)
	_, _ = x.asked(11, 40*time.Millisecond)
	x.audio(2)
	x.audio(7)
	_, _ = x.asked(11, 10*time.Millisecond)
	x.now += loss.AudioResponseTimeout
	for _, number := range []uint16{4, 5, 6, 9} {
		x.audio(number)
	}
	require.Equal(t, 3, x.drops(dropNACKLate))
	numbers, _ := x.asked(11, 10*time.Millisecond)
	require.Equal(t, []uint16{8}, numbers)
}

// After an early NACK for a picture that was only late, the next one has to be later. NACKs for missing packets are repeated often.
func TestEarlyNACKsForVideoWaitLonger(t *testing.T) {
	x := newLossyUplink(t)
	for i := range uint16(loss.LosingGaps) {
		x.picture(i, 0, 2)
		_, _ = x.asked(20, 10*time.Millisecond)
		x.again(i, 3*i+1, false)
		x.now += 38 * time.Millisecond
	}
	overdueAfter := func(picture uint16) time.Duration {
		x.picture(picture, 0)
		began := x.now
		for numbers := []uint16(nil); len(numbers) == 0 && x.now-began < time.Second; {
			numbers, _ = x.asked(20, loss.WatchEvery)
		}
		defer x.picture(picture, 1, 2)
		return x.now - began
	}
	first := overdueAfter(4)
	require.InDelta(t, first+loss.EarlyPatience, overdueAfter(5), float64(2*loss.WatchEvery))

	x.in.stream(20).losses.ResponseTime = 90 * time.Millisecond
	x.picture(6, 1, 2)
	numbers, _ := x.asked(20, 3*losingNACKInterval)
	require.GreaterOrEqual(t, len(slices.DeleteFunc(numbers, func(n uint16) bool { return n != 18 })), 5)
}

func TestKeyframeReplacesWhatAStallHasLost(t *testing.T) {
	for name, tc := range map[string]struct {
		silence  time.Duration
		lost     uint16 // pictures
		keyframe bool
	}{
		"a stall":                  {2 * time.Second, 10, true},
		"a stall that only delays": {2 * time.Second, 0, false},
		"a still screen":           {2 * time.Second, 1, false},
		"a short outage":           {300 * time.Millisecond, 6, false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newLossyUplink(t)
			x.picture(1, 0, 1, 2)
			x.now += tc.silence
			x.picture(2+tc.lost, 0, 1, 2)
			ask, _ := x.in.stream(20).receiver.due(x.now)
			require.Equal(t, tc.keyframe, ask != 0)
			nacks, _ := x.asked(20, 20*time.Millisecond)
			require.Equal(t, tc.lost > 0 && !tc.keyframe, len(nacks) > 0)
		})
	}
}
