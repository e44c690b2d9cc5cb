package localroom

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// G.107.2 and G.109: the rating follows the delay and loss between a participant and its node.
func TestSpeechRating(t *testing.T) {
	for name, tc := range map[string]struct {
		speech audioDelivery
		want   signal.ConnectionLevel
	}{
		"nearby":               {audioDelivery{rtt: 5 * time.Millisecond}, signal.ConnectionExcellent},
		"same continent":       {audioDelivery{rtt: 60 * time.Millisecond, loss: 0.005}, signal.ConnectionExcellent},
		"some loss":            {audioDelivery{rtt: 60 * time.Millisecond, loss: 0.05}, signal.ConnectionGood},
		"some loss, repaired":  {audioDelivery{rtt: 60 * time.Millisecond, loss: 0.05, burst: 1.1, redundant: true}, signal.ConnectionExcellent},
		"bursts, not repaired": {audioDelivery{rtt: 60 * time.Millisecond, loss: 0.05, burst: 4, redundant: true}, signal.ConnectionGood},
		"bursts":               {audioDelivery{rtt: 60 * time.Millisecond, loss: 0.05, burst: 4}, signal.ConnectionPoor},
		"much loss":            {audioDelivery{rtt: 60 * time.Millisecond, loss: 0.15}, signal.ConnectionPoor},
		"satellite":            {audioDelivery{rtt: 600 * time.Millisecond}, signal.ConnectionGood},
		"satellite and loss":   {audioDelivery{rtt: 600 * time.Millisecond, loss: 0.05}, signal.ConnectionPoor},
		"nothing arrives":      {audioDelivery{rtt: 100 * time.Millisecond, loss: 1}, signal.ConnectionPoor},
		"nothing arrives, RED": {audioDelivery{rtt: 100 * time.Millisecond, loss: 1, burst: 250, redundant: true}, signal.ConnectionPoor},
	} {
		t.Run(name, func(t *testing.T) {
			r := tc.speech.rating()
			require.Equal(t, tc.want, level(r), "R %.1f", r)
			require.GreaterOrEqual(t, opinion(r), float32(1))
			require.LessOrEqual(t, opinion(r), float32(4.5))
		})
	}
	// G.107 §7.4: no impairment up to 100 ms, the knee after 150.
	require.Zero(t, delayImpairment(100*time.Millisecond))
	require.Less(t, delayImpairment(150*time.Millisecond), 1.)
	require.InDelta(t, 15, delayImpairment(300*time.Millisecond), 1)
}

func TestVideoRating(t *testing.T) {
	for name, tc := range map[string]struct {
		picture videoDelivery
		want    signal.ConnectionLevel
	}{
		"as expected":          {videoDelivery{frames: 1, bits: 1}, signal.ConnectionExcellent},
		"a still scene":        {videoDelivery{frames: 0.95, bits: 0.1}, signal.ConnectionExcellent},
		"one size smaller":     {videoDelivery{frames: 1, bits: 1, missing: 1}, signal.ConnectionGood},
		"two sizes smaller":    {videoDelivery{frames: 1, bits: 1, missing: 2}, signal.ConnectionGood},
		"half the frames":      {videoDelivery{frames: 0.45, bits: 1}, signal.ConnectionGood},
		"frozen half a second": {videoDelivery{frames: 0.9, bits: 1, frozen: 0.12}, signal.ConnectionGood},
		"frozen half the time": {videoDelivery{frames: 0.5, bits: 1, frozen: 0.5}, signal.ConnectionPoor},
		"one frame a second":   {videoDelivery{frames: 1. / 30, bits: 0.1}, signal.ConnectionPoor},
		"low bit rate":         {videoDelivery{frames: 1, bits: 0.1 / 4}, signal.ConnectionGood},
		"nothing":              {videoDelivery{}, signal.ConnectionPoor},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, tc.want, level(tc.picture.rating()), "%.1f", tc.picture.rating())
		})
	}
}

// The level falls immediately and rises after a while, and a rating near a limit does not change it repeatedly.
func TestSmoothedRating(t *testing.T) {
	var s smoothedRating
	for _, step := range []struct {
		rating float64
		want   signal.ConnectionLevel
	}{
		{90, signal.ConnectionExcellent},
		{40, signal.ConnectionPoor},
		{90, signal.ConnectionGood},
		{90, signal.ConnectionGood},
		{90, signal.ConnectionGood},
		{90, signal.ConnectionExcellent},
		{75, signal.ConnectionGood},
		{81, signal.ConnectionGood},
		{82, signal.ConnectionGood},
		{79, signal.ConnectionGood},
		{82, signal.ConnectionGood},
		{82, signal.ConnectionGood},
	} {
		s.update(step.rating)
		require.Equal(t, step.want, s.level, "%+v: %.1f", step, s.rating)
	}
}

// The media that a participant sends and receives is compared with what was expected: wanted, not muted, and flowing before.
func TestQualityMeter(t *testing.T) {
	own := &mesh.Participant{Sources: []mesh.Source{
		{ID: "mic", Kind: mesh.Audio},
		{ID: "cam", Kind: mesh.Video, Type: mesh.SourceCamera, Encodings: []mesh.Encoding{{Bitrate: 150_000}, {Bitrate: 500_000}}},
	}}
	others := map[mesh.SourceID]*mesh.Source{"voice": {ID: "voice", Kind: mesh.Audio}, "face": {ID: "face", Kind: mesh.Video}}
	demand := rtpstream.EncodingSet(3)
	now := time.Unix(1000, 0)
	var l qualityMeter
	stats := sfu.EndpointStats{RTT: 20 * time.Millisecond, Published: []sfu.StreamStats{
		{Source: "mic"}, {Source: "cam"}, {Source: "cam", Encoding: 1},
	}, Subscriptions: []sfu.SubscriptionStats{{Source: "voice"}, {Source: "face", Wanted: 2, Current: 2}}}
	// flow simulates five seconds of media, modified by change, and returns the rating.
	flow := func(change func(mic, small, large *rtpstream.Stats, voice, face *sfu.SubscriptionStats)) (heard, worst float64) {
		next := sfu.EndpointStats{RTT: stats.RTT, Published: append([]sfu.StreamStats(nil), stats.Published...), Subscriptions: append([]sfu.SubscriptionStats(nil), stats.Subscriptions...)}
		mic, small, large := &next.Published[0].Stats, &next.Published[1].Stats, &next.Published[2].Stats
		mic.Packets += 250
		small.Packets, small.Frames, small.Bytes = small.Packets+250, small.Frames+125, small.Bytes+90_000
		large.Packets, large.Frames, large.Bytes = large.Packets+500, large.Frames+125, large.Bytes+300_000
		next.Subscriptions[0].Packets += 250
		next.Subscriptions[1].Packets += 500
		if change != nil {
			change(mic, small, large, &next.Subscriptions[0], &next.Subscriptions[1])
		}
		stats = next
		now = now.Add(5 * time.Second)
		return l.measure(now, stats, own, func(mesh.SourceID) rtpstream.EncodingSet { return demand }, func(id mesh.SourceID) (mesh.Source, bool) {
			if s := others[id]; s != nil {
				return *s, true
			}
			return mesh.Source{}, false
		})
	}
	type change = func(mic, small, large *rtpstream.Stats, voice, face *sfu.SubscriptionStats)
	settle := func() {
		for range 8 {
			flow(nil)
		}
		_, worst := flow(nil)
		require.Equal(t, signal.ConnectionExcellent, level(worst))
	}
	settle()
	for name, tc := range map[string]struct {
		change change
		heard  signal.ConnectionLevel
		worst  signal.ConnectionLevel
	}{
		"audio from the participant is lost": {func(mic, _, _ *rtpstream.Stats, _, _ *sfu.SubscriptionStats) {
			mic.Packets, mic.Lost, mic.Gaps = mic.Packets-60, mic.Lost+60, mic.Gaps+50
		}, signal.ConnectionPoor, signal.ConnectionPoor},
		"audio to the participant is lost": {func(_, _, _ *rtpstream.Stats, voice, _ *sfu.SubscriptionStats) {
			voice.FractionLost = 0.25
		}, signal.ConnectionPoor, signal.ConnectionPoor},
		"the large encoding does not arrive": {func(_, _, large *rtpstream.Stats, _, _ *sfu.SubscriptionStats) {
			large.Packets, large.Frames, large.Bytes = large.Packets-500, large.Frames-125, large.Bytes-300_000
		}, signal.ConnectionExcellent, signal.ConnectionGood},
		"no video arrives": {func(_, small, large *rtpstream.Stats, _, _ *sfu.SubscriptionStats) {
			large.Packets, large.Frames, large.Bytes = large.Packets-500, large.Frames-125, large.Bytes-300_000
			small.Packets, small.Frames, small.Bytes = small.Packets-250, small.Frames-125, small.Bytes-90_000
		}, signal.ConnectionExcellent, signal.ConnectionPoor},
		"video freezes for two seconds": {func(_, _, large *rtpstream.Stats, _, _ *sfu.SubscriptionStats) {
			large.Frames, large.Frozen = large.Frames-50, large.Frozen+2*time.Second
		}, signal.ConnectionExcellent, signal.ConnectionPoor},
		"the participant gets video two sizes smaller": {func(_, _, _ *rtpstream.Stats, _, face *sfu.SubscriptionStats) {
			face.Current = 0
		}, signal.ConnectionExcellent, signal.ConnectionGood},
		"a video to the participant is paused": {func(_, _, _ *rtpstream.Stats, _, face *sfu.SubscriptionStats) {
			face.Paused, face.Packets = true, face.Packets-500
		}, signal.ConnectionExcellent, signal.ConnectionPoor},
		"a video to the participant was paused just now": {func(_, _, _ *rtpstream.Stats, _, face *sfu.SubscriptionStats) {
			face.Paused = true
		}, signal.ConnectionExcellent, signal.ConnectionPoor},
	} {
		t.Run(name, func(t *testing.T) {
			heard, worst := flow(tc.change)
			require.Equal(t, tc.heard, level(heard), "%.1f", heard)
			require.Equal(t, tc.worst, level(worst), "%.1f", worst)
			flow(func(_, _, _ *rtpstream.Stats, voice, face *sfu.SubscriptionStats) {
				voice.FractionLost, face.Current, face.Paused = 0, 2, false
			})
			settle()
		})
	}
	flow(func(_, _, _ *rtpstream.Stats, voice, _ *sfu.SubscriptionStats) { voice.Packets = 10 })
	heard, _ := flow(func(_, _, _ *rtpstream.Stats, voice, _ *sfu.SubscriptionStats) { voice.FractionLost = 0.25 })
	require.Equal(t, signal.ConnectionPoor, level(heard), "the counter restarts with a new subscription")
	flow(func(_, _, _ *rtpstream.Stats, voice, _ *sfu.SubscriptionStats) { voice.FractionLost = 0 })
	settle()
	demand = 0
	flow(nil)
	_, worst := flow(func(_, small, large *rtpstream.Stats, _, _ *sfu.SubscriptionStats) {
		small.Frames, large.Frames = small.Frames-125, large.Frames-125
	})
	require.Equal(t, signal.ConnectionExcellent, level(worst), "without subscribers")
	own.Sources[0].Muted = true
	heard, _ = flow(func(mic, _, _ *rtpstream.Stats, _, _ *sfu.SubscriptionStats) { mic.Lost += 100 })
	require.Equal(t, signal.ConnectionExcellent, level(heard), "muted")
}

// Apps warn of a weak network while the level is poor, so that has to end with the first measurement after a stall.
func TestStallIsRatedForWhatItLasts(t *testing.T) {
	var l qualityMeter
	own := &mesh.Participant{Sources: []mesh.Source{{ID: "mic", Kind: mesh.Audio}}}
	now, mic := time.Unix(1000, 0), sfu.StreamStats{Source: "mic"}
	rate := func(lost uint64) signal.ConnectionLevel {
		now, mic.Packets, mic.Lost, mic.Gaps = now.Add(qualityInterval), mic.Packets+250-lost, mic.Lost+lost, mic.Gaps+min(lost, 1)
		_, worst := l.measure(now, sfu.EndpointStats{Published: []sfu.StreamStats{mic}}, own, nil, nil)
		l.update(worst)
		return l.level
	}
	rate(0)
	require.Equal(t, signal.ConnectionExcellent, rate(0))
	require.Equal(t, signal.ConnectionPoor, rate(110))
	require.Equal(t, signal.ConnectionGood, rate(0))
}
