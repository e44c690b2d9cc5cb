package media

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// policedClient publishes a microphone and a camera with three encodings, and ignores all feedback.
type policedClient struct {
	*uplinkBench
	camera *Receiver
	now    time.Duration
	sent   [4]uint64 // packets of each encoding, then of audio
	log    byteLog   // of forwarded bytes
	bytes  uint64
	frames [3]int // forwarded
	audio  int    // forwarded packets
	newest [3]uint64
	remb   float32
}

func newPolicedClient(t *testing.T, kbit uint32) *policedClient {
	c := &policedClient{uplinkBench: newUplinkBench(t), now: time.Second, log: byteLog{0}}
	c.in.down.SetOwnCeilings(mesh.Ceilings{Publisher: kbit})
	c.camera = c.in.NewReceiver(mesh.Source{ID: "s", MID: "s", Kind: mesh.Video, MIMEType: "video/H264", ClockRate: 90000}, []string{"q", "h", "f"}, nil)
	microphone := c.in.NewReceiver(mesh.Source{ID: "a", MID: "a", Kind: mesh.Audio, MIMEType: "audio/opus", ClockRate: 48000}, nil, nil)
	c.camera.Media.Subscribe(c).SetDemand(rtpstream.Everything(7))
	microphone.Media.Subscribe(c).SetDemand(rtpstream.Everything(1))
	return c
}

// WritePacket implements rtpstream.Sink. Subscribers must see no gap, or they would ask for what was dropped.
func (c *policedClient) WritePacket(p *rtpstream.Packet) {
	c.bytes += uint64(len(p.Raw()) + srtp.MaxTagBytes)
	if p.Stream.Source().Info.Audio {
		c.audio++
		return
	}
	e := p.Stream.Encoding
	require.True(c.t, c.newest[e] == 0 || p.ExtSeq == c.newest[e]+1)
	if c.newest[e] = p.ExtSeq; p.Marker {
		c.frames[e]++
	}
}

// send sends 10 frames a second at these kbit/s, with a keyframe every second.
func (c *policedClient) send(d time.Duration, kbit ...int) {
	c.frames, c.audio = [3]int{}, 0
	put := func(i int, ssrc uint32, marker bool, payload string, extensions ...string) {
		c.sent[i]++
		h := rtp.Header{SSRC: ssrc, SequenceNumber: uint16(c.sent[i]), Timestamp: uint32(c.now.Milliseconds() * 90), PayloadType: testVP8, Marker: marker}
		c.in.Receive(c.seal(h, c.sent[i]>>16, payload, extensions...), c.now)
	}
	for end := c.now + d; c.now < end; c.now += 20 * time.Millisecond {
		put(3, 11, false, strings.Repeat("a", 80))
		if c.now%(100*time.Millisecond) != 0 {
			continue
		}
		for e, rate := range kbit {
			nal := "\x41"
			if c.now%time.Second == 0 {
				nal = "\x67" // a sequence parameter set begins a keyframe
			}
			for left := rate * 1000 / 80; left > 0; left, nal = left-1000, "\x41" {
				put(e, uint32(30+e), left <= 1000, nal+strings.Repeat("v", min(left, 1000)), "s", c.camera.rids[e])
			}
		}
		for _, p := range c.in.appendREMB(c.in.dueFeedback(c.now), c.now) {
			if remb, ok := p.(*rtcp.ReceiverEstimatedMaximumBitrate); ok {
				c.remb = remb.Bitrate
			}
		}
		c.log = append(c.log, c.bytes)
	}
}

func TestPublisherThatIgnoresItsCeiling(t *testing.T) {
	c := newPolicedClient(t, 800)
	c.send(5*time.Second, 150, 450, 1700)
	c.send(30*time.Second, 150, 450, 1700)
	require.Equal(t, [3]int{300, 300, 0}, c.frames, "the encodings that fit go on without a pause")
	require.Equal(t, 1500, c.audio)
	require.InDelta(t, 700_000, c.remb, 30_000, "it is told what is left beside its audio")
	require.False(t, c.camera.Media.Available().Has(2))
	require.True(t, c.in.down.OverCeiling())
	require.Positive(t, c.drops(dropCeiling))

	c.send(3*time.Second, 100, 200, 300)
	c.send(10*time.Second, 100, 200, 300)
	require.Equal(t, [3]int{100, 100, 100}, c.frames, "all is back once it obeys")
	require.False(t, c.in.down.OverCeiling())

	c.send(5*time.Second, 2000, 2000, 2000)
	c.in.down.SetOwnCeilings(mesh.Ceilings{})
	c.send(2*time.Second, 2000, 2000, 2000)
	require.EqualValues(t, 1e9, c.remb, "a browser keeps the latest REMB, so it has to be told")
	c.remb = 0
	c.now += liftFor
	c.send(time.Second, 2000, 2000, 2000)
	require.Equal(t, [3]int{10, 10, 10}, c.frames)
	require.Zero(t, c.remb)
}

// Whatever a publisher sends, no ten seconds of what is forwarded exceed its ceiling by a tenth, and all its audio passes.
func TestPublisherCeilingHolds(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 75))
			kbit := []int{64, 150, 400, 1000}[r.IntN(4)]
			c := newPolicedClient(t, uint32(kbit))
			for range 20 {
				d := time.Duration(1+r.IntN(40)) * 100 * time.Millisecond
				c.send(d, r.IntN(kbit)*r.IntN(3), r.IntN(kbit), r.IntN(2*kbit)*r.IntN(2))
				require.EqualValues(t, d/(20*time.Millisecond), c.audio)
			}
			require.LessOrEqual(t, c.log.peak(), 1.1*float64(kbit))
			require.Greater(t, c.log.peak(), 0.5*float64(kbit))
		})
	}
}
