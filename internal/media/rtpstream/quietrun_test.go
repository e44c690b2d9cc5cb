package rtpstream

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// A rewriter that never sees Skippable packets gives the others the same numbers as one that skips each, also with losses and late packets.
func TestSkippablePacketsNeedNotBeSeen(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	stream := NewSource(SourceInfo{Audio: true, ClockRate: 48000}, nil).Stream(0)
	cfg := RewriterConfig{Audio: true, ClockRate: 48000, History: 64}
	all, few := NewRewriter(cfg), NewRewriter(cfg)
	all.SetTarget(0)
	few.SetTarget(0)
	var (
		run          quietRun
		quiet        bool
		late         *Packet
		skipped, out int
	)
	write := func(p *Packet) {
		unmarked := &Packet{Stream: stream, ExtSeq: p.ExtSeq}
		run.mark(p)
		if p.Quiet {
			if all.Skip(unmarked); p.Skippable {
				skipped++
			} else {
				few.Skip(p)
			}
			return
		}
		want, sent := all.Rewrite(unmarked)
		got, ok := few.Rewrite(p)
		require.Equal(t, sent, ok, "packet %d", p.ExtSeq)
		require.Equal(t, want.ExtSeq, got.ExtSeq, "packet %d", p.ExtSeq)
		out++
	}
	write(&Packet{Stream: stream, ExtSeq: 1<<16 - 1})
	for seq := uint64(1 << 16); seq < 1<<16+20_000; seq++ {
		quiet = quiet != (rng.IntN(60) == 0)
		p := &Packet{Stream: stream, ExtSeq: seq, Quiet: quiet}
		switch rng.IntN(30) {
		case 0: // lost
		case 1:
			p.Quiet, late = false, p
		default:
			if write(p); late != nil {
				write(late)
				late = nil
			}
		}
	}
	require.Greater(t, skipped, 7000)
	require.Greater(t, out, 7000)
}
