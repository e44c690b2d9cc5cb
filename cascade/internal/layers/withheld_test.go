package layers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func TestWithheldCountsWhatIsLeftOut(t *testing.T) {
	type step struct {
		seq      uint64
		upstream uint8 // withheld before it arrived here
		out      bool
		before   uint8
	}
	for name, tc := range map[string]struct {
		audio bool
		steps []step
	}{
		"nothing":            {false, []step{{seq: 1}, {seq: 2}, {seq: 4}}},
		"runs":               {false, []step{{seq: 1}, {seq: 2, out: true}, {seq: 3, out: true}, {seq: 4, before: 2}, {seq: 5, out: true}, {seq: 6, before: 1}}},
		"loss stays a loss":  {false, []step{{seq: 1, out: true}, {seq: 3, before: 0}, {seq: 4, out: true}, {seq: 6, out: true}, {seq: 7, before: 1}}},
		"but not of audio":   {true, []step{{seq: 1, out: true}, {seq: 3, out: true}, {seq: 5, before: 4}, {seq: 7}}},
		"on top of upstream": {false, []step{{seq: 1}, {seq: 4, upstream: 2, out: true}, {seq: 6, upstream: 1, before: 4}, {seq: 9, upstream: 2, before: 2}}},
		"late ones":          {false, []step{{seq: 5}, {seq: 6, out: true}, {seq: 4, out: true}, {seq: 3}, {seq: 7, before: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			var w Withheld
			for _, s := range tc.steps {
				p := &rtpstream.Packet{ExtSeq: 1000 + s.seq, Withheld: s.upstream}
				before, send := w.Next(p, s.out, tc.audio)
				require.Equal(t, !s.out, send, s.seq)
				require.Equal(t, s.before, before, s.seq)
			}
		})
	}
	var w Withheld
	sent := 0
	for seq := range uint64(100_000) {
		if before, send := w.Next(&rtpstream.Packet{ExtSeq: 1<<16 + seq}, true, true); send {
			sent++
			require.EqualValues(t, MaxWithheld, before)
		}
	}
	require.InDelta(t, 100_000/MaxWithheld, sent, 3, "a sign of life now and then")
}
