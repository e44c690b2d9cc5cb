package localroom

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu"
)

// cleanSpan returns five seconds in which a client sends "mic" and "cam", and receives "voice" and "face".
func cleanSpan() (*span, map[mesh.SourceID]mesh.Source) {
	sources := map[mesh.SourceID]mesh.Source{
		"mic": {ID: "mic", Kind: mesh.Audio}, "cam": {ID: "cam", Kind: mesh.Video, Type: mesh.SourceCamera},
		"voice": {ID: "voice", Kind: mesh.Audio}, "face": {ID: "face", Kind: mesh.Video, Type: mesh.SourceCamera},
	}
	after := func(n int64) *reading {
		stream := func(packets, frames int64) rtpstream.Stats {
			return rtpstream.Stats{Packets: uint64(n * packets), Bytes: uint64(n * packets * 500), Frames: uint64(n * frames), Jitter: time.Duration(packets) * 20 * time.Microsecond}
		}
		return &reading{at: time.Unix(5*n, 0), Counters: sfu.Counters{
			Published: map[mesh.SourceID]sfu.PublishedCounters{
				"mic": {Delivery: sfu.Delivery{Packets: n * 250}, Encodings: []rtpstream.Stats{stream(250, 0)}},
				"cam": {Delivery: sfu.Delivery{Packets: n * 750}, Encodings: []rtpstream.Stats{stream(100, 75), stream(200, 150), stream(450, 150)}, Demand: 7},
			},
			Subscriptions: map[mesh.SourceID]sfu.SubscriptionCounters{
				"voice": {Packets: n * 250, Bytes: n * 25_000, Reported: sfu.Delivery{Packets: n * 250}, Jitter: 3 * time.Millisecond},
				"face":  {Packets: n * 500, Bytes: n * 600_000, Frames: n * 100, Sizes: 3, Size: 1, Wanted: 1},
			},
			Feedback: sfu.Delivery{Packets: n * 750},
		}}
	}
	return &span{
		before: after(10), now: after(11), rtt: 20 * time.Millisecond, mutes: mutes{}, frames: map[mesh.SourceID]float64{"cam": 30},
		find: func(id mesh.SourceID) (mesh.Source, bool) { s, ok := sources[id]; return s, ok },
	}, sources
}

func change[T any](m map[mesh.SourceID]T, id mesh.SourceID, f func(*T)) {
	v := m[id]
	f(&v)
	m[id] = v
}

// Each fault changes its own fields of a sample, and no others.
func TestSample(t *testing.T) {
	type (
		sent     = sfu.PublishedCounters
		received = sfu.SubscriptionCounters
		sources  = map[mesh.SourceID]mesh.Source
	)
	stopCamera := func(x *span) {
		change(x.now.Published, "cam", func(c *sent) {
			for e := range c.Encodings {
				c.Encodings[e].Frames = x.before.Published["cam"].Encodings[e].Frames
			}
		})
	}
	stopFace := func(x *span) {
		change(x.now.Subscriptions, "face", func(c *received) { c.Frames, c.Frozen = c.Frames-100, 5*time.Second })
	}
	noVideo := func(d *session.Direction) { d.Layer, d.Wanted, d.FPS = session.NoVideo, session.NoVideo, 0 }
	for name, tc := range map[string]struct {
		fault func(*span, sources)
		want  func(*session.Sample)
		bad   bool
	}{
		"none": {func(*span, sources) {}, func(*session.Sample) {}, false},
		"the upload loses video, which is repaired": {
			func(x *span, _ sources) { change(x.now.Published, "cam", func(c *sent) { c.Lost = 120 }) },
			func(s *session.Sample) { s.Up.Loss = 0.12 }, false,
		},
		"the large encoding stops": {
			func(x *span, _ sources) { x.now.Published["cam"].Encodings[2].Frames -= 140 },
			func(s *session.Sample) { s.Up.Layer = session.Medium }, false,
		},
		"the large encoding is wanted only now": {
			func(x *span, _ sources) {
				change(x.before.Published, "cam", func(c *sent) { c.Demand = 1 })
				x.now.Published["cam"].Encodings[2].Frames -= 150
			},
			func(s *session.Sample) { s.Up.Layer, s.Up.Wanted, s.Up.FPS = session.Low, session.Low, 15 }, false,
		},
		"the camera stands still": {
			func(x *span, _ sources) { stopCamera(x) },
			func(s *session.Sample) { s.Up.Layer, s.Up.FPS, s.Up.FrozenMs = session.NoVideo, 0, 5000 }, true,
		},
		"nobody watches the camera": {
			func(x *span, _ sources) {
				stopCamera(x)
				change(x.now.Published, "cam", func(c *sent) { c.Demand = 0 })
			},
			func(s *session.Sample) { noVideo(&s.Up) }, false,
		},
		"the download loses packets": {
			func(x *span, _ sources) { x.now.Feedback.Lost = 150 },
			func(s *session.Sample) { s.Down.Loss = 0.2 }, true,
		},
		"only receiver reports tell of it": {
			func(x *span, _ sources) {
				x.now.Feedback = x.before.Feedback
				change(x.now.Subscriptions, "voice", func(c *received) { c.Reported.Lost = 50 })
			},
			func(s *session.Sample) { s.Down.Loss = 0.2 }, true,
		},
		"one of two packets is lost in a silence": {
			func(x *span, _ sources) {
				x.now.Feedback = x.before.Feedback
				change(x.now.Subscriptions, "voice", func(c *received) { c.Reported = sfu.Delivery{Packets: 2502, Lost: 1} })
			},
			func(s *session.Sample) { s.Down.Loss = 0.02 }, false,
		},
		"audio is lost before the node": {
			func(x *span, _ sources) { change(x.now.Subscriptions, "voice", func(c *received) { c.Missing = 80 }) },
			func(*session.Sample) {}, true,
		},
		"the download is narrow": {
			func(x *span, _ sources) { change(x.now.Subscriptions, "face", func(c *received) { c.Size = 0 }) },
			func(s *session.Sample) { s.Down.Layer = session.Low }, false,
		},
		"a picture is frozen": {
			func(x *span, _ sources) { stopFace(x) },
			func(s *session.Sample) { s.Down.FPS, s.Down.FrozenMs = 0, 5000 }, true,
		},
		"it has just been unmuted": {
			func(x *span, _ sources) { stopFace(x); x.mutes["face"] = x.before.at.Add(-time.Second) },
			func(s *session.Sample) { noVideo(&s.Down) }, false,
		},
		"it is a screen": {
			func(x *span, all sources) {
				stopFace(x)
				change(all, "face", func(s *mesh.Source) { s.Type = mesh.SourceScreenShare })
			},
			func(s *session.Sample) { noVideo(&s.Down) }, false,
		},
		"the client has subscribed again": {
			func(x *span, _ sources) {
				x.now.Subscriptions["face"] = received{Since: time.Minute, Packets: 500, Bytes: 600_000, Sizes: 3, Size: -1, Wanted: 2}
			},
			func(s *session.Sample) { noVideo(&s.Down) }, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			x, all := cleanSpan()
			tc.fault(x, all)
			got := x.sample()
			want := session.Sample{
				At: x.now.at, SpanMs: 5000, RTTMs: 20, MOS: got.MOS,
				Up:   session.Direction{JitterMs: 5, Kbps: 800, Layer: session.High, Wanted: session.High, FPS: 30},
				Down: session.Direction{JitterMs: 3, Kbps: 1000, Layer: session.Medium, Wanted: session.Medium, FPS: 20},
			}
			tc.want(&want)
			require.Equal(t, want, got)
			require.Equal(t, tc.bad, got.MOS < session.BadBelow, "MOS %.2f", got.MOS)
		})
	}
}

// A link is silent while this node is stalled, which is no fault of the link.
func TestPathLeavesOutTheOwnStall(t *testing.T) {
	hop := Hop{Origin: "a", From: "a"}
	before := &nodeStats{at: time.Unix(0, 0), ways: map[Hop]Way{hop: {Packets: 1000, Missed: 500, Frozen: time.Minute}}}
	now := &nodeStats{at: time.Unix(5, 0), stalled: 2 * time.Second, cpu: time.Second}
	way := Way{From: "eu", RTT: 80 * time.Millisecond, Packets: 2000, Missed: 600, Lost: 10, Frozen: time.Minute + 3*time.Second}
	require.Equal(t, session.Path{From: "eu", RTTMs: 80, Loss: 0.1, Unrepaired: 0.01, FrozenMs: 1000}, now.pathSince(before, hop, way))
	require.Equal(t, session.NodeLoad{CPU: 0.2, StallMs: 2000}, now.loadSince(before))
}

// The node through which a source came has failed, and the source has come directly ever since.
func TestPathLeavesOutTheSilenceOfAnAbandonedWay(t *testing.T) {
	former, direct := Hop{Origin: "a", From: "b"}, Hop{Origin: "a", From: "a"}
	before := &nodeStats{at: time.Unix(0, 0), hops: map[mesh.SourceID]Hop{"camera": former}, ways: map[Hop]Way{former: {}}}
	now := &nodeStats{at: time.Unix(5, 0), hops: map[mesh.SourceID]Hop{"camera": direct}, ways: map[Hop]Way{direct: {From: "eu"}}}
	s := &Session{seat: new(seat)}
	s.media = map[mesh.SourceID]bool{"camera": true}
	s.room = &Room{rooms: &Registry{deps: Deps{Way: func(Hop) Way { return Way{From: "eu", Frozen: 5 * time.Second} }}}}
	require.Equal(t, session.Path{From: "eu", FrozenMs: 800}, s.pathSince(before, now, 800))
}
