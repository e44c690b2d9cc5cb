package media

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShortPacketEndsTheNextMessage(t *testing.T) {
	const audio, video, other = 1, 2, 3
	packet := func(ssrc uint32, size int) staged { return staged{ssrc: ssrc, end: size} }
	again := func(s staged) staged { s.expected.tag = 1; return s }
	a, a2, v, w := packet(audio, 100), packet(audio, 101), packet(video, 1000), packet(video, 990)
	for name, c := range map[string]struct{ staged, want []staged }{
		"audio before a picture":        {[]staged{a, v, w}, []staged{v, w, a}},
		"behind a message":              {[]staged{v, packet(video, 500), a, w}, []staged{v, packet(video, 500), w, a}},
		"audio of different sizes":      {[]staged{a, packet(other, 160)}, []staged{packet(other, 160), a}},
		"two that share a message":      {[]staged{a, a2, v}, nil},
		"the same stream":               {[]staged{packet(video, 100), v}, nil},
		"the same stream within a run":  {[]staged{a, packet(other, 1000), packet(audio, 1000)}, nil},
		"a picture that takes too long": {[]staged{a, v, v, v, w}, nil},
		"a message that has ended":      {[]staged{a, v, packet(video, 400)}, nil},
		"a retransmission":              {[]staged{again(a), v, w}, nil},
		"before a retransmission":       {[]staged{a, again(v)}, nil},
	} {
		b := newOutBatch(nil, 0)
		b.n = copy(b.staged[:], c.staged)
		before := messagesOf(b)
		b.joinRuns(3000)
		if c.want == nil {
			require.Equal(t, c.staged, b.staged[:b.n], name)
			continue
		}
		require.Equal(t, c.want, b.staged[:b.n], name)
		require.Less(t, messagesOf(b), before, name)
	}
}

func messagesOf(b *outBatch) (n int) {
	for i := 0; i < b.n; n++ {
		i, _ = b.segmentRun(i)
	}
	return n
}

// On a narrow path only a few hundred bytes pass audio.
func TestOvertakingFollowsThePace(t *testing.T) {
	require.Equal(t, minOvertakeBytes, (*bandwidth)(nil).overtakeBytes())
	var w bandwidth
	w.twcc.Store(true)
	for pace, bytes := range map[int64]int{500_000: minOvertakeBytes, 8_000_000: 2000, 0: 7500} {
		w.pace.Store(pace)
		require.Equal(t, bytes, w.overtakeBytes())
	}
}
