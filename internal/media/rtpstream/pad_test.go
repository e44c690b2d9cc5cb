package rtpstream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Padding is placed between pictures. Later packets move up, late ones keep their places, and picture IDs continue.
func TestRewriterPads(t *testing.T) {
	g := newRig(t, RewriterConfig{VP8: true, FirstSequenceNumber: 100, FirstTimestamp: 1000})
	_, ok := g.r.Pad(0, 1)
	require.False(t, ok, "nothing has been sent yet")
	g.r.SetTarget(0)
	send := func(encoding uint8, seq uint16, key bool) (Rewritten, *Packet) {
		t.Helper()
		p := g.packet(frame{encoding: encoding, seq: seq, ts: uint32(seq) * 3000, key: key, pid: int(seq), long: true, tl0: -1, tid: -1})
		w, ok := g.r.Rewrite(p)
		require.True(t, ok)
		return w, p
	}
	pad := func(after Rewritten) Rewritten {
		t.Helper()
		w, ok := g.r.Pad(after.ExtSeq, 200)
		require.True(t, ok)
		require.Equal(t, after.SequenceNumber()+1, w.SequenceNumber())
		require.Equal(t, after.Timestamp, w.Timestamp)
		return w
	}
	first, _ := send(0, 10, true)
	require.EqualValues(t, 100, first.SequenceNumber())
	padding := pad(first)
	pad(padding)
	second, p := send(0, 11, false)
	require.Equal(t, out{103, 4000, 11, -1}, g.read(second, p))
	_, ok = g.r.Pad(first.ExtSeq, 1)
	require.False(t, ok, "inside a picture")

	// 12 is missing: its place is kept for when it arrives.
	fourth, _ := send(0, 13, false)
	require.EqualValues(t, 105, fourth.SequenceNumber())
	after := pad(fourth)
	late, p := send(0, 12, false)
	require.Equal(t, out{104, 7000, 12, -1}, g.read(late, p))
	fifth, _ := send(0, 14, false)
	require.EqualValues(t, after.SequenceNumber()+1, fifth.SequenceNumber())

	// Packets left out leave no gap, packets lost before them do.
	g.r.Skip(g.packet(frame{seq: 15, pid: 15, long: true, tl0: -1, tid: -1}))
	after = pad(fifth)
	g.r.Skip(g.packet(frame{seq: 17, pid: 17, long: true, tl0: -1, tid: -1}))
	_, ok = g.r.Pad(after.ExtSeq, 1)
	require.False(t, ok, "16 may still arrive")

	// Lost padding can be retransmitted; it belongs to no encoding.
	again, bytes, ok := g.r.PadAgain(padding.SequenceNumber())
	require.True(t, ok)
	require.EqualValues(t, 200, bytes)
	require.Equal(t, padding, again)
	_, _, ok = g.r.Origin(padding.SequenceNumber())
	require.False(t, ok)
	_, _, ok = g.r.PadAgain(second.SequenceNumber())
	require.False(t, ok)

	// Padding while nothing is sent, and across a switch.
	g.r.SetTarget(NoEncoding)
	paused, ok := g.r.Pad(0, 1)
	require.True(t, ok)
	g.r.SetTarget(1)
	other, _ := send(1, 500, true)
	require.Equal(t, paused.ExtSeq+1, other.ExtSeq)
	pad(other)
}

// Padding before any media has the first numbers, and timestamps that advance with the time. Media continues both.
func TestRewriterAnnounces(t *testing.T) {
	g := newRig(t, RewriterConfig{VP8: true, FirstSequenceNumber: 100, FirstTimestamp: 1000})
	for i, want := range []uint32{1000, 1000 + 9000, 1000 + 27000} {
		w, ok := g.r.Announce([]time.Duration{time.Second, 1100 * time.Millisecond, 1300 * time.Millisecond}[i])
		require.True(t, ok)
		require.EqualValues(t, 100+i, w.SequenceNumber())
		require.Equal(t, want, w.Timestamp)
	}
	_, _, ok := g.r.PadAgain(101)
	require.False(t, ok)
	g.r.SetTarget(0)
	p := g.packet(frame{seq: 10, ts: 5, key: true, pid: 7, long: true, tl0: -1, tid: -1})
	p.Arrival = 1400 * time.Millisecond
	w, ok := g.r.Rewrite(p)
	require.True(t, ok)
	require.Equal(t, out{103, 1000 + 36000, 7, -1}, g.read(w, p))
	_, ok = g.r.Announce(2 * time.Second)
	require.False(t, ok)
	_, _, ok = g.r.Origin(102)
	require.False(t, ok)
}
