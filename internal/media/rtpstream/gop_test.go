package rtpstream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// replayRig is a stream of one-packet frames at 30 frames per second.
type replayRig struct {
	*rig
	seq uint16
	now time.Duration
}

func newReplayRig(t *testing.T) *replayRig {
	return &replayRig{rig: newRig(t, RewriterConfig{VP8: true, History: 512, FirstSequenceNumber: 1000, FirstTimestamp: 5000})}
}

func (g *replayRig) frame(key bool, change ...func(*Packet)) *Packet {
	g.seq++
	g.now += 33 * time.Millisecond
	f := frame{seq: g.seq, ts: uint32(g.seq) * 3000, at: g.now, key: key, pid: int(g.seq), long: true, tl0: int(g.seq) & 255, tid: -1}
	p, err := fill(&g.pool, rtpBytes(f.seq, f.ts, f.payload()...))
	require.NoError(g.t, err)
	p.Arrival = f.at
	p.MarkVP8()
	for _, c := range change {
		c(p)
	}
	g.src.Stream(0).Write(p)
	p.Release()
	return p
}

func (g *replayRig) replay() []*Packet { return g.src.Stream(0).Replay(g.now, 1<<20, nil) }

// begin starts an encoding with a replay.
func (g *replayRig) begin(encoding int) []*Packet {
	g.r.SetTarget(encoding)
	list := g.replay()
	g.r.Replay(list)
	return list
}

func seqs(list []*Packet) (out []uint16) {
	for _, p := range list {
		out = append(out, p.SequenceNumber)
		p.Release()
	}
	return out
}

func TestReplayHoldsTheNewestKeyframeAndWhatFollowed(t *testing.T) {
	g := newReplayRig(t)
	g.frame(false)
	require.Empty(t, g.replay(), "no keyframe yet")
	g.frame(true)
	g.frame(false)
	g.frame(true)
	g.frame(false)
	require.Equal(t, []uint16{4, 5}, seqs(g.replay()))
	require.Empty(t, g.src.Stream(0).Replay(g.now, 20, nil), "larger than the limit")
	require.Empty(t, g.src.Stream(0).Replay(g.now+gopStale+time.Second, 1<<20, nil), "the encoder has stopped")

	g.seq++ // 6 is lost
	g.frame(false)
	require.Empty(t, g.replay(), "a gap")
	late := frame{seq: 6, ts: 18000, at: g.now, pid: 6, long: true, tl0: -1, tid: -1}
	p := g.packet(late)
	p.Release()
	require.Equal(t, []uint16{4, 5, 6, 7}, seqs(g.replay()), "repaired")

	g.seq += 2 // 8 and 9 were left out on purpose
	g.frame(false, func(p *Packet) { p.Withheld = 2 })
	require.Equal(t, []uint16{4, 5, 6, 7, 10}, seqs(g.replay()))
	g.src.Close()
	require.Empty(t, g.replay())
}

// A sender that skips a replay for a newer keyframe completes the picture that it has begun, which must not be the replay's copy of the last live one.
func TestReplayContinuesNoEarlierPicture(t *testing.T) {
	g := newReplayRig(t)
	g.frame(true)
	g.frame(false)
	for _, p := range g.begin(0) {
		_, ok := g.r.Rewrite(p)
		require.True(t, ok)
		require.True(t, g.r.Continues(p))
		p.Release()
	}
	for _, p := range g.begin(0) {
		require.False(t, g.r.Continues(p))
		p.Release()
	}
}

func TestReplayIsBounded(t *testing.T) {
	g := newReplayRig(t)
	g.frame(true)
	for range int(gopSpan/(time.Second/30)) + 2 {
		g.frame(false)
	}
	require.Empty(t, g.replay(), "longer than the time limit")
	g.frame(true)
	for range gopPackets {
		g.frame(false, func(p *Packet) { p.size = 700; p.Timestamp = 0 })
	}
	require.Empty(t, g.replay(), "too many packets")
	require.LessOrEqual(t, len(g.src.Stream(0).gop.packets), gopPackets)
}

// Replay keeps picture IDs and sequence numbers contiguous, timestamps never go back, and the newest frame has its regular
// timestamp.
func TestRewriterReplay(t *testing.T) {
	g := newReplayRig(t)
	g.frame(true)
	for range 89 {
		g.frame(false)
	}
	g.r.SetTarget(0)
	list := g.replay()
	require.Len(t, list, 90)
	g.r.Replay(list)
	var last out
	for i, p := range list {
		w, ok := g.r.Rewrite(p)
		require.True(t, ok)
		o := g.read(w, p)
		if i == 0 {
			require.Equal(t, uint16(1000), o.seq)
			require.Equal(t, uint32(5000), o.ts)
		} else {
			require.Equal(t, last.seq+1, o.seq)
			require.Equal(t, (last.pid+1)&0x7fff, o.pid)
			require.Equal(t, last.ts+90, o.ts, "compressed to a millisecond per frame")
		}
		last = o
	}
	_, ok := g.r.Rewrite(list[40])
	require.False(t, ok, "replayed packets that also come from the fanout are not sent twice")
	w, ok := g.r.Again(1000+40, list[40])
	require.True(t, ok, "a replayed packet can be retransmitted")
	require.Equal(t, uint32(5000+40*90), w.Timestamp, "a retransmission has the original timestamp")
	for _, p := range list {
		p.Release()
	}
	for range 3 { // live
		g.seq++
		o, ok := g.send(frame{seq: g.seq, ts: uint32(g.seq) * 3000, at: g.now, pid: int(g.seq), long: true, tl0: 0, tid: -1})
		require.True(t, ok)
		require.Equal(t, last.seq+1, o.seq)
		require.Equal(t, last.pid+1, o.pid)
		require.Equal(t, last.ts+3000, o.ts, "live frames are a regular frame interval apart")
		last = o
	}

	// The receiver lost its picture: a second replay repairs it without asking the publisher.
	list = g.replay()
	g.r.Replay(list)
	for _, p := range list {
		w, ok := g.r.Rewrite(p)
		require.True(t, ok)
		o := g.read(w, p)
		require.Equal(t, last.seq+1, o.seq)
		require.Equal(t, last.pid+1, o.pid)
		require.Positive(t, int32(o.ts-last.ts))
		require.LessOrEqual(t, o.ts-last.ts, uint32(90))
		last = o
		p.Release()
	}
	before := int64(5000 + 89*90 - 90*3000)
	require.Less(t, g.r.TimestampOffset()-uint32(before), uint32(200), "one clock tick per frame at most")
}

// With little bandwidth the replay takes time, and live frames queue behind it. Timestamps follow the time of sending, so that a
// browser does not take the source's clock for slow, and soon return to their regular values.
func TestRewriterReplayWithLittleBandwidth(t *testing.T) {
	g := newReplayRig(t)
	g.frame(true)
	for range 59 {
		g.frame(false)
	}
	g.r.SetTarget(0)
	list := g.replay()
	g.r.Replay(list)
	begun := g.now
	leaves := begun
	var first, last out
	send := func(p *Packet, why string) {
		t.Helper()
		g.r.Leaves(leaves)
		w, ok := g.r.Rewrite(p)
		require.True(t, ok)
		o := g.read(w, p)
		if last == (out{}) {
			first = o
		} else {
			require.Positive(t, int32(o.ts-last.ts), why)
		}
		require.InDelta(t, (leaves - begun).Milliseconds(), (o.ts-first.ts)/90, 80, "%s, after %v", why, leaves-begun)
		last = o
	}
	for _, p := range list {
		send(p, "replayed")
		leaves += 10 * time.Millisecond
		p.Release()
	}
	var waited *Packet
	for i := range 40 {
		p := g.frame(false)
		leaves = max(leaves+5*time.Millisecond, p.Arrival)
		send(p, "queued behind the replay")
		if i == 5 {
			waited = p
		}
	}
	require.False(t, g.r.replay.behind)
	require.Equal(t, uint32(g.seq)*3000+g.r.TimestampOffset(), last.ts, "the regular timestamp")
	w, ok := g.r.Again(1000+65, waited)
	require.True(t, ok)
	require.Greater(t, w.Timestamp, waited.Timestamp+g.r.TimestampOffset(), "a retransmission has the original timestamp")
}

// Replayed packets can be retransmitted as long as others, with their original timestamps. Afterwards the replay takes no memory.
func TestRewriterForgetsTheReplay(t *testing.T) {
	g := newReplayRig(t)
	g.r.cfg.History = 32
	g.frame(true)
	for range 9 {
		g.frame(false)
	}
	list := g.begin(0)
	for _, p := range list {
		_, ok := g.r.Rewrite(p)
		require.True(t, ok)
	}
	for i := range 40 {
		w, ok := g.r.Again(1000+9, list[9])
		require.Equal(t, i < 32, ok, i)
		if ok {
			require.EqualValues(t, 5000+9*90, w.Timestamp)
		}
		g.seq++
		_, ok = g.send(frame{seq: g.seq, ts: uint32(g.seq) * 3000, at: g.now, pid: int(g.seq), long: true, tl0: 0, tid: -1})
		require.True(t, ok)
	}
	require.Nil(t, g.r.replay.frames)

	// After a switch the mapping is gone: a packet that cannot be repeated exactly is not retransmitted.
	list = g.replay()
	g.r.Replay(list)
	first, ok := g.r.Rewrite(list[0])
	require.True(t, ok)
	_, ok = g.r.Again(first.SequenceNumber(), list[0])
	require.True(t, ok)
	g.r.SetTarget(1)
	_, ok = g.send(frame{encoding: 1, seq: 7, ts: 100, at: g.now, key: true, pid: 3, long: true, tl0: -1, tid: -1})
	require.True(t, ok)
	_, ok = g.r.Again(first.SequenceNumber(), list[0])
	require.False(t, ok)
}

// A replay of which nothing was sent, because the client was unreachable, has no effect.
func TestRewriterReplayThatWasNotSent(t *testing.T) {
	g := newReplayRig(t)
	g.frame(true)
	g.frame(false)
	list := g.begin(0)
	g.r.Replay(list)
	w, ok := g.r.Rewrite(list[0])
	require.True(t, ok)
	require.Equal(t, out{seq: 1000, ts: 5000, pid: 1, tl0: 1}, g.read(w, list[0]))
	for _, p := range list {
		p.Release()
	}
}

// A replay of another encoding keeps close to the timestamps of the previous one.
func TestRewriterReplayOfAnotherEncoding(t *testing.T) {
	g := newReplayRig(t)
	g.r.SetTarget(1)
	o, ok := g.send(frame{encoding: 1, seq: 7, ts: 100, at: 10 * time.Second, key: true, pid: 3, long: true, tl0: -1, tid: -1})
	require.True(t, ok)
	g.now = 9 * time.Second
	g.frame(true)
	for range 29 {
		g.frame(false)
	}
	list := g.begin(0)
	require.Equal(t, 0, g.r.Current())
	last := o
	for _, p := range list {
		w, ok := g.r.Rewrite(p)
		require.True(t, ok)
		o := g.read(w, p)
		require.Equal(t, last.seq+1, o.seq)
		require.Positive(t, int32(o.ts-last.ts))
		last = o
		p.Release()
	}
	require.LessOrEqual(t, last.ts-o.ts, uint32(32), "captured at the same time: not a second ahead")
}

// Packets left out upstream leave no gap, lost packets do.
func TestRewriterClosesWithheldGaps(t *testing.T) {
	g := newReplayRig(t)
	g.r.SetTarget(0)
	send := func(seq uint16, withheld uint8, skip bool) (out, bool) {
		f := frame{seq: seq, ts: uint32(seq) * 3000, key: seq == 1, pid: int(seq), long: true, tl0: -1, tid: -1}
		p, err := fill(&g.pool, rtpBytes(f.seq, f.ts, f.payload()...))
		require.NoError(t, err)
		p.MarkVP8()
		p.Withheld = withheld
		g.src.Stream(0).Write(p)
		if skip {
			g.r.Skip(p)
			return out{}, false
		}
		w, ok := g.r.Rewrite(p)
		if !ok {
			return out{}, false
		}
		return g.read(w, p), true
	}
	for _, tc := range []struct {
		seq      uint16
		withheld uint8
		skip     bool
		want     uint16 // sequence number and picture ID
	}{
		{seq: 1, want: 1},
		{seq: 4, withheld: 2, want: 2},
		{seq: 5, want: 3},
		{seq: 8, want: 6}, // 6 and 7 were lost
		{seq: 10, withheld: 1, want: 7},
		{seq: 12, withheld: 1, skip: true},
		{seq: 14, withheld: 1, want: 8},
	} {
		o, ok := send(tc.seq, tc.withheld, tc.skip)
		require.Equal(t, !tc.skip, ok, tc.seq)
		if ok {
			require.Equal(t, 999+tc.want, o.seq, tc.seq)
			require.EqualValues(t, tc.want, o.pid, tc.seq)
		}
	}
	o, ok := send(7, 0, false)
	require.True(t, ok, "a repaired packet gets the place kept for it")
	require.EqualValues(t, 999+5, o.seq)
	_, ok = send(13, 0, false)
	require.False(t, ok, "a packet counted as left out has no place")

	// One packet lost and one left out, in unknown order: one place is kept.
	o, ok = send(17, 1, false)
	require.True(t, ok)
	require.EqualValues(t, 999+10, o.seq)
	require.EqualValues(t, 1, g.src.Stream(0).Stats().Lost, "6, and 15 or 16; 13 was counted as left out, and arrived")
}

// A browser holds back a picture whose timestamp is ahead of its time, for up to three seconds.
func TestRewriterKeepsTimeAfterAReplayThatWasGivenUp(t *testing.T) {
	g := newReplayRig(t)
	g.frame(true)
	for range 89 {
		g.frame(false)
	}
	replay := func(packets int) (ts uint32) {
		g.r.SetTarget(0)
		list := g.replay()
		g.r.Replay(list)
		for i, p := range list {
			if i < packets {
				w, ok := g.r.Rewrite(p)
				require.True(t, ok)
				ts = w.Timestamp
			}
			p.Release()
		}
		g.r.SetTarget(NoEncoding)
		return ts
	}
	before := replay(10)
	for range 30 {
		g.frame(false)
	}
	require.InDelta(t, 90000, replay(120)-before, 9000, "a second has passed")
}
