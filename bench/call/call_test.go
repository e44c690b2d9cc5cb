package call

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/stage"
)

const begin = 1_700_000_000_000

// film returns samples of a video with a frame every 50 ms, except for missing ones, and a sample every 250 ms. From 5 s on, a
// tenth of the audio is concealed.
func film(seconds int64, missing func(at int64) bool) (samples []stage.Sample) {
	var made int64
	for at := int64(0); at <= seconds*1000; at += 250 {
		video := stage.Source{Who: "away-1", Kind: "video", Packets: at, Bytes: at * 50, Width: 640, Delays: []int64{100 + at/250}}
		for t := at - 200; t <= at; t += 50 {
			if t >= 0 && !missing(t) {
				video.Shown = append(video.Shown, begin+t)
			}
		}
		if at > 5000 {
			made += 1200
		}
		audio := stage.Source{Who: "away-1", Kind: "audio", Packets: at, Samples: at * 48, Concealed: made / 2, Silent: made / 2}
		samples = append(samples, stage.Sample{At: begin + at, Sources: []stage.Source{video, audio}})
	}
	return samples
}

func TestJudge(t *testing.T) {
	whole := func(int64) bool { return false }
	v := judge(film(10, whole), "away-1", begin-400, begin+5000, begin+10_000)
	require.Zero(t, v.Freezes)
	require.InDelta(t, 50, v.Still, 0)
	require.InDelta(t, 400, *v.First, 0)
	require.InDelta(t, 20, v.FPS, 0.2)
	require.InDelta(t, 0.1, *v.Concealed, 0.001, "silence instead of a voice counts as concealed too")
	require.InDelta(t, 131, *v.Delay, 1)
	require.Equal(t, 640, v.Width)

	// webrtc-stats: a frame shown for three times the usual time is a freeze, if that is at least 150 ms longer.
	hole := func(length int64) func(int64) bool {
		return func(at int64) bool { return at > 7000 && at < 7000+length }
	}
	v = judge(film(10, hole(200)), "away-1", begin, begin+5000, begin+10_000)
	require.Zero(t, v.Freezes)
	require.InDelta(t, 200, v.Still, 0)
	v = judge(film(10, hole(600)), "away-1", begin, begin+5000, begin+10_000)
	require.Equal(t, 1, v.Freezes)
	require.InDelta(t, 0.6, v.Frozen, 0.001)
	require.InDelta(t, 600, v.Still, 0)

	// Freezes that extend beyond the measurement count only for the time within it.
	v = judge(film(10, func(at int64) bool { return at > 4000 && at < 5500 || at > 9000 }), "away-1", begin, begin+5000, begin+10_000)
	require.Equal(t, 2, v.Freezes)
	require.InDelta(t, 1.5, v.Frozen, 0.001)
	require.InDelta(t, 1000, v.Still, 0)

	v = judge(film(10, func(int64) bool { return true }), "away-1", begin, begin+5000, begin+10_000)
	require.Nil(t, v.First)
	require.InDelta(t, 5, v.Frozen, 0)
	require.InDelta(t, 1, *judge(nil, "away-1", begin, begin, begin+1000).Concealed, 0)
}

func TestWriteTable(t *testing.T) {
	ms := func(x float64) *float64 { return &x }
	turn := func(round int, starved string, still float64, first *float64) *Turn {
		return &Turn{Path: "WAN", Server: "meridian", Round: round, Starved: starved, There: 500_000, Back: 600_000, Views: []View{{From: "away-1", To: "home-1", Still: still, First: first}}}
	}
	var b bytes.Buffer
	require.NoError(t, WriteTable(&b, []*Turn{turn(1, "", 100, ms(900)), turn(2, "", 300, nil), turn(3, "", 200, ms(700)), turn(4, "it was busy", 9000, ms(100))}))
	require.Contains(t, b.String(), "| WAN | away → home | 0.00 | 200–300 | – | – | 0.8–0.9 (1 without) | 600 | 3 |")
	require.Contains(t, b.String(), "1 of 4 rounds on an overloaded machine, left out (round 4: it was busy)")
	b.Reset()
	require.NoError(t, WriteTable(&b, []*Turn{turn(1, "it was busy", 9000, nil)}))
	require.Contains(t, b.String(), "| 9000 |")
	require.Contains(t, b.String(), "there are no others")

	peer := turn(1, "", 400, ms(1200))
	peer.Server = "peer"
	b.Reset()
	require.NoError(t, WriteTable(&b, []*Turn{turn(1, "", 100, ms(900)), peer, {Path: "access", Server: "meridian", Views: peer.Views}}))
	require.Contains(t, b.String(), "| meridian / LiveKit | from → to |")
	require.Contains(t, b.String(), "| WAN | away → home | 0.00 / 0.00 | 100 / 400 | – / – | – / – | 0.9 / 1.2 | 600 / 600 | 1 / 1 |")
	require.Contains(t, b.String(), "| access | away → home | 0.00 / – | 400 / – |", "LiveKit was not measured there")
}

func TestStarved(t *testing.T) {
	require.Empty(t, starved(20, 0.8, 0))
	require.Contains(t, starved(300, 0.8, 0), "300 ms late")
	require.Contains(t, starved(0, 0.99, 0), "99 %")
	require.Contains(t, starved(0, 0, 2), "reduced its resolution")
}

func TestConfig(t *testing.T) {
	good := DefaultConfig()
	good.Caller, good.Key, good.Secret = []string{"browser"}, "key", "secret"
	require.NoError(t, good.Validate())
	require.ErrorContains(t, DefaultConfig().Validate(), "no command for browsers")
	require.Equal(t, "WAN 150ms", good.Path())
	bad := good
	bad.People, bad.Lines, bad.RTT, bad.Loss, bad.Burst, bad.Rate, bad.Queue, bad.Outage, bad.Duration, bad.Nice = 10, 100, -1, 0.6, 101, 1, 0, time.Minute, time.Second, 20
	require.Equal(t, "WAN -1ns, 60 % lost in bursts of 101, 1e-06 Mbit/s, away for 1m0s every 10s, 10 participants", bad.Path())
	for _, what := range []string{"people", "lines", "rtt", "loss", "burst", "rate", "queue", "outage", "duration", "nice", "generator"} {
		require.ErrorContains(t, bad.Validate(), what)
	}
}
