package media

import (
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// A client that loses its picture every second without a possible replay causes a keyframe request each time. A client
// that sends no NACKs causes one per repairPatience.
func TestEveryLostPictureCausesAKeyframeRequest(t *testing.T) {
	for name, tc := range map[string]struct {
		asks    bool // for packets, as those do that lose some
		many    bool // watch the source
		repairs int  // in twenty seconds
	}{
		"lossy":                       {asks: true, repairs: 20},
		"lossy, one of many":          {asks: true, many: true, repairs: 16},
		"cannot decrypt":              {repairs: 3},
		"cannot decrypt, one of many": {many: true, repairs: 3},
	} {
		t.Run(name, func(t *testing.T) {
			x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
			if tc.many {
				for range manySubscribers {
					x.media.Subscribe(nopSubscriber{})
				}
			}
			repairs := 0
			for i := range 20 {
				now := time.Duration(i+1) * time.Second
				x.now = now
				x.write(0, true)
				x.seq++ // lost on the way here
				x.write(0, false)
				x.drain(now)
				if tc.asks {
					x.s.nackedAt.Store(int64(now + 1))
				}
				before := x.feedback.keyframes
				x.s.recoverPicture(now + 2)
				require.Equal(t, before+1, x.feedback.keyframes)
				if x.feedback.why == rtpstream.KeyframeForRepair {
					repairs++
				}
			}
			require.InDelta(t, tc.repairs, repairs, 1)
		})
	}
}

// While the large picture waits for a requested keyframe, the client gets a smaller one that can be replayed.
func TestSmallerPictureMeanwhile(t *testing.T) {
	x := newBench(t, mesh.Video, 2, Binding{SSRC: 7, PayloadType: 96})
	x.media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(0b11))
	x.now = 10 * time.Second
	x.write(0, true)
	x.write(1, true)
	x.drain(x.now)
	require.Equal(t, 1, x.s.rewriter.Current())
	x.now += time.Second
	x.seq++ // lost on the way here
	x.write(1, false)
	x.drain(x.now)
	x.s.nackedAt.Store(int64(x.now) + 1)
	asked := x.feedback.keyframes
	x.s.recoverPicture(x.now + 2)
	require.Equal(t, asked+1, x.feedback.keyframes)
	require.Equal(t, rtpstream.KeyframeForRepair, x.feedback.why)
	x.s.tick(x.now+2, x.buf)
	require.Equal(t, 0, x.s.rewriter.Current())
	x.write(1, true)
	x.drain(x.now + 3)
	require.Equal(t, 1, x.s.rewriter.Current())
}

// A picture that was dropped while its publisher was silent is not replayed until the publisher sends again.
func TestStalledStreamIsNotRepeated(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.now = 10 * time.Second
	x.write(0, true)
	x.write(0, false)
	x.drain(x.now)
	sent := x.s.total.Packets
	require.EqualValues(t, 2, sent)

	x.now += time.Second
	x.s.rewriter.SetTarget(layers.NoEncoding) // as when the client's path was lost, too
	x.s.tick(x.now, x.buf)
	require.Equal(t, sent, x.s.total.Packets)

	x.write(0, false)
	x.drain(x.now)
	require.Equal(t, sent+3, x.s.total.Packets, "all since the keyframe")
}

// A thousand subscribers that join within a minute are recognised as many from the first ones on, by their rate.
func TestStormOfJoinsBeginsWithFew(t *testing.T) {
	const s = time.Second
	x := newBench(t, mesh.Video, 2, Binding{SSRC: 7, PayloadType: 96})
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why)
	for i := range 10 {
		x.media.Joined(time.Duration(i) * s / 5)
	}
	x.s.tick(2*s, x.buf)
	require.Equal(t, rtpstream.KeyframeForJoin, x.feedback.why)
	x.s.tick(9*s, x.buf)
	require.Equal(t, rtpstream.KeyframeForRepair, x.feedback.why, "one who still has no picture waits for nobody")
}

// When a publisher stops the largest encoding for lack of bandwidth, a keyframe of the smaller one is requested at
// once.
func TestEncodingThatItsPublisherStops(t *testing.T) {
	x := newBench(t, mesh.Video, 2, Binding{SSRC: 7, PayloadType: 96})
	x.media.Subscribe(nopSubscriber{}).SetDemand(rtpstream.Everything(0b11))
	x.now = 10 * time.Second
	x.write(1, true)
	x.drain(x.now)
	require.Equal(t, 1, x.s.rewriter.Current())
	x.media.SetAvailable(0b01)
	x.s.tick(x.now+time.Millisecond, x.buf)
	require.Equal(t, 0, x.s.rewriter.Target())
	require.Equal(t, rtpstream.KeyframeForRepair, x.feedback.why)
}

// When the link to another node can no longer carry an encoding, the sender switches to the lower one at its first
// keyframe. The demand for the higher one remains, and the sender returns to it once it is available.
func TestSenderFallsBackAtOnceWhenThePathNarrows(t *testing.T) {
	x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
	now := time.Second
	x.write(2, true)
	x.drain(now)
	require.Len(t, x.sent(), 1)
	require.EqualValues(t, 0b100, x.media.Demand().Encodings)
	x.g.kicked.Store(false)
	asked := x.feedback.keyframes

	now += 10 * time.Millisecond
	x.media.SetAvailable(0b011)
	require.True(t, x.g.kicked.Load(), "the worker looks at once")
	require.True(t, x.s.tick(now, x.buf), "waits for a keyframe")
	require.EqualValues(t, 0b110, x.media.Demand().Encodings, "what can come, and what is wanted")
	require.Equal(t, asked+1, x.feedback.keyframes)
	x.write(1, true)
	x.write(1, false)
	x.drain(now)
	require.Len(t, x.sent(), 3)
	require.False(t, x.s.tick(now, x.buf))
	require.EqualValues(t, 0b110, x.media.Demand().Encodings)

	now += time.Second
	x.media.SetAvailable(rtpstream.AllEncodings)
	x.s.tick(now, x.buf)
	x.write(1, false)
	x.write(2, true)
	x.write(2, false)
	x.drain(now)
	require.Len(t, x.sent(), 6)
	for i := 1; i < len(x.sent()); i++ {
		require.Equal(t, x.sent()[i-1].header.SequenceNumber+1, x.sent()[i].header.SequenceNumber)
	}
	require.EqualValues(t, 0b100, x.media.Demand().Encodings)
	x.s.Close()
}

func TestNACKBudget(t *testing.T) {
	var b nackBudget
	require.True(t, b.spend(budgetInitial))
	require.False(t, b.spend(1))
	b.earn(400)
	require.True(t, b.spend(100))
	require.False(t, b.spend(1))
	b.earn(1 << 30)
	require.True(t, b.spend(budgetMax))
	require.False(t, b.spend(1), "thrift is bounded")
}

func TestSenderChoosesSpatialLayers(t *testing.T) {
	x := benchOf(t, rtpstream.SourceInfo{ID: "TR_V", MIMEType: "video/VP9", ClockRate: 90000, Encodings: 1}, Binding{SSRC: 7, PayloadType: 98})
	structure := []byte{0x50, 1, 64, 0, 180, 2, 128, 1, 104, 5, 0, 2, 208} // three layers, up to 1280×720
	picture := func(key bool) (layers int) {
		before := len(x.sent())
		ts := uint32(x.seq) * 3000
		for spatial := range byte(3) {
			x.seq++
			first, rest := byte(0x3c), []byte(nil) // L F B E
			switch {
			case !key:
				first, rest = 0x7c, []byte{1 << 1} // P
			case spatial == 0:
				first, rest = 0x3e, structure // V
			}
			x.putAt(0, ts, spatial == 2, append(append([]byte{first, spatial << 1}, rest...), 0xff))
			x.drain(1)
		}
		sent := x.sent()[before:]
		for i, w := range sent {
			require.Equal(t, i == len(sent)-1, w.header.Marker, i)
			require.EqualValues(t, i, w.payload[1]>>1)
		}
		return len(sent)
	}
	require.Equal(t, 3, picture(true))
	require.Equal(t, 3, picture(false))

	x.s.Want(layers.Wanted{Quality: layers.QualityUnset, Width: 300, Height: 170}, 1)
	require.EqualValues(t, 0, x.media.Demand().Layers[0].Spatial)
	require.Equal(t, 1, picture(false))
	require.Equal(t, 1, picture(true))
	asked := x.feedback.keyframes

	x.s.Want(layers.Wanted{Quality: layers.QualityUnset, Width: 600, Height: 340}, 1)
	require.EqualValues(t, 1, x.media.Demand().Layers[0].Spatial)
	require.Equal(t, 1, picture(false))
	require.Equal(t, asked+1, x.feedback.keyframes, "asked for, once")
	require.Equal(t, 2, picture(true))
	require.Equal(t, 2, picture(false))
	require.Equal(t, asked+1, x.feedback.keyframes)
	for i, w := range x.sent()[1:] {
		require.Equal(t, x.sent()[i].header.SequenceNumber+1, w.header.SequenceNumber)
	}
}

func TestFirstPictureIsNotHiddenForAMoment(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.s.choice.hiding.Adaptive = true
	hide := func(now time.Duration) { x.s.Want(layers.Wanted{Disabled: true, Quality: -1}, now) }
	target := func(now time.Duration) int {
		x.s.tick(now, x.buf)
		return x.s.rewriter.Target()
	}
	hide(100 * time.Millisecond)
	require.Equal(t, 0, target(200*time.Millisecond))
	x.s.Want(layers.Wanted{Quality: 2}, 210*time.Millisecond)
	require.Equal(t, 0, target(time.Second), "the page displays it")

	hide(900 * time.Millisecond)
	require.True(t, x.s.tick(time.Second, x.buf), "control runs again soon")
	require.Equal(t, layers.NoEncoding, target(1100*time.Millisecond), "the page does not display it")

	x.s.Want(layers.Wanted{Quality: 2}, 2*time.Second)
	hide(3 * time.Second)
	require.Equal(t, layers.NoEncoding, target(3*time.Second), "the source is no longer new")
}

func TestHiddenIsNotPaused(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	isPaused := func() bool { stats, _ := x.s.Stats(); return stats.Paused }
	x.s.setLimit(layers.Paused, time.Second)
	require.True(t, isPaused())
	x.s.Want(layers.Wanted{Disabled: true}, time.Second)
	require.False(t, isPaused())
}

// The endpoint looks at a pause only after a notification, and while PausePending is true. It must not miss a change.
func TestPauseChangesAreAnnounced(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	notified, paused, changes := false, false, 0
	x.s.down.notifyEndpoint = func() { notified = true }
	limits := map[time.Duration]layers.Limit{
		time.Second: layers.Paused, time.Second + pausedReportDelay/2: layers.Unlimited, // too short to be reported
		5 * time.Second: layers.Paused, 8 * time.Second: layers.Unlimited, // no picture follows
	}
	pending := false
	for now := time.Duration(0); now < 15*time.Second; now += 100 * time.Millisecond {
		if l, ok := limits[now]; ok {
			x.s.setLimit(l, now)
		}
		if !notified && !pending {
			require.Equal(t, paused, x.s.Paused(now), now)
			continue
		}
		if x.s.Paused(now) != paused {
			paused, changes = !paused, changes+1
		}
		notified, pending = false, x.s.PausePending(now)
	}
	require.Equal(t, 2, changes)
	require.False(t, pending)
}

func TestUplinkTakesLayersAllocations(t *testing.T) {
	b := newUplinkBench(t)
	r := b.in.NewReceiver(mesh.Source{
		ID: "s", MID: "s", Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000,
		Extensions: []mesh.HeaderExtension{{ID: 1, URI: sdp.SDESMidURI}, {ID: 5, URI: rtpstream.AllocationURI}},
	}, []string{"q", "h", "f"}, []string{"q", "h", "f"})
	woken := func() bool { return b.in.down.kicked.Swap(false) }
	seq := uint16(0)
	send := func(says []byte) {
		seq++
		h := rtp.Header{SSRC: 30, SequenceNumber: seq, PayloadType: testVP8}
		require.True(t, b.in.Receive(b.seal(h, 0, "x", "s", "q", "", "", string(says)), time.Second))
	}
	send(nil)
	woken()
	send([]byte{0x11, 0x00, 100, 100})
	require.True(t, woken())
	r.tick(time.Second, nil)
	require.EqualValues(t, 0b1011, r.Media.Available())
	r.lastPictureAt[2].Store(1)
	r.RequestKeyframe(2, rtpstream.KeyframeForRepair)
	ask, _ := r.due(time.Second)
	require.Zero(t, ask, "nobody would hear, and all others begin anew")
	r.gates.Arrived(2)
	woken()
	send([]byte{0x11, 0x00, 100, 100})
	require.False(t, woken())
	send([]byte{0x21, 0x00, 100, 100, 100})
	require.True(t, woken())
	r.tick(time.Second, nil)
	require.Equal(t, rtpstream.AllEncodings, r.Media.Available())
}

func TestUnavailableEncodingsKeepDemand(t *testing.T) {
	for _, tc := range []struct {
		name     string
		estimate bwe.Bitrate
		demand   rtpstream.EncodingSet
		after    int
	}{
		{"room for all", 5_000_000, 0b110, 2},
		{"room for what can come", 500_000, 0b110, 1},
		{"room for less", 200_000, 0b001, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
			divide := func() {
				c, steps, _ := x.s.claim(nil, nil, time.Second)
				given := []int{0}
				bwe.Divide(tc.estimate, 0, []bwe.Claim{c}, given)
				x.s.setLimit(steps[given[0]].Limit, time.Second)
				x.s.retarget(time.Second)
			}
			x.media.SetAvailable(0b011)
			divide()
			require.Equal(t, tc.demand, x.media.Demand().Encodings&^1|tc.demand&1)
			target := x.s.rewriter.Target()
			require.Equal(t, min(tc.after, 1), target)
			x.media.SetAvailable(rtpstream.AllEncodings)
			divide()
			require.Equal(t, tc.after, x.s.rewriter.Target())
		})
	}
}

func TestEncodingsInBetweenKeepDemand(t *testing.T) {
	x := newBench(t, mesh.Video, 3, Binding{SSRC: 7, PayloadType: 96})
	x.media.SetAvailable(0b001)
	x.s.retarget(time.Second)
	require.EqualValues(t, 0b111, x.media.Demand().Encodings)
}
