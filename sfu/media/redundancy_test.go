package media

import (
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// Clients with RED get the published packets unchanged, even malformed ones. Others get the primary block, and no gap
// for malformed packets.
func TestSenderOfRED(t *testing.T) {
	const redundant, unreadable = "\xef\x0f\x00\x03\x6foldnew", "\xefencrypted"
	for name, tc := range map[string]struct {
		to       uint8
		types    []uint8
		payloads []string
	}{
		"agreed": {63, []uint8{63, 63, 111, 63}, []string{redundant, unreadable, "plain", redundant}},
		"spared": {63, []uint8{63, 63, 111, 63}, []string{"\x6fnew", unreadable, "plain", "\x6fnew"}},
		"plain":  {0, []uint8{111, 111, 111}, []string{"new", "plain", "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			info := rtpstream.SourceInfo{ID: "TR_A", Audio: true, MIMEType: "audio/opus", ClockRate: 48000, Encodings: 1, RED: 96}
			x := benchOf(t, info, Binding{SSRC: 7, PayloadType: 111, RED: Redundancy{From: 96, To: tc.to}})
			x.s.bound.Load().RED.spared = name == "spared"
			x.s.down.bandwidth.bursty.Store(name == "spared")
			x.s.down.bandwidth.pace.Store(redundantPace / 2)
			send := func(payload string) {
				x.seq++
				x.put(0, []byte(payload))
			}
			send(redundant)
			send(unreadable)
			x.drain(1)
			x.s.bound.Load().RED.From = 97 // all packets of the bench have one payload type
			send("plain")
			x.drain(1)
			x.s.bound.Load().RED.From = 96
			send(redundant)
			x.drain(1)
			for i, w := range x.sent() {
				require.Equal(t, tc.types[i], w.header.PayloadType, i)
				require.Equal(t, tc.payloads[i], string(w.payload), i)
				if i > 0 {
					require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, w.header.SequenceNumber, i)
				}
			}
			require.Len(t, x.sent(), len(tc.types))
		})
	}
}

// For a client with RED that loses packets of plain Opus, each packet gets the one before and the third before, for a
// while and if there is enough bandwidth.
func TestRedundancyIsAddedForLosses(t *testing.T) {
	x, client := sealedBench(t, mesh.Audio, Binding{SSRC: 7, PayloadType: 111, RED: Redundancy{To: 63}})
	var last [3]string
	next := func(now time.Duration, redundant bool, why string) {
		t.Helper()
		x.g.updateRedundancy(now)
		payload := "opus" + string(rune('a'+x.seq%26))
		x.seq++
		x.now += 20 * time.Millisecond
		x.putAt(0, uint32(x.seq)*960, false, []byte(payload))
		x.drain(now)
		x.buf.out.flush()
		p, _ := client.packet()
		stats, _ := x.s.Stats()
		require.Equal(t, redundant, stats.Redundant, why)
		if redundant {
			require.Equal(t, "\xef\x2d\x00\x05\xef\x1e\x00\x05\xef\x0f\x00\x05\x6f"+last[0]+last[1]+last[2]+payload, string(p.Payload), why)
			require.EqualValues(t, 63, p.PayloadType, why)
		} else {
			require.Equal(t, payload, string(p.Payload), why)
			require.EqualValues(t, 111, p.PayloadType, why)
		}
		last = [3]string{last[1], last[2], payload}
	}
	for range 100 { // until the rate is known
		next(time.Second, false, "no loss")
	}
	rate := x.s.audioRate(time.Second)
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7, FractionLost: 1}, time.Second)
	next(2*time.Second, true, "a loss")
	require.Greater(t, x.s.audioRate(2*time.Second), rate, "that takes bandwidth")
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7}, 3*time.Second)
	next(20*time.Second, true, "none since")
	x.g.bandwidth.pace.Store(20_000)
	next(21*time.Second, false, "a narrow way")
	x.g.bandwidth.pace.Store(0)
	next(22*time.Second, true, "a wide one")
	next(time.Second+redundantFor, false, "none for long")
}

func TestPlayoutDelayAsSent(t *testing.T) {
	for _, x := range []struct {
		low, high time.Duration
		want      [3]byte
	}{
		{0, 0, [3]byte{}},
		{100 * time.Millisecond, 2 * time.Second, [3]byte{0, 0xa0, 200}},
		{time.Second, 0, [3]byte{6, 0x43, 0xe8}},               // a least alone leaves room above it: 10 s
		{20 * time.Second, 0, [3]byte{0x7d, 0x07, 0xd0}},       // …
		{time.Second, time.Millisecond, [3]byte{6, 0x40, 100}}, // never less than the least
		{time.Hour, 2 * time.Hour, [3]byte{0xff, 0xff, 0xff}},  // as much as it can say
		{-time.Second, -1, [3]byte{}},
	} {
		require.Equal(t, x.want, PlayoutDelay{x.low, x.high}.Encode(), "%v to %v", x.low, x.high)
	}
}

// Every packet has the extension, as any packet may be lost.
func TestPlayoutDelayInHeaders(t *testing.T) {
	b := Binding{SSRC: 7, PayloadType: 96, Playout: PlayoutExtension{4, PlayoutDelay{time.Second, 2 * time.Second}.Encode()}}
	x, client := sealedBench(t, mesh.Video, b)
	x.write(0, true)
	x.write(0, false)
	x.drain(1)
	x.buf.out.flush()
	for range 2 {
		p, _ := client.packet()
		require.Equal(t, []byte{6, 0x40, 200}, p.GetExtension(4))
	}
}

func TestPublishedREDPassesOnlyAtFirstAndAfterLosses(t *testing.T) {
	x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111, RED: Redundancy{From: 96, To: 63}})
	passes := func(now time.Duration) bool {
		x.g.updateRedundancy(now)
		return !x.s.bound.Load().RED.spared
	}
	require.True(t, passes(time.Second), "nothing is known of the path")
	require.True(t, passes(time.Second+redundantFirst))
	require.False(t, passes(2*time.Second+redundantFirst), "it has lost nothing")
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7, FractionLost: 1}, time.Minute)
	require.True(t, passes(time.Minute), "a loss")
	require.True(t, passes(time.Minute+redundantFor-time.Second))
	require.False(t, passes(time.Minute+redundantFor))
}

func TestBurstyClientKeepsREDWhileItGetsAllItWants(t *testing.T) {
	x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111, RED: Redundancy{From: 96, To: 63}})
	w := &x.g.bandwidth
	w.enableTWCC()
	for wish, spared := range map[bwe.Bitrate]bool{250_000: false, 700_000: true} {
		w.noteDivision(300_000, bwe.Divided{Used: 250_000, Wish: wish}, time.Second)
		w.bursty.Store(true)
		w.pace.Store(redundantPace / 2)
		x.g.updateRedundancy(time.Second)
		require.Equal(t, spared, x.s.bound.Load().RED.spared, wish)
	}
}

// On a bursty path, audio has as much redundancy as leaves room for the lowest step of each video.
func TestRedundancyGivesWayToVideo(t *testing.T) {
	x, _ := sealedBench(t, mesh.Audio, Binding{SSRC: 7, PayloadType: 111, RED: Redundancy{From: 96, To: 63}})
	for range 100 { // until the rate is known
		x.seq++
		x.now += 20 * time.Millisecond
		x.putAt(0, uint32(x.seq)*960, false, make([]byte, 100))
		x.drain(time.Second)
	}
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7, FractionLost: 1}, time.Second)
	w := &x.g.bandwidth
	w.enableTWCC()
	w.suffices.Store(true)
	w.pace.Store(0)
	estimate, _ := w.estimate(time.Second)
	audio := x.s.publishedRateLocked(time.Second)
	for _, c := range []struct {
		left          bwe.Bitrate // beside video
		bursty        bool
		spared, added bool
	}{
		{3 * audio, true, false, true},
		{audio * 3 / 2, true, false, false},
		{audio / 2, true, true, false},
		{-audio, true, true, false},
		{-audio, false, false, true},
	} {
		x.g.division.leastVideo = estimate*100/redundantRoom - c.left
		w.bursty.Store(c.bursty)
		x.g.updateRedundancy(time.Second)
		require.Equal(t, Redundancy{96, 63, c.spared, c.added}, x.s.bound.Load().RED, "%+v", c)
	}
}
