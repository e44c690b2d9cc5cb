package rtpstream

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// listener records the packets that reach a sink.
type listener struct{ got []string }

func (l *listener) WritePacket(p *Packet) {
	l.got = append(l.got, string(rune('a'+p.ExtSeq%26))+string(p.Payload()[:1]))
}

type muteBench struct {
	*Source
	feedback *fakeFeedback
	sink     listener
	pool     Pool
	t        *testing.T
}

func newMuteBench(t *testing.T, info SourceInfo) *muteBench {
	t.Helper()
	f := &fakeFeedback{}
	x := &muteBench{Source: NewSource(info, f), feedback: f, t: t}
	x.Subscribe(&x.sink).SetDemand(Everything(1))
	return x
}

// write sends a packet of one byte. It returns the sequence number it was forwarded with, or 0 if it was dropped.
func (x *muteBench) write(seq uint16, keyframe bool, payload ...byte) uint16 {
	x.t.Helper()
	p, err := fill(&x.pool, rtpBytes(seq, uint32(seq)*960, payload...))
	require.NoError(x.t, err)
	defer p.Release()
	p.AudioLevel = 10
	p.Keyframe, p.Arrival = keyframe, time.Duration(seq)*20*time.Millisecond
	before := len(x.sink.got)
	x.Stream(0).Write(p)
	if len(x.sink.got) == before {
		return 0
	}
	require.Equal(x.t, binary.BigEndian.Uint16(p.Raw()[2:]), p.SequenceNumber, "other nodes get the rewritten header")
	require.Equal(x.t, uint16(p.ExtSeq), p.SequenceNumber)
	return p.SequenceNumber
}

func TestMutedVideo(t *testing.T) {
	x := newMuteBench(t, SourceInfo{MIMEType: "video/VP8", ClockRate: 90000})
	require.EqualValues(t, 10, x.write(10, true, 'K'))
	require.EqualValues(t, 11, x.write(11, false, 'a'))
	require.True(t, x.Stream(0).CanReplay(0, 1000))
	x.SetMuted(true)
	require.Empty(t, x.Stream(0).Replay(0, 1000, nil), "new subscribers get nothing from before the mute")
	require.Nil(t, x.Stream(0).Cached(1<<16+11))
	for seq := uint16(12); seq < 50_000; seq++ { // more than half of the sequence number range
		require.Zero(t, x.write(seq, seq%100 == 0, 'm'))
	}
	require.Nil(t, x.Stream(0).Cached(1<<16+12))
	require.Zero(t, x.feedback.keyframes.Load())

	x.SetMuted(false)
	require.EqualValues(t, 1, x.feedback.keyframes.Load())
	require.Zero(t, x.write(50_000, false, 'b'), "it depends on packets from the muted time")
	require.EqualValues(t, 12, x.write(50_001, true, 'K'), "sequence numbers continue without a gap")
	require.Zero(t, x.write(49_990, true, 'm'), "retransmission of a packet from the muted time")
	require.EqualValues(t, 14, x.write(50_003, false, 'd'), "a loss stays a gap")
	require.EqualValues(t, 13, x.write(50_002, false, 'c'))
	require.Len(t, x.Stream(0).Replay(0, 1000, nil), 3)
	require.Zero(t, x.Stream(0).Stats().Lost)

	// A client that stops sending while muted continues where it was.
	x.SetMuted(true)
	x.SetMuted(false)
	require.EqualValues(t, 15, x.write(50_004, false, 'e'))
}

// Audio resumes with the first packet that does not repeat any from the muted time.
func TestMutedAudio(t *testing.T) {
	x := newMuteBench(t, SourceInfo{Audio: true, MIMEType: "audio/opus", ClockRate: 48000})
	require.EqualValues(t, 10, x.write(10, false, 'a'))
	x.SetMuted(true)
	require.Zero(t, x.write(11, false, 'm'))
	require.Zero(t, x.write(12, false, 'm'))
	_, told := x.Loudness()
	require.EqualValues(t, 1, told, "no loudness is reported either")
	x.SetMuted(false)
	require.Zero(t, x.write(13, false, 'b'), "Opus may repeat the previous packet")
	require.EqualValues(t, 11, x.write(14, false, 'c'))

	x = newMuteBench(t, SourceInfo{Audio: true, MIMEType: "audio/opus", ClockRate: 48000, RED: 96})
	red := func(seq uint16, back uint32) uint16 {
		head := binary.BigEndian.AppendUint32(nil, 0x80000000|96<<24|back*960<<10|1)
		return x.write(seq, false, append(head, 96, 'o', 'p')...)
	}
	require.EqualValues(t, 10, red(10, 2))
	x.SetMuted(true)
	require.Zero(t, red(11, 2))
	x.SetMuted(false)
	require.Zero(t, red(12, 2))
	require.Zero(t, red(13, 2), "repeats 11, from the muted time")
	require.EqualValues(t, 11, red(14, 2), "repeats 12, which came after unmuting")
}

// Unmuting sends exactly one keyframe request, even right after another one.
func TestKeyframeForUnmute(t *testing.T) {
	const s = time.Second
	g := KeyframeGates{JoinGap: 5 * s, RepairGap: s}
	g.Request(0, KeyframeForJoin, 10*s)
	require.NotZero(t, g.Due(10*s, 1))
	g.Request(0, KeyframeForUnmute, 10*s+1)
	require.NotZero(t, g.Due(10*s+1, 1))
	require.Zero(t, g.Due(10*s+2, 1))
}
