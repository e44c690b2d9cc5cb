package media

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// say writes the audio packet with a number to a source, at its time.
func (x *bench) say(media *rtpstream.Source, number uint16) {
	x.media, x.seq, x.now = media, number, max(x.now, time.Duration(number)*20*time.Millisecond)
	x.putAt(0, uint32(number)*960, false, []byte{0x78, byte(number), 0, 0, 0})
	x.drain(x.now)
}

// requireOneStream checks that the client has got the packets with these numbers, as if from one node.
func requireOneStream(t *testing.T, sent []written, numbers ...byte) {
	t.Helper()
	require.Len(t, sent, len(numbers))
	for i, w := range sent {
		require.Equal(t, numbers[i], w.payload[1])
		require.EqualValues(t, i, w.header.SequenceNumber-sent[0].header.SequenceNumber)
		require.EqualValues(t, 960*int(numbers[i]-numbers[0]), w.header.Timestamp-sent[0].header.Timestamp)
	}
}

func TestAudioGoesOnUntilItComesFromThePublishersNewNode(t *testing.T) {
	x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111})
	former, next := x.media, rtpstream.NewSource(x.media.Info, x.feedback)
	x.say(former, 1)
	x.s.UseMedia(next, x.now)
	require.NotZero(t, next.Demand().Encodings)
	x.say(former, 2)
	x.say(former, 3)
	x.say(next, 3) // the new way is a little longer
	x.say(former, 4)
	x.say(next, 4)
	x.say(next, 5)
	requireOneStream(t, x.sent(), 1, 2, 3, 4, 5)
	require.Zero(t, former.Subscribers())
}

func TestNoAudioIsSkippedIfTheNewWayIsShorter(t *testing.T) {
	x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111})
	former, next := x.media, rtpstream.NewSource(x.media.Info, x.feedback)
	x.say(former, 1)
	x.say(former, 2)
	for number := range uint16(4) {
		x.say(next, 1+number)
	}
	x.s.UseMedia(next, x.now)
	x.say(next, 5)
	x.say(former, 3)
	x.say(next, 6)
	requireOneStream(t, x.sent(), 1, 2, 3, 4, 5, 6)
}

func TestVideoChangesItsInputAtAKeyframe(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	asked := &fakeFeedback{}
	former, next := x.media, rtpstream.NewSource(x.media.Info, asked)
	both := func(keyframe bool) {
		x.now += 33 * time.Millisecond
		x.media = next
		x.write(0, keyframe)
		x.media, x.seq = former, x.seq-1
		x.write(0, keyframe)
		x.drain(x.now)
	}
	both(true)
	x.s.UseMedia(next, x.now)
	both(false)
	both(false)
	require.Equal(t, 1, asked.keyframes)
	require.Equal(t, 1, former.Subscribers())
	both(true)
	both(false)
	require.Zero(t, former.Subscribers())
	sent := x.sent()
	require.Len(t, sent, 5)
	for i, w := range sent {
		require.EqualValues(t, i, w.header.SequenceNumber-sent[0].header.SequenceNumber)
		require.EqualValues(t, 3000*i, w.header.Timestamp-sent[0].header.Timestamp)
	}
}

func TestSenderDoesNotWaitForEver(t *testing.T) {
	for _, flows := range []bool{false, true} {
		x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111})
		former, next := x.media, rtpstream.NewSource(x.media.Info, x.feedback)
		x.say(former, 1)
		began := x.now
		x.s.UseMedia(next, began)
		for former.Subscribers() > 0 {
			if x.now += 20 * time.Millisecond; flows {
				x.say(former, x.seq+1)
			}
			x.s.tick(x.now, x.buf)
			require.LessOrEqual(t, x.now-began, inputPatience)
		}
		require.Equal(t, map[bool]time.Duration{false: inputStopped, true: inputPatience}[flows], x.now-began)

		x.say(next, x.seq+1)
		for range 2 {
			x.s.UseMedia(former, x.now)
		}
		require.Equal(t, 1, former.Subscribers())
		x.s.Close()
		require.Zero(t, former.Subscribers()+next.Subscribers())
	}
}

// The client's SRTP context refuses a packet whose index it has seen, so the two nodes share one.
func TestAnotherNodeContinuesAStream(t *testing.T) {
	binding := Binding{SSRC: 7, PayloadType: 111}
	x := newBench(t, mesh.Audio, 1, binding)
	source := x.media
	x.say(source, 1)
	x.say(source, 2)
	x.sent()
	stream, ok := x.s.Outgoing()
	require.True(t, ok)
	release := x.g.Release(x.s.writer.Load(), []*Sender{x.s})
	x.say(source, 3)
	require.Len(t, x.sent(), 2)
	release.Positions[0].Age = 0 // the bench's time is not the forwarder's

	y := newBench(t, mesh.Audio, 1, Binding{})
	y.s = y.g.NewSender(SenderConfig{Media: y.media, Source: mesh.Source{ID: "TR_A", Kind: mesh.Audio}, Wanted: layers.Wanted{Quality: 2}})
	y.s.Bind(binding)
	y.w, y.now = x.w, y.g.forwarder.Now()
	w := srtpTo(y.w, &y.g.bandwidth)
	w.Continue(release)
	require.False(t, y.s.UseWriter(w), "the SSRC cannot start anew")
	for number := range uint16(3) { // while neither node sends
		y.say(y.media, 2+number)
	}
	y.s.Continue(w, stream, release.Positions[0])
	y.s.Activate(y.now)
	y.drain(y.now)
	requireOneStream(t, y.sent(), 1, 2, 3, 4)
	y.say(y.media, 5)
	requireOneStream(t, y.sent(), 1, 2, 3, 4, 5)
	require.False(t, y.s.sealed.Take(uint64(x.w.list[0].header.SequenceNumber)))
}
